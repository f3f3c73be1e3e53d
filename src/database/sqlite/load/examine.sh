# shellcheck shell=sh
found=$("$@" 2>&1)
case $?:$found in
  0:ok | *'no such '* | *'unknown function'* | *tokenizer* | *'vtable constructor'* | *'SQL logic error'*) exit 0 ;;
  12[67]:*) status=127 ;;
  *) status=$FLAWED ;;
esac
printf '%s\n' "the copy is not sound: $found" >&2
exit "$status"
