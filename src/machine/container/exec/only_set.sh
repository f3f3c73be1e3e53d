# shellcheck shell=sh
for word; do
  shift
  case $word in --env=*=*) ;; --env=*) printenv "${word#--env=}" > /dev/null || continue ;; esac
  set -- "$@" "$word"
done
exec "$@"
