#!/bin/sh
# Kvrocks 2.14.0: LINSERT in a transaction that has changed the list loops, allocates without end, and blocks all
# clients. Needs kvrocks and redis-cli; exits with 1 at the bug.
#
# List::Insert (src/types/redis_list.cc) shifts elements by putting each at the index that its iterator visits next.
# In a transaction with earlier writes, Storage::NewIterator also reads the batch, so the loop meets its own writes.
set -eu
port=${1:-16666}
folder=$(mktemp -d)
kvrocks --bind 127.0.0.1 --port "$port" --dir "$folder" >/dev/null &
server=$!
trap 'kill -KILL $server && wait $server 2>/dev/null || true; rm -rf "$folder"' EXIT
send() { timeout 3 redis-cli -h 127.0.0.1 -p "$port" "$@"; }
until send PING >/dev/null 2>&1; do kill -0 $server || exit 2; sleep 0.2; done

send RPUSH list a b c d e f g >/dev/null
grep VmRSS /proc/$server/status
printf '%s\n' MULTI 'LPUSH list z' 'LINSERT list BEFORE a x' EXEC | send && exit 0
echo "EXEC has no answer"
send GET other || echo "another client's GET has none either"
grep VmRSS /proc/$server/status
exit 1
