#!/bin/sh
# Runs 100 seeds of an experiment twice at once, each in a fresh process, and fails unless their digests repeat.
# Usage: digests.sh EXPERIMENT
digests() {
    for seed in $(seq 100); do
        rumormill run "$1" --seed "$seed" --no-record --check none | grep '^digest'
    done
}
other=$(mktemp)
trap 'rm "$other"' EXIT
digests "$1" >"$other" &
one=$(digests "$1")
wait
[ "$one" = "$(cat "$other")" ] && [ "$(sort -u "$other" | wc -l)" -eq 100 ] && echo "100 seeds repeat their digests"
