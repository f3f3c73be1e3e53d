# shellcheck shell=sh
said=$({ "$@" --force --binary-mode --comments --skip-reconnect --max-allowed-packet=1G 2>&1 ||
  echo "ERROR: $1 exited with status $?"; } | grep -a -e '^ERROR' -e '^--lifeboat-end--$' |
  grep -av '^ERROR [0-9]* ([0-9A-Z]*) at line 1:' | cut -c 1-240)
errors=$(printf '%s\n' "$said" | sed -n '/^ERROR/p' | sed -n '1,8p; 9s/.*/and more errors/p')
case $said in
  *--lifeboat-end--) ;;
  *) printf '%s\n' "${errors:-the client ended too early}" >&2; exit 1 ;;
esac
