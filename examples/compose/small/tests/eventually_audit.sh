#!/bin/sh
# Waits until the queue is empty, then compares the ledger with the accepted jobs.
. "${0%/*}/helper_common.sh"

drained=false attempts=60
while [ $((attempts -= 1)) -ge 0 ]; do
    if [ "$(redis LLEN queue)" = 0 ] && ledger=$(redis HVALS ledger); then
        drained=true
        break
    fi
    sleep 1
done
always "The queue drains once faults stop" null $drained
$drained || exit 0

booked=, repeated='' lost='' count=0
for job in $ledger; do
    case $booked in
    *,"$job",*) repeated=$repeated,$job ;;
    *) booked=$booked$job, count=$((count + 1)) ;;
    esac
done
while read -r job; do
    case $booked in
    *,"$job",*) ;;
    *) lost=$lost,$job ;;
    esac
done </tmp/accepted

always "No job runs twice" "{\"repeated\": [${repeated#,}]}" [ -z "$repeated" ]
always "Every accepted job runs" "{\"lost\": [${lost#,}]}" [ -z "$lost" ]
sometimes "Several jobs run" "{\"jobs\": $count}" [ "$count" -gt 1 ]
