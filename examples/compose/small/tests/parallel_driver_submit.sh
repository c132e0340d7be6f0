#!/bin/sh
# Queues one job, then leaves the worker time for it. Under faults, some jobs are not accepted.
. "${0%/*}/helper_common.sh"

submit || echo "the job was not accepted"
exec sleep 1
