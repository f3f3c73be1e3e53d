#!/usr/bin/env bash
# Runs at full length what the tests only sample: every cell of their tables, and many more seeds. Takes hours, and
# needs root, as .ci/system does. `LIFEBOAT_TEST_SEED=N` gives the property tests other cases.
#
#     benches/soak.sh [tests] [system] [converge] [rules] [ledger] [binlog] [machines] [e2e] [year] [disks] [buckets] [rclone] [earlier] [loads]
set -euo pipefail
cd "$(dirname "$0")/.."

# shellcheck source=.ci/tools.sh
. .ci/tools.sh
cargo build
program=$(realpath "${CARGO_TARGET_DIR:-target}/debug/lifeboat")
long=(LIFEBOAT_TEST_{SOAK=1,COLLECT_RUNS=300,CHAOS_RUNS=100,SECTORS=400,ATTACKS=50,HISTORIES=20,STORE_HISTORIES=10000,SEEDS=10,LIFE_ROUNDS=10})

# `loads` runs only if it is named. Install Debian's PostGIS for it, and remove that afterwards: it overfills the system tests' images.
# This gives PostgreSQL 18 both extensions. conda-forge has no pg_cron, so PG_CRON_SOURCE names its source, 1.6.7 or later.
extensions() {
  conda POSTGIS_18 postgis-18 postgres postgis postgresql=18
  [ ! -e "$POSTGIS_18/../lib/pg_cron.so" ] || return 0
  echo '#include <locale.h>' >"$POSTGIS_18/../include/xlocale.h"
  make -C "${PG_CRON_SOURCE:?}" PG_CONFIG="$POSTGIS_18/pg_config" CC=gcc CFLAGS='-O1 -fPIC -w' with_llvm=no install
}

[ $# -gt 0 ] || set -- tests system converge rules ledger binlog machines e2e year disks buckets rclone earlier
failed=()
for name; do
  case $name in
    tests) env "${long[@]}" cargo test --no-fail-fast ;;
    system) env "${long[@]}" .ci/system ;;
    converge) LIFEBOAT_TEST_REQUIRE_ALL=1 cargo test --test suite a_minimal_debian_becomes -- --ignored ;;
    rules) benches/rules.py ;;
    ledger) benches/ledger.py --lifeboat "$program" --bin "$LIFEBOAT_TEST_POSTGRES_12" --bin "$LIFEBOAT_TEST_POSTGRES_18" ;;
    binlog)
      benches/binlog_ledger.py --lifeboat "$program" --bin /usr/bin --bin "$LIFEBOAT_TEST_NEW_MARIADB" --bin "$LIFEBOAT_TEST_MYSQL_8" \
        --bin "$LIFEBOAT_TEST_MYSQL_84" --bin "$LIFEBOAT_TEST_MYSQL"
      ;;
    machines) benches/machines.py --lifeboat "$program" ;;
    e2e)
      basename -s .sh tests/e2e/cases/*.sh | LB=$program xargs -n 1 tests/e2e/run &&
        basename -s .sh tests/e2e/cases/*.sh | LB=$program RELEASE=newer xargs -n 1 tests/e2e/run
      ;;
    year) printf '%s\n' {server,laptop}\ {mail,webhook,healthchecks,uptime-kuma} | LB=$program xargs -n 2 tests/year/run --days 365 ;;
    disks) printf '%s\n' repository mirror | LB=$program xargs -n 1 tests/year/disks --days 183 ;;
    buckets)
      conda LIFEBOAT_TEST_GARAGE garage garage garage
      command -v radosgw >/dev/null || apt-get install -y -q --no-install-recommends radosgw ceph-mon ceph-osd
      printf '%s\n' minio garage ceph | LB=$program xargs -n 1 tests/buckets/run
      ;;
    rclone)
      printf '%s\n' backup prune | LB=$program xargs -n 1 tests/rclone/run faults &&
        benches/machines.py logical --here --lifeboat "$program" --rclone "$LIFEBOAT_TEST_RCLONE/rclone"
      ;;
    earlier) benches/earlier.sh "$program" "$(.ci/older 886c0778)" ;;
    loads)
      extensions
      printf '%s\n' postgres\ {"$(dirname /usr/lib/postgresql/*/bin/initdb)","$POSTGIS_18"} mysql\ {/usr/bin,"$LIFEBOAT_TEST_MYSQL_8","$LIFEBOAT_TEST_MYSQL"} |
        LB=$program KILLS=${KILLS:-20} xargs -n 2 tests/loads/run
      ;;
    *) echo "there is no soak test $name" >&2 && false ;;
  esac || failed+=("$name")
done
[ ${#failed[@]} = 0 ] || { echo "failed: ${failed[*]}" >&2; exit 1; }
