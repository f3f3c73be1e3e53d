# shellcheck shell=sh
command -v sync > /dev/null || sync() { :; }
put() { printf '%s\n' "$2" > "$1.new"; sync "$1.new"; mv -f -- "$1.new" "$1"; }
mkdir -p -- "$1"
cd -- "$1" || exit
put location "$2"
put host "$3"
put push "$4"
sync .
for file in *; do
  case $file in location | host | push | key) ;; *) rm -rf -- "$file" ;; esac
done
# The key goes last: as long as it is here, the move counts as unfinished.
rm -rf -- ../pgsql_tmp.lifeboat-new ../pgsql_tmp.lifeboat-old ../pgsql_tmp.lifeboat-standby key
