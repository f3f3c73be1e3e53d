# shellcheck shell=sh
set -e
part=$1 file=$2 append=$3
dir=$(dirname -- "$file")
chown --reference="$dir" "$part"
chmod 0660 "$part"
if [ -n "$append" ]; then
  new=$part.aof name=${append##*/}
  rm -rf -- "$new"
  case $append in
    */*)
      mkdir -- "$new"
      cp -- "$part" "$new/$name.1.base.rdb"
      echo "file $name.1.base.rdb seq 1 type b" > "$new/$name.manifest" ;;
    *) cp -- "$part" "$new" ;;
  esac
  chown -R --reference="$dir" "$new"
fi
mv -fT -- "$part" "$file"
[ -z "$append" ] || mv -fT -- "$new" "$dir/${append%/*}"
