# shellcheck shell=sh disable=SC2154,SC2016
# A service crashes after an upgrade, and a backup runs before anybody notices.
export SERVERS=''
mkdir -p shop/files
cat > shop/compose.yml <<END
services:
  web:
    image: localhost/app
    command: [sh, -c, 'echo \$\$RELEASE > /files/format; [ \$\$RELEASE = 1 ] && exec sleep 900']
    restart: always
    network_mode: none
    container_name: web
    stop_grace_period: 0s
    volumes: ['./files:/files']
END
printf '%s\n' '[job.shop]' 'compose = "./shop"' 'pause = true' > lifeboat.toml
start old
release 1
up
soon test -e shop/files/format
ends 0 "$LB" backup shop
release 2
up
soon sh -c 'test "$(docker inspect --format "{{.RestartCount}}" web)" -ge 5'
"$LB" backup shop || test $? = 3

rescue 3 shop --replace
grep 'nothing was changed: .*web kept restarting' told
test "$(cat shop/files/format)" = 2
offer=$(sed -n 's/.*lose all later data: lifeboat //p' told)
eval "ends 0 \"\$LB\" $offer --confirm $(uname -n)"
test "$(cat shop/files/format) $(docker inspect --format '{{.State.Status}}' web)" = '1 running'
