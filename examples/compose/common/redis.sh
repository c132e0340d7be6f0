#!/bin/sh
# A power cut can leave a damaged, unconfirmed write at the end of the log. Redis starts only once it is cut off.
for log in appendonlydir/*.incr.aof; do
    [ -s "$log" ] && echo y | redis-check-aof --fix "$log"
done
exec "$@"
