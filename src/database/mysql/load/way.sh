# shellcheck shell=sh
said=$("$@" --force 2>&1)
case $said in *' at line 2: '*) ;; *) printf '%s\n' "$said" >&2; exit 1 ;; esac
printf '%s\n' "$said" | sed -n -E 's/^ERROR (1044|1142) [^ ]* at line ([12]): .*/\2/p'
