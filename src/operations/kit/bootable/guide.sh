# shellcheck shell=sh disable=SC2154
# The questions of a kit that boots. It follows the variables of its site, and the functions of network.sh and store.sh.
trap : INT

# ask QUESTION USUAL: sets $answer.
ask() {
  printf '%s (Enter: %s)? ' "$1" "$2"
  read -r answer || exit
  answer=${answer:-$2}
}

restart() { sync && umount -a 2> /dev/null; echo b > /proc/sysrq-trigger; }

rebuild() {
  wake_cards
  [ -n "$repository" ] || find_repository || return
  # That shows which card is on the old network.
  [ "$(cards | grep -c .)" -lt 2 ] || connect
  export LIFEBOAT_REPO="$repository" LIFEBOAT_PASSPHRASE_FILE=/root/lifeboat-kit/passphrase
  ask 'After an attack, take the backups from before which time, as in 2026-03-01 14:00' newest
  [ "$answer" = newest ] || set -- "$@" --before "$answer"
  lifeboat rescue "$host" --to-disk ask "$@"
  case $? in
    0 | 5 | 6) printf '\n%s is back. Remove the stick. Press Enter to restart. ' "$host" && read -r _ && restart ;;
    3 | 4) printf '\nNOT all of %s has come back: read the findings above before you restart.\n' "$host" ;;
  esac
}

printf '\nThis is the rescue system for %s, made on %s.\nIt overwrites no disk until you have typed its name. Press Enter to begin. ' \
  "$host" "$(date -d "@$made" +%F)"
read -r _ || exit
rebuild
while :; do
  printf '\n%s\n' '1 try again, or continue     2 start the rebuild over     3 set up the network
4 name the repository        5 open a shell               6 restart'
  printf 'What now? '
  read -r answer || exit
  case $answer in
    1) rebuild ;;
    2) rebuild --restart ;;
    3) connect_by_hand && rebuild ;;
    4) ask 'Its URL, SERVER:/EXPORT, //SERVER/SHARE, or its directory on a disk' / && repository= && elsewhere "$answer" && rebuild ;;
    5) echo 'Type exit to come back.' && sh -i ;;
    6) restart ;;
  esac
done
