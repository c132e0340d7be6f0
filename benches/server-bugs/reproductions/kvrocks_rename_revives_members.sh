#!/bin/sh
# Kvrocks 2.14.0: RENAME and COPY bring deleted members back. Needs kvrocks and redis-cli; exits with 1 at the bug.
#
# Database::Copy (src/storage/redis_db.cc) gives the target the source's version. If the target has had that version
# before, its old subkeys, which only a compaction removes, count again.
set -eu
port=${1:-16666}
folder=$(mktemp -d)
kvrocks --bind 127.0.0.1 --port "$port" --dir "$folder" >/dev/null &
server=$!
trap 'kill -KILL $server && wait $server 2>/dev/null || true; rm -rf "$folder"' EXIT
send() { timeout 3 redis-cli -h 127.0.0.1 -p "$port" "$@"; }
until send PING >/dev/null 2>&1; do kill -0 $server || exit 2; sleep 0.2; done

printf '%s\n' 'SADD a kept removed' 'RENAME a b' 'SREM b removed' 'RENAME b a' | send >/dev/null
printf '%s\n' 'SADD c kept' 'COPY c backup' 'SADD c removed' 'COPY backup c REPLACE' | send >/dev/null
status=0
for key in a c; do
    members=$(send SMEMBERS $key | xargs)
    echo "$key: SCARD is $(send SCARD $key), and SMEMBERS is: $members"
    [ "$members" = kept ] || status=1
done
exit $status
