# shellcheck shell=sh disable=SC2016
set -eu
runtime=$1 name=$2 image=$3 base=$4
for id in $("$runtime" ps -aq --filter label=lifeboat.sandbox); do
  its=$("$runtime" inspect --format '{{index .Config.Labels "lifeboat.sandbox"}}' "$id") || continue
  { [ -d "$its" ] && [ "$its" != "$base" ]; } || "$runtime" rm -fv "$id" > /dev/null || :
done
mkdir -p -- "$base"
"$runtime" run -d --rm --pull=never --name "$name" --label "lifeboat.sandbox=$base" --network none \
  --security-opt no-new-privileges --stop-timeout 0 --no-healthcheck --user 0 -v "$base:/lifeboat:Z" \
  --entrypoint sleep "$image" 604800 > /dev/null
"$runtime" exec "$name" sh -c 'mkdir -p /lifeboat/data "$1" && chown -R "$2:" /lifeboat "$1"' sh "$5" "$6"
