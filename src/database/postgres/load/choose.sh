# shellcheck shell=sh disable=SC2034,SC2154
# Finds the entries of the dump that make up some tables, by following its table of contents. `pg_restore --table`
# would bring neither keys nor privileges, and would leave row security off.

# The ids of the tables that are called $2, in the schema $1 or in any.
tables_called() {
  "${bin}pg_restore" --list ${1:+"--schema=$1"} "--table=$2" "$DUMP" |
    sed -n 's/^\([0-9]*\); 1259 [0-9]* TABLE .*/\1/p'
}

# verbosely OPTION...: prints the dump with the comments that tell its entries apart. The running commentary is
# shown only after a failure.
verbosely() {
  { said=$("${bin}pg_restore" --verbose "$@" "$DUMP" 2>&1 >&6); } 6>&1 ||
    fail 1 "pg_restore has ended with status $?: $(printf '%s\n' "$said" | tail -n 3)"
}

unquoted() { printf '%s' "$1" | sed '/^".*"$/{s/^"//;s/"$//;s/""/"/g;}'; }

# choose TABLE...: marks each entry in $marked as one of these.
#   own      a table, a partition or child of it, or a part of one of them
#   key      a foreign key between them
#   outward  a foreign key from one of them to another table
#   inward   a foreign key from another table to one of them
#   needed   something that they are made with, such as a type, a function or a schema
# A line has the mark, the id of the entry that it belongs to, a literal of its name, and the entry.
choose() {
  read_dependencies
  encoding=$(printf '%s\n' "$definitions" |
    sed -n "1,60s/^SET client_encoding = '\(.*\)';\$/\1/p" | sed 's/^WIN/CP/;y/_/-/')
  roots=
  for typed; do
    table=$(printf '%s' "$typed" | iconv -f UTF-8 -t "$encoding" 2> /dev/null) || table=$typed
    ids=$(tables_called '' "$(unquoted "$table")")
    case $ids$table in "$table")
    ids=$(tables_called "$(unquoted "${table%%.*}")" "$(unquoted "${table#*.}")") ;;
    esac
    case $ids in
      '') fail 1 "the dump has no table $typed" ;;
      *[!0-9]*) fail 1 "the dump has a table $typed in several schemas: name it as SCHEMA.$typed" ;;
    esac
    roots="$roots $ids"
  done
  mark "$roots"
}

read_dependencies() { definitions=$(verbosely --schema-only --file=-) && entries=$(verbosely --list) || exit 1; }

# mark IDS [without_rows]: `choose` by the ids of the tables' entries; or only by those of which no child has rows.
mark() {
  marked=$({ printf '%s\n' "$definitions" | sed 's/^/=/'; printf '%s\n' "$entries"; } |
    ROOTS=$1 awk -v q="'" -v without_rows="${2:-}" '
    function is(id, types) { return entry[id] ~ "^(" types ") " }
    function literal(text) { gsub(q, q q, text); return q text q }
    # Whether the entry, whose text begins with its schema and the name of its table, is about that table.
    function is_on(id, table, rest) {
      rest = entry[id]
      sub("^(" NAMED ") ", "", rest)
      return (table in name) && index(rest, schema[table] " " name[table] " ") == 1
    }
    function is_part(id, of) {
      if (is(id, "TABLE DATA|TABLE ATTACH|PUBLICATION TABLE")) return is_table[of]
      if (is_table[id]) return is_table[of] && is_child[id]
      if (is(id, "FK CONSTRAINT|DEFAULT ACL")) return 0
      if (is(id, NAMED)) return is_table[of] && is_on(id, of)
      return is(id, "INDEX|SEQUENCE|STATISTICS|ACL|COMMENT|SECURITY LABEL")
    }
    function need(id, i) {
      for (i = 1; i <= count[id]; i++) if (!(on[id, i] in mark)) { mark[on[id, i]] = "needed"; need(on[id, i]) }
    }
    BEGIN { NAMED = "CONSTRAINT|FK CONSTRAINT|CHECK CONSTRAINT|DEFAULT|TRIGGER|RULE|POLICY|ROW SECURITY" }
    /^=-- TOC entry / { id = $4 }
    /^=-- Name: / && match($0, /; Type: (TABLE|SEQUENCE); Schema: /) {
      name[id] = substr($0, 11, RSTART - 11)
      schema[id] = substr($0, RSTART + RLENGTH)
      sub(/; Owner: .*/, "", schema[id])
    }
    /^=INHERITS \(/ || /^=ALTER TABLE ONLY .* ATTACH PARTITION / { is_child[id] = 1 }
    /^[0-9]+; / {
      id = $1 + 0; order[++n] = id; line[id] = $0; is_table[id] = $2 == 1259 && $4 == "TABLE"
      entry[id] = substr($0, length($1 $2 $3) + 4)
    }
    /^;\tdepends on:/ { for (i = 4; i <= NF; i++) { on[id, ++count[id]] = $i; depends[id, $i] = 1 } }
    END {
      for (k = 1; k <= n; k++) if (is(id = order[k], "TABLE ATTACH"))
        for (i = 1; i <= count[id]; i++) for (j = 1; j <= count[id]; j++)
          if (is_table[on[id, j]] && (on[id, i], on[id, j]) in depends) is_child[on[id, i]] = 1
      for (grew = without_rows != ""; grew;) {
        grew = 0
        for (k = 1; k <= n; k++) if (is(id = order[k], "TABLE DATA") || (id in filled) && is_child[id])
          for (i = 1; i <= count[id]; i++) if (is_table[of = on[id, i]] && !(of in filled)) grew = filled[of] = 1
      }
      split(ENVIRON["ROOTS"], root, " ")
      for (i in root) if (!(root[i] in filled)) mark[root[i]] = "own"
      do {
        grew = 0
        for (k = 1; k <= n; k++) if (!((id = order[k]) in mark)) for (i = 1; i <= count[id]; i++)
          if ((on[id, i] in mark) && is_part(id, on[id, i])) { mark[id] = "own"; grew = 1 }
      } while (grew)
      for (k = 1; k <= n; k++) if (is(id = order[k], "FK CONSTRAINT")) {
        from = touches = others = 0
        for (i = 1; i <= count[id]; i++) if (is_table[of = on[id, i]]) {
          if (of in mark) { touches = 1; from = from || is_on(id, of) } else others = 1
        }
        if (touches) key[id] = !from ? "inward" : others ? "outward" : "key"
      }
      for (k = 1; k <= n; k++) if (((id = order[k]) in mark) && mark[id] == "own") need(id)
      for (id in key) mark[id] = key[id]
      for (k = 1; k <= n; k++) {
        id = order[k]; of = on[id, 1]; owner = id
        if (!(id in mark) && (of in mark) && is(id, "ACL|COMMENT|SECURITY LABEL|SEQUENCE SET")) {
          mark[id] = mark[of]; owner = of
        }
        if (id in mark)
          print mark[id] "\t" owner "\t" ((id in name) ? literal(schema[id]) ", " literal(name[id]) : "") "\t" line[id]
      }
    }') || exit 1
}

# chosen MARKS: the entries with one of these marks.
chosen() { printf '%s\n' "$marked" | grep -E "^($1)[[:blank:]]" | cut -f 4-; }

# A query for the chosen tables and their sequences, as far as the database has them.
relations() {
  printf 'SELECT c.* FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace '
  printf 'WHERE (nspname::text, relname::text) IN (VALUES %s)' \
    "$(printf '%s\n' "$marked" |
      awk -F '\t' '$1 == "own" && $3 != "" { printf "%s(%s)", n++ ? ", " : "", $3 }')"
}
