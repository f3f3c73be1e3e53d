# shellcheck shell=sh disable=SC2154,SC2016
# Three projects lie in one another: one in a home directory, and two below it. Going back with one costs the others nothing.
cp "$LB" bin/lifeboat
LB=$top/bin/lifeboat
export SERVERS=''
start old
mkdir -p homes/anna/media homes/anna/state homes/anna/shop/data homes/anna/shop/blog/data
mount --bind homes /home
home=/home/anna

# project DIRECTORY NAME MOUNTS [COMMAND]
project() {
  cat > "$1/compose.yml" <<END
name: $2
services:
  web:
    image: localhost/databases
    command: [sh, -c, '${4:-:}; exec sleep 900']
    network_mode: none
    container_name: $2
    stop_grace_period: 0s
    volumes: [$3]
volumes: {both: {external: true}}
END
  (cd "$1" && docker-compose up -d)
}
docker volume create both
both=$(docker volume inspect --format '{{.Mountpoint}}' both)
places="$home $home/media $home/state $home/shop $home/shop/data $home/shop/blog $home/shop/blog/data $both"
for place in $places; do echo old > "$place/changed"; done
sqlite3 $home/state/films.db 'CREATE TABLE films (name)'
echo A=old > $home/.env
project $home films './media:/media, ./state:/state' 'exec 3>> /state/films.db'
project $home/shop shop './data:/data, both:/both'
project $home/shop/blog blog './data:/data, both:/both'
docker run --network none -v $home/shop/data:/data localhost/databases id
set_up $home
for job in files films shop; do
  ends 0 "$LB" ls latest --job $job --recursive
  lacks blog/data/changed told
done

change() { for place in $places; do echo new | tee "$place/changed" > "$place/added"; done; }
# Prints `new+` for each place that is untouched, `old+` for one that has kept its added file, and `old` for one that has not.
seen() { for place in $places; do printf '%s%s ' "$(cat "$place/changed")" "$(test ! -e "$place/added" || echo +)"; done; }
change
rescue 0 shop --replace --dry-run
grep -x "DELETES $home/shop/data/added" told
rescue 0 shop --replace
test "$(seen)" = 'new+ new+ new+ old+ old new+ new+ new+ '

# A database does not go back under another container's hands.
change
echo A=new > $home/.env
docker run -d --name indexer --network none -v $home/state:/state localhost/databases sleep 900
rescue 3 films --replace
grep 'the container indexer also writes to' told
test "$(seen)" = 'new+ new+ new+ new+ new+ new+ new+ new+ '
docker stop -t 0 indexer
rescue 0 films --replace
test "$(seen)$(cat $home/.env)" = 'new+ old+ old new+ new+ new+ new+ new+ A=old'

# Nor is the home directory put back if nothing else of the project is left.
docker rm -f films indexer
rm -r "${home:?}/media" "$home/state"
rescue 3 films
rescue 0 films --replace
test "$(seen)" = 'new+ old old new+ new+ new+ new+ new+ '

# A second project is started from the same directory, and the first gets an override file.
(cd $home/shop && echo 'services: {web: {image: localhost/databases, command: [id], network_mode: none}}' > stage.yml &&
  docker-compose -p stage -f stage.yml up -d &&
  echo 'services: {web: {environment: [BAD=1]}}' > compose.override.yml && docker-compose up -d)
change
echo earlier > $home/shop/compose.override.yml.replaced
rescue 0 shop --replace
grep -qx earlier $home/shop/compose.override.yml.replaced.replaced
test "$(seen)" = 'new+ new+ new+ new+ old new+ new+ new+ '
test -e $home/shop/compose.override.yml.replaced -a ! -e $home/shop/compose.override.yml
