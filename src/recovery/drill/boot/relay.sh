#!/bin/sh
# Takes the place of ssh in a drill's guest. Each connection gets a port of its own, for an old one may have half a message left.
case " $* " in *' -G '*) exit ;; esac
port=$(for one in /dev/vport*; do mkdir "/run/${one##*/}" 2> /dev/null && echo "$one" && break; done)
exec 3<> "$port"
cat <&3 2> /dev/null &
exec cat >&3
