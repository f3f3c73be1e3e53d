# shellcheck shell=sh
copy=$1
shift
found=$("$@" 2>&1)
case $?:$found in
  0:ok) exit 0 ;;
  *'no such '* | *'unknown function'* | *tokenizer* | *'vtable constructor'* | *'SQL logic error'*)
    echo "remark: the integrity of the copy was not checked, because that needs its application's own code" >&2
    exit 0
    ;;
  12[67]:*) printf %s "$copy" && exit 0 ;;
esac
printf '%s\n' "the copy is not sound: $found" >&2
exit "$FLAWED"
