# shellcheck shell=sh disable=SC2154
# Containers go from containerd's image store to an older Docker, which silently drops a setting of the one without files.
export SERVERS=''
start new newer
small_image
docker run -d --name plain --network none -v notes:/notes small sleep 900
docker run -d --name odd --network none --annotation a=b small sleep 900
docker exec plain sh -c 'echo note > /notes/file'
printf '%s\n' '[job.odd]' 'container = "odd"' '[job.plain]' 'container = "plain"' 'pause = true' > lifeboat.toml
ends 0 "$LB" backup --all
ends 0 "$LB" drill odd
lose new
start old
rescue 3 odd plain
grep 'the container odd differs from the original in Annotations;' told
lacks 'container plain differs' told
test "$(docker exec plain cat /notes/file)" = note
