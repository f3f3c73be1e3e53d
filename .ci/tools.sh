# shellcheck shell=bash
# Installs what the system tests use, and names it in their variables. Source it as root, at the top of the checkout.
# Needs Debian, micromamba and Go.
cache="${XDG_CACHE_HOME:-$HOME/.cache}/lifeboat-ci"
command -v cargo >/dev/null || PATH=$HOME/.cargo/bin:$PATH
.ci/packages
# A real S3 server for tests/suite/s3.rs, from conda-forge: Debian has none.
seaweed="$cache/seaweedfs-4.18"
if [ ! -x "$seaweed/bin/weed" ]; then
  micromamba create --yes --quiet --prefix "$seaweed" --channel conda-forge seaweedfs=4.18
fi
export LIFEBOAT_TEST_WEED="$seaweed/bin/weed"
# Database servers of other versions than Debian's, for the corpus tests. They run as accounts that cannot enter a home.
conda() {
  local variable=$1 prefix="/opt/lifeboat-ci/$2" program=$3
  shift 3
  [ -x "$prefix/bin/$program" ] || micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge "$@"
  export "$variable=$prefix/bin"
}
conda LIFEBOAT_TEST_POSTGRES_18 postgresql-18 postgres postgresql=18
conda LIFEBOAT_TEST_POSTGRES_12 postgresql-12 postgres postgresql=12 tzdata
conda LIFEBOAT_TEST_MYSQL mysql-9 mysqld mysql-server=9 mysql-client=9
conda LIFEBOAT_TEST_MYSQL_8 mysql-8.0 mysqld mysql-server=8.0 mysql-client=8.0
conda LIFEBOAT_TEST_MYSQL_84 mysql-8.4 mysqld mysql-server=8.4 mysql-client=8.4
conda LIFEBOAT_TEST_VALKEY valkey-9 valkey-server valkey-server=9
conda LIFEBOAT_TEST_SQLITE sqlite-3.53 sqlite3 sqlite=3.53
# The server of tests/buckets.
conda LIFEBOAT_TEST_MINIO minio minio minio-server=2025.01.20 minio-client
# The remotes of tests/rclone: a new rclone, the oldest that is accepted, and Microsoft's emulator of Azure.
conda LIFEBOAT_TEST_RCLONE rclone-1.73 rclone rclone=1.73
conda LIFEBOAT_TEST_OLD_RCLONE rclone-1.69 rclone rclone=1.69
conda LIFEBOAT_TEST_AZURITE azurite-3.38 node nodejs=26
[ -x "$LIFEBOAT_TEST_AZURITE/azurite-blob" ] || PATH=$LIFEBOAT_TEST_AZURITE:$PATH \
  npm install --global --prefix "${LIFEBOAT_TEST_AZURITE%/bin}" azurite@3.38.0
# Docker and compose, for tests/suite/compose.rs. Debian's packages are only unpacked, so that no daemon starts.
export LIFEBOAT_TEST_DOCKER=/opt/lifeboat-ci/docker
if [ ! -x "$LIFEBOAT_TEST_DOCKER/usr/sbin/dockerd" ]; then
  micromamba create --yes --quiet --prefix "$LIFEBOAT_TEST_DOCKER" --channel conda-forge docker-compose
  (cd "$LIFEBOAT_TEST_DOCKER" && apt-get update -q && apt-get download -q containerd docker.io &&
    for package in containerd_*.deb docker.io_*.deb; do dpkg-deb --extract "$package" .; done)
fi
export LIFEBOAT_TEST_NEW_DOCKER=/opt/lifeboat-ci/docker-28
.ci/new-docker "$LIFEBOAT_TEST_NEW_DOCKER" "$LIFEBOAT_TEST_DOCKER/bin/docker-compose"
# The runners of tests/pipelines, their system and its apt mirror.
conda LIFEBOAT_TEST_ACT act act act=0.2.87
conda LIFEBOAT_TEST_GITLAB_CI_LOCAL gitlab-ci-local node nodejs=26
[ -x "$LIFEBOAT_TEST_GITLAB_CI_LOCAL/gitlab-ci-local" ] || PATH=$LIFEBOAT_TEST_GITLAB_CI_LOCAL:$PATH \
  npm install --global --prefix "${LIFEBOAT_TEST_GITLAB_CI_LOCAL%/bin}" gitlab-ci-local@4.75.1
LIFEBOAT_TEST_RUNNER=$(.ci/debian runner git,rsync,sudo)
LIFEBOAT_TEST_RUNNER=$(.ci/mirror "$LIFEBOAT_TEST_RUNNER" curl ca-certificates gnupg postgresql locales-all mariadb-server-core \
  mariadb-client redis-tools sqlite3)
export LIFEBOAT_TEST_RUNNER
# A real mail server for tests/suite/notify.rs.
smtp="$cache/aiosmtpd"
if [ ! -x "$smtp/bin/aiosmtpd" ]; then
  python3 -m venv "$smtp"
  "$smtp/bin/pip" install --quiet --disable-pip-version-check "aiosmtpd==1.4.6"
fi
export LIFEBOAT_TEST_AIOSMTPD="$smtp/bin/python3"
# One of the servers of tests/suite/sftp_servers.rs.
asyncssh="$cache/asyncssh"
export LIFEBOAT_TEST_ASYNCSSH="$asyncssh/bin/python3"
if ! "$LIFEBOAT_TEST_ASYNCSSH" -c 'import asyncssh' 2>/dev/null; then
  python3 -m venv "$asyncssh"
  "$asyncssh/bin/pip" install --quiet --disable-pip-version-check "asyncssh==2.26.1"
fi
# The published schemas of CI systems, for tests/suite/schedule.rs.
schemas="$cache/check-jsonschema"
if [ ! -x "$schemas/bin/check-jsonschema" ]; then
  python3 -m venv "$schemas"
  "$schemas/bin/pip" install --quiet --disable-pip-version-check "check-jsonschema==0.40.0"
fi
export LIFEBOAT_TEST_CHECK_JSONSCHEMA="$schemas/bin/check-jsonschema"
# A second real S3 server, for tests/suite/versity.rs; built once, which takes some minutes.
versity="$cache/versitygw-1.8.0"
go="$(command -v go || echo /usr/local/go/bin/go)"
export LIFEBOAT_TEST_VERSITYGW="$versity/versitygw"
[ -x "$LIFEBOAT_TEST_VERSITYGW" ] || GOBIN="$versity" "$go" install github.com/versity/versitygw/cmd/versitygw@v1.8.0
# restic makes the histories that are imported.
restic="$cache/restic-0.19.1"
export LIFEBOAT_TEST_RESTIC="$restic/restic"
[ -x "$LIFEBOAT_TEST_RESTIC" ] || GOBIN="$restic" "$go" install github.com/restic/restic/cmd/restic@v0.19.1
# The machines of tests/suite/systemd_lifecycle.rs and stock.rs.
LIFEBOAT_TEST_DEBIAN=$(.ci/debian stock systemd-sysv,dbus,postgresql,mariadb-server,sqlite3,faketime,iproute2)
# The system and the apt mirror of tests/e2e.
LIFEBOAT_TEST_E2E=$(.ci/e2e)
LIFEBOAT_TEST_NEW_MARIADB=$(.ci/new-mariadb "$LIFEBOAT_TEST_E2E")
export LIFEBOAT_TEST_NEW_MARIADB
# The last release without parity, for tests/suite/parity_repair/maintenance.rs.
LIFEBOAT_TEST_OLDER=$(.ci/older abab3079)
export LIFEBOAT_TEST_DEBIAN LIFEBOAT_TEST_E2E LIFEBOAT_TEST_OLDER
# The base and the packages of docs/Containerfile, and a Kubernetes API server, for tests/suite/container_image.rs.
LIFEBOAT_TEST_IMAGE_BASE=$(.ci/debian image apt)
LIFEBOAT_TEST_IMAGE_INPUTS=$(.ci/mirror "$LIFEBOAT_TEST_IMAGE_BASE" adduser ca-certificates libnss-unknown mariadb-client openssh-client \
  postgresql-client redis-tools sqlite3 tini tzdata postgresql)
export LIFEBOAT_TEST_IMAGE_INPUTS
conda LIFEBOAT_TEST_KUBERNETES kubernetes-1.34 kube-apiserver kubernetes-server=1.34 kubernetes-client=1.34 etcd=3.4
