# shellcheck shell=sh
[ ! -d /etc/cloud/cloud.cfg.d ] ||
  printf '%s\n' '# Written by a rebuild, so that this stays the machine that it was.' "$@" > /etc/cloud/cloud.cfg.d/99_lifeboat.cfg
