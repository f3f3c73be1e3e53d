# shellcheck shell=sh
unwanted=$1
shift
LC_ALL=C grep -avF -e "$unwanted" | "$@"
