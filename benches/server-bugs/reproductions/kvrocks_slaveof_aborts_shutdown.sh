#!/bin/bash
# Kvrocks 2.14.0: a SLAVEOF that runs during a shutdown crashes the server. Needs kvrocks; exits with 1 at the bug.
#
# Server::Stop (src/server/server.cc) stops the replication thread before the workers. Server::AddMaster can then
# start another, which nobody joins, so its destructor calls std::terminate.
set -eu
ulimit -c 0
port=${1:-16666}
folder=$(mktemp -d)
kvrocks --bind 127.0.0.1 --port $((port + 1)) --dir "$folder/master" >/dev/null &
master=$!
trap 'kill $master; wait; rm -rf "$folder"' EXIT

for command in PING "SLAVEOF 127.0.0.1 $((port + 1))"; do
    kvrocks --bind 127.0.0.1 --port "$port" --dir "$folder/replica" >/dev/null &
    server=$!
    until { exec 3<>"/dev/tcp/127.0.0.1/$port"; } 2>/dev/null; do kill -0 $server || exit 2; sleep 0.2; done
    # Any slow command would do. Unlike the shell's own printf, this one sends both lines at once.
    env printf 'DEBUG SLEEP 2\r\n%s\r\n' "$command" >&3
    sleep 1
    kill -TERM $server
    status=0
    wait $server || status=$?
    echo "a shutdown before $command ends with the status $status"
done
[ $status = 0 ]
