# shellcheck shell=sh disable=SC2034,SC2154
# Loads the dump directly into the database $FINAL, in one transaction.

# Finds the entries to load, and creates the roles that they name.
prepare() {
  keep_dump
  leave_out "$FINAL"
  describe "$(quoted "$FINAL")" "$spaces"
  printf '%s\n' "$schema" | make_roles
  stays=$(staying) || exit 1
  wanted=$(printf '%s\n' "$all" | sed 's/$/ /' | grep -vF -e "$stays")
  adopt "$wanted"
}

# loading FIRST LAST: the statements, with these before and after the dump's. There is LAST only if the dump is whole.
# The dump's own COMMIT is left out; it is known by the lines that follow it.
loading() {
  printf '%s\n' 'BEGIN;' '\o /dev/null'
  case $OCCUPANT in
    replace) emptying ;;
    renew) echo "$NO_TRIGGERS" && renewing && rights="$rights
$REHOOK" ;;
    share) ;;
    *) echo "DO \$\$BEGIN IF $HAS_OBJECTS THEN RAISE 'something already exists in the database'; END IF; END\$\$;" ;;
  esac
  printf '%s\n' "$NO_TRIGGERS" "$1"
  use "$wanted"
  { whole_dump | "${bin}pg_restore" --single-transaction "--use-list=$LIST" ${spaces:+"$spaces"} ${IS_COPY:+--no-subscriptions} \
    ${adopts:+--no-owner --no-acl} --file=- && printf '%s\n' "$rights" '\o' "$2"; } | for_any_server |
    sed -e '/^COMMIT;$/{N;N;N;s/^COMMIT;\n\n--\n-- PostgreSQL database dump complete$//;}'
}

errors_in() { printf '%s\n' "$1" | grep -Ev 'already a transaction in progress|^lifeboat: committed$' | cut -c 1-300 | sed -n '1,40p'; }

# Ends a load that has failed with $said.
undone() {
  case $said in *'ERROR:  '*) ;; *) fail 1 "$said" ;; esac
  case $OCCUPANT:$said in
    share:*' already exists'*) fail "$EXISTS" "$(errors_in "$said")" ;;
    renew:*'ERROR:  cannot drop '*) fail 1 "$(errors_in "$said" | grep -v '^HINT: ')
what the dump lacks stays in $FINAL, because it may be in no backup: drop what is in the way, or restore with --table or --as" ;;
  esac
  flawed "$(errors_in "$said")
the database $FINAL is loaded directly, in one transaction, so nothing of it was kept"
}

# rehearse QUERY: prints what QUERY finds after the load, and undoes that. The cursor would fail any commit.
rehearse() {
  spaces=--no-tablespaces
  prepare
  { said=$({ loading 'DECLARE undo CURSOR WITH HOLD FOR SELECT 1 / (random() * 0)::int;' "$1 ROLLBACK;" |
    sql "$FINAL" >&6; } 2>&1); } 6>&1 && return
  undone
}

# A table that is made anew is only in those publications that the dump puts it in.
published() {
  sql "$FINAL" -c "SET search_path = ''" \
    -c "SELECT format('%s in %I', prrelid::regclass, pubname) FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid"
}

# commit ACCEPT SPACES
commit() {
  spaces=$2
  prepare
  unpublished=$(published) && revocations=$(revoking "$FINAL" && revoking "${ORIGINAL:-}") || exit 1
  said=$({ loading "${1:+\\set ON_ERROR_STOP 0 \\set ON_ERROR_ROLLBACK on}" "$revocations COMMIT; SELECT 'lifeboat: committed' WHERE NOT :ERROR;" |
    sql "$FINAL" | grep -x 'lifeboat: committed'; } 2>&1) || {
    # Nothing was loaded, so --accept must not pass over this.
    [ -z "$1" ] || fail 1 "$(errors_in "$said")"
    undone
  }
  refused=$(give_settings "$FINAL" | grep 'ERROR:  ')
  # The privileges on the database itself are among its settings.
  tell_of_revoked "$said$([ -z "$revocations" ] || { echo && printf '%s\n' "$revocations" | sql "$FINAL" 2>&1; })"
  DENIED='permission denied|must be |role .* does not exist'
  tell_of_adoption
  tell_what_is_left_out
  [ -z "$unpublished" ] || unpublished=$(printf '%s\n' "$unpublished" | grep -vxF "$(published)" | paste -s -d , - | sed 's/,/, /g')
  [ -z "$unpublished" ] || remark "these tables are no longer published, so subscribers miss their changes: $unpublished"
  ! printf '%s\n' "$refused" | grep -Eq "$DENIED" ||
    remark "the account may not give the database $FINAL itself all that the dump has: its owner, grants or settings may differ"
  errors=$(
    errors_in "$(printf '%s\n' "$said" | sed -n '/ERROR:  /,$p')"
    printf '%s\n' "$refused" | grep -Ev "$DENIED"
    said=$(sql "$FINAL" -c ANALYZE 2>&1) || printf '%s\n' "$said"
  )
  [ -z "$errors" ] || flawed "$errors
everything else is in the database $FINAL"
}
