#!/bin/bash
# SeaweedFS 4.18: after two kills, a volume answers 404 for all its blobs, also after further restarts.
# Needs weed, curl and strace, which only times the kills; exits with 1 at the bug.
#
# A kill between the writes to .dat and .idx makes a volume read-only. For such a volume, NewSortedFileNeedleMap
# (weed/storage/needle_map_sorted_file.go) writes a sorted index, .sdx, in place. If that is interrupted,
# isSortedFileFresh accepts the incomplete file from then on, since it is newer than .idx.
set -u
port=${1:-19433}
master=127.0.0.1:$port volume=127.0.0.1:$((port + 1))
folder=$(mktemp -d)
cd "$folder" || exit 2
exec 2>log
trap 'kill $(jobs -p); wait; rm -rf "$folder"' EXIT
serve=(weed -logtostderr volume -ip=127.0.0.1 -port=$((port + 1)) -dir="$folder" -master="$master" -max=1 -preStopSeconds=0)

http() { curl --silent --noproxy '*' --max-time 20 "$@"; }
retry() { for _ in {1..60}; do http --fail "$@" && return; sleep 1; done; exit 2; }
start() { "$@" >>log & server=$!; retry "$volume/status" >/dev/null; }
stop() { kill $server; wait $server; }
get() { http --output /dev/null --write-out '%{http_code}' "$volume/$id"; }
die_at_write_to() { timeout 60 strace -f -P "$folder/$1" -e inject=write,pwrite64:signal=KILL "${serve[@]}"; }

weed -logtostderr master -ip=127.0.0.1 -port="$port" -mdir="$folder" -peers=none -telemetry=false >>log &
start "${serve[@]}"
retry "$master/vol/grow?count=1" >/dev/null
id=$(retry "$master/dir/assign" | grep -o '1,[0-9a-f]*') || exit 2
retry -X PUT -H Content-Type: --data first "$volume/$id?fsync=true" >/dev/null
echo "after the upload: $(get)"
stop

start die_at_write_to 1.idx
http -X PUT -H Content-Type: --data second "$volume/${id}_1"
wait $server
sleep 0.1
die_at_write_to 1.sdx

for restart in 1 2; do
    start "${serve[@]}"
    status=$(get)
    echo "after restart $restart: $status, and 1.sdx has $(wc -c <1.sdx) bytes"
    stop
done
rm 1.sdx
start "${serve[@]}"
echo "after removing 1.sdx: $(get)"
[ "$status" = 200 ]
