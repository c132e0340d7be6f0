#!/bin/sh
# Takes a job from the queue, books it in the ledger, sends a receipt, and acknowledges it.

# Repeats a command until Redis answers, and sets $reply.
retry() {
    until reply=$(timeout --foreground 3 redis-cli -e -h redis "$@"); do sleep 0.5; done
}

while :; do
    # Waits for a job but leaves it in the queue, so that a crash cannot lose it.
    retry BLMOVE queue queue LEFT LEFT 2
    job=$reply
    [ -n "$job" ] || continue
    if [ "$FIXED" = 1 ]; then
        key=$job
    else
        # The defect: a fresh key makes retries safe, but a worker that restarts takes another.
        retry INCR keys
        key=$reply
    fi
    retry HSET ledger "$key" "$job"
    echo "booked job $job with the key $key"
    sleep 0.4 # Stands for a call to a mail service.
    retry LREM queue 0 "$job"
done
