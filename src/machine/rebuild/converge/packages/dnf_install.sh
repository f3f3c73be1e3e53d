# shellcheck shell=sh
set --
gone=
while read -r name version; do
    if dnf -q repoquery "$name-$version" 2>/dev/null | grep -q .; then
        set -- "$@" "$name-$version"
    elif dnf -q repoquery "$name" 2>/dev/null | grep -q .; then
        echo "$name $version is no longer available; installing the newest version" >&2
        set -- "$@" "$name"
    else
        gone="$gone $name"
    fi
done
dnf install -y -q "$@" || exit
[ -z "$gone" ] || { echo "not available from any repository:$gone" >&2; exit 1; }
