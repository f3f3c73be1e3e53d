# shellcheck shell=bash disable=SC2034,SC2154 # The harness reads and sets the variables.
# An ordinary user saves her home with her own timers, and gets it back without root.

packages=(sqlite3)
user=alice
name_after_rescue=fresh
profile=.mozilla/firefox/x1y2.default

prepare_machine() {
  on 'adduser --quiet --disabled-password --comment Alice alice; loginctl enable-linger alice; chown -R alice: /mnt/backup'
  wait_for "her systemd" ctl is-system-running
}

browser() { as_user "sqlite3 -cmd '.timeout 60000' $profile/places.sqlite ${1@Q}"; }

fill() {
  as_user "mkdir -p Documents/'Tax 2030' Pictures $profile .cache/thumbnails .local/share/Trash/{files,info} .ssh
    echo 'Dear Bob' >Documents/letter-0.txt; echo 42 >'Documents/Tax 2030/résumé.ods'; ln -s ../Pictures Documents/photos
    head -c 2M /dev/urandom >Pictures/cat.jpg; head -c 1M /dev/urandom >.cache/thumbnails/cat-thumbnail.png
    echo old >.local/share/Trash/files/draft.txt; echo '[Trash Info]' >.local/share/Trash/info/draft.txt.trashinfo
    chmod 700 .ssh; echo 'Host nas' >.ssh/config; echo 'alias l=ls' >>.bashrc"
  browser "PRAGMA journal_mode = wal; CREATE TABLE bookmarks (title); CREATE TABLE visits (n); INSERT INTO bookmarks VALUES ('news')"
  # A browser keeps its database open, so the latest changes are only in the -wal file.
  as_user "systemd-run --quiet --user --unit=browser --same-dir \
    sh -c '{ echo \"SELECT * FROM bookmarks;\"; sleep infinity; } | sqlite3 $profile/places.sqlite'"
  wait_for "the browser" test -e "$root/home/alice/$profile/places.sqlite-wal"
}

change() {
  as_user "cd Documents; mv letter-$(($1 - 1)).txt letter-$1.txt; echo 'line $1' >>letter-$1.txt"
  browser "INSERT INTO bookmarks VALUES ('round $1')"
}

write_once() {
  browser 'INSERT INTO visits VALUES (1), (-1)'
}

before_loss() {
  local snapshot
  for snapshot in $(snapshot_ids); do
    as_user "lifeboat ls --recursive $snapshot"
  done >"$work/saved"
  grep -q cat.jpg "$work/saved" || fail "her pictures are in no snapshot"
  ! grep cat-thumbnail "$work/saved" || fail "her .cache is in a snapshot"
}

# Her rescue cannot install packages.
after_restart() {
  apt_install sqlite3
  wait_for "her systemd" ctl is-system-running
}

show() {
  as_user 'find Documents Pictures .ssh .bashrc -printf "%p %M %u %T@ %l\n" -type f -exec sha256sum {} \; | sort'
  browser 'PRAGMA integrity_check; SELECT * FROM bookmarks; SELECT count(*) > 0, sum(n) FROM visits'
}
