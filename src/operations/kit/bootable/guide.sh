# shellcheck shell=sh disable=SC2154
# The questions of a kit that boots. It follows the variables of its site, and the functions of network.sh and store.sh.
trap : INT
# With this, Lifeboat breaks its lines between words.
export TERM=linux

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
  look_at_network
  export LIFEBOAT_REPO="$repository" LIFEBOAT_PASSPHRASE_FILE=/root/lifeboat-kit/passphrase
  lifeboat rescue "$host" --to-disk ask "$@"
  case $? in 0 | 5 | 6) printf '\nRemove the boot image, and press Enter to restart. ' && read -r _ && restart ;; esac
}

printf '\n%s\n' "This is the rescue system for $host, made on $(date -d "@$made" +%F).
It overwrites no disk until you have typed its name."
printf 'Press Enter to begin. '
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
    4) ask 'Type its URL, SERVER:/EXPORT, //SERVER/SHARE, or its directory on a disk.
Where is it' / && repository= && elsewhere "$answer" && rebuild ;;
    5) echo 'Type exit to come back.' && sh -i ;;
    6) restart ;;
  esac
done
