# shellcheck shell=sh
case " $* " in *' --force '*) exec 2>&1 ;; esac
exec "$@"
