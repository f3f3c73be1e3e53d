# shellcheck shell=sh
while [ $# -gt 0 ]; do
    if [ "$1" = -s ] && [ -n "$2" ] && ! [ -x "$2" ]; then
        echo "$0 keeps its shell: $2 is not installed" >&2
    else
        usermod "$1" "$2" "$0" || {
            status=$?
            [ $status = 8 ] && [ "$1" = -d ] || exit $status
            echo "$0 keeps its home directory: the user has running processes" >&2
        }
    fi
    shift 2
done
