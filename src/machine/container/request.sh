# shellcheck shell=sh
# Sends the HTTP request on the input to Docker's daemon, wherever its client finds it, and prints the response.
# The daemon cancels a request if the connection is half closed, so the input is held open until the response has come.
set -eu
directory=$(mktemp -d)
trap 'rm -rf -- "$directory"' EXIT
mkfifo "$directory/done"
{ cat || :; cat "$directory/done"; } | {
  docker system dial-stdio && status=0 || status=$?
  exec < /dev/null
  : > "$directory/done"
  exit "$status"
}
