# Creates a PostgreSQL cluster with the workload's tables in the folder `data`.
set -e
folder=$(dirname "$0")
version=$(postgres --version | sed 's/[^0-9]*\([0-9]*\).*/\1/')

[ "$version" -lt 11 ] || segments=--wal-segsize=1
initdb --nosync $segments --no-locale -D data -U postgres -A trust >/dev/null
printf 'host %s all all trust\n' all replication >>data/pg_hba.conf
{
    cat "$folder/postgres.conf"
    [ "$version" -lt 11 ] || printf '%s\n' 'min_wal_size = 2MB' 'max_wal_size = 3MB' 'jit = off'
    [ "$version" -ge 15 ] || echo "stats_temp_directory = '/dev/shm'"
} >data/postgresql.conf

# Recovery syncs every file, and the templates have two thirds of them.
postgres --single -F -D data -c exit_on_error=on -c shared_buffers=4MB postgres >/dev/null <<SQL
$(python3 "$folder/schema.py")
create table tickets (id serial, holder int)
create extension amcheck
update pg_database set datistemplate = false
drop database template0
drop database template1
SQL
