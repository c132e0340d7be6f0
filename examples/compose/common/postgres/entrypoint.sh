#!/bin/sh
# Starts as root, hands the data to the user postgres, and runs the command as that user.
set -e
find "$PGDATA" /var/run/postgresql ! -user postgres -exec chown postgres:postgres {} +
chmod 700 "$PGDATA"
# No other server uses these folders, and a power cut can leave an empty lock file, which PostgreSQL refuses.
rm -f "$PGDATA/postmaster.pid" /var/run/postgresql/.s.PGSQL.*
exec setpriv --reuid postgres --regid postgres --clear-groups "$@"
