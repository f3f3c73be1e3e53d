# shellcheck shell=sh
"$@" --force --binary-mode --comments --skip-reconnect --unbuffered --max-allowed-packet=1G 2>&1 |
  grep -a -e '^ERROR' -e '^--lifeboat-' | cut -c 1-400
