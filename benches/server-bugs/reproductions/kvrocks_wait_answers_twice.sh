#!/bin/bash
# Kvrocks 2.14.0: a WAIT is answered twice if it times out just as a replica confirms. Each later command of that
# connection then gets the reply of the one before it. Needs kvrocks; exits with 1 at the bug.
set -eu
port=${1:-16666}
timeout_max_ms=4
folder=$(mktemp -d)
kvrocks --bind 127.0.0.1 --port "$port" --dir "$folder/master" >/dev/null &
master=$!
until { exec 3<>"/dev/tcp/127.0.0.1/$port"; } 2>/dev/null; do kill -0 $master || exit 2; sleep 0.2; done
kvrocks --bind 127.0.0.1 --port $((port + 1)) --dir "$folder/replica" --slaveof "127.0.0.1 $port" >/dev/null 3>&- &
replica=$!
trap 'kill $master $replica; wait; rm -rf "$folder"' EXIT

ask() {
    printf '%s\r\n' "$1" >&3
    IFS=$'\r' read -r -t 40 reply <&3 || exit 2
}

ask "SET key 1"
ask "WAIT 1 30000"
[ "$reply" = :1 ] || exit 2
for round in $(seq 2000); do
    ask "SET key $round"
    if [ "$reply" != +OK ]; then
        echo "in round $round, the reply to SET is $reply"
        exit 1
    fi
    # With timeouts near the time of a confirmation, both soon coincide.
    ask "WAIT 1 $((round % timeout_max_ms + 1))"
done
