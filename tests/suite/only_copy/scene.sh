# shellcheck shell=bash
# The functions for the scripts of the cases. They run in the scene's directory; oracle.rs explains the tokens.
umask 022

lifeboat() { "$LB" "$@" >&2; }

# token [PREFIX]: a new content, always of the same length.
token() { printf '%s-%010d' "${1:-precious}" "$SRANDOM"; }

# put FILE [PREFIX]: gives the file a new content.
put() {
  mkdir -p "$(dirname "$1")"
  token "${2:-}" > "$1"
}

# renew FILE: gives the file a new content of the same size, which is private if the old one was.
renew() {
  local old
  old=$(< "$1")
  token "${old%%-*}" 1<> "$1"
}

# tree DIR: a seeded tree, with names that a hint must quote.
tree() {
  local folders=(. docs docs/old "my notes") names=(plan.md "it's mine" "Q3 #2.csv" größe -dash) name file
  for name in "${names[@]}"; do
    file=$1/${folders[RANDOM % 4]}/$name
    put "$file"
    printf "%$((RANDOM % 5000))s" '' >> "$file"
    touch -d "$((RANDOM % 300 + 2)) hours ago" "$file"
  done
  put "$1/docs/report.txt"
  ln -s docs/report.txt "$1/current"
}

# The jobs `files` and `homes` with their history. Another host has saved the same paths, and later.
make_scene() {
  RANDOM=$SEED
  mkdir runbooks tmp
  chmod 600 ./*.key
  cat > lifeboat.toml <<END
# $(token)
[repository.main]
url = "$PWD/repo"
identity_file = "$PWD/owner.key"

[job.files]
sources = ["$PWD/site"]
schedule = "daily 02:17"
retention = { keep_daily = 3 }

[job.homes]
sources = ["$PWD/home"]
retention = { keep_daily = 3 }
END
  lifeboat init --recipient owner.pub

  # The policy lets this one go, so it has no token.
  mkdir site
  echo expired > site/ledger
  lifeboat backup files --time "$(date -d '400 days ago' +%F)" --tag expired
  local days
  for days in 2 1; do
    put site/ledger
    lifeboat backup files --time "$(date -d "$days days ago" '+%F %T')" --tag "day-$days"
  done
  tree site
  put site/ledger
  lifeboat backup files --tag before-the-mistake
  put site/ledger
  lifeboat backup files --tag newest

  put home/anna/Documents/diary personal
  put home/bob/key personal
  put home/bob/page
  chmod 700 home/anna
  chmod 600 home/bob/key
  lifeboat backup homes

  mv site ours
  for days in 1 2; do
    put site/docs/report.txt
    lifeboat backup site --host web2 --tag "theirs-$days"
  done
  rm -r site
  mv ours site
}

# closed_since_its_backup FILE: saves a private file of the job `homes` while it is open, then closes it or its directory.
closed_since_its_backup() {
  put "$1" personal
  lifeboat backup homes
  if ((SEED % 2)); then chmod go= "$1"; else chmod go= "$(dirname "$1")"; fi
}

# job_gains LINE…: adds keys to the job `files`.
job_gains() { printf '%s\n' "$@" | sed -i '/^schedule = /r /dev/stdin' lifeboat.toml; }

# maria SQL, pg DATABASE SQL: ask the servers that the test has started.
maria() { mariadb --no-defaults -uroot -NB -S "$MARIADB/s" -e "$1"; }
pg() { psql -XqAt -v ON_ERROR_STOP=1 -U postgres -h "$POSTGRES" -d "$1" -c "$2"; }
