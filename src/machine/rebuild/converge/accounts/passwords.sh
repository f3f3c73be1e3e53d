# shellcheck shell=sh
awk -F: -v names=" $0 " 'index(names, " " $1 " ") && $2 ~ /^\$/ { print $1 ":" $2 }' | chpasswd --encrypted
