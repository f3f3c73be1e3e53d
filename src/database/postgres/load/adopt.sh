# shellcheck shell=sh disable=SC2034,SC2154
# Owners and grants in a load without a superuser. The account keeps what it may not give away.

# adopt ENTRIES [STATEMENTS]: if these name other owners or missing roles, sets $adopts. The entries are then loaded without
# owners and grants, and $rights gives those that are possible. Schemas come first, since an owner must be allowed to create there.
adopt() {
  adopts='' rights='' strangers='' absent=''
  ! is_superuser || return 0
  defined=$(printf '%s\n' "$1" | grep -Ev "$ENTRY(TABLE DATA|BLOBS) ")
  bare=$(as_sql "$defined" --no-owner --no-acl) && full=$(as_sql "$defined") || exit 1
  given=$({ printf '%s\n' "$bare" | sed 's/^/=/'; printf '%s\n' "$full"; } |
    awk '/^=/ { bare[substr($0, 2)]++; next } /^(ALTER|GRANT|REVOKE) / && bare[$0]-- <= 0 || /^SET client_encoding /')
  named=$(printf '%s\n' "$given" "${2:-}")
  others=$(printf '%s\n' "$named" | owners | about_roles 'SELECT name FROM named WHERE id IS DISTINCT FROM quote_ident(current_user)::regrole;') &&
    absent=$(printf '%s\n' "$named" | grantees | about_roles 'SELECT name FROM named WHERE id IS NULL;') || exit 1
  [ -n "$others$absent" ] || return 0
  strangers=$(printf '%s\n' "$others" | about_roles "SELECT name FROM named WHERE pg_has_role(id, 'USAGE') IS NOT TRUE;") || exit 1
  adopts=1 statements=$(printf '%s\n' "$statements" | possible) given=$(printf '%s\n' "$given" | possible)
  FIRST='^(SET|ALTER SCHEMA|(GRANT|REVOKE) [A-Z,]* ON SCHEMA) '
  rights=$(printf '%s\n' "$given" | grep -E "$FIRST"; printf '%s\n' "$given" | grep -Ev "$FIRST")
}

# Leaves out the statements that would act for one of $strangers, or name one of $absent.
possible() {
  STRANGERS=$strangers ABSENT=$absent awk '
    function has(roles, before, after, i) { for (i in roles) if (index($0, before roles[i] after)) return 1; return 0 }
    BEGIN { split(ENVIRON["STRANGERS"], strangers, "\n"); split(ENVIRON["ABSENT"], absent, "\n") }
    has(strangers, " OWNER TO ", ";") || has(strangers, " ROLE ", " ") || has(strangers, " FROM ", ";") { next }
    has(absent, " ROLE ", " ") || /GRANT / && (has(absent, " TO ", ";") || has(absent, " TO ", " WITH ")) { next }
    { print }'
}

tell_of_adoption() {
  [ -z "$strangers" ] || remark "the restoring account now owns what belonged to these roles, because it may not act for them: $(listed "$strangers")"
  [ -z "$absent" ] || remark "the server lacks these roles, and the account may not create them, so their grants are left out: $(listed "$absent")"
}
