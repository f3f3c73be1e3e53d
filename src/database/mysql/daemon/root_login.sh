# shellcheck shell=sh
sed -n 's/^CREATE USER IF NOT EXISTS \(.root.@.localhost. .*\)/ALTER USER \1/p' | "$1" --no-defaults -uroot -S "$2"
