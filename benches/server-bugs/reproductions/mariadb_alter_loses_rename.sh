#!/bin/sh
# MariaDB 11.8.9: a power cut soon after an acknowledged ALTER TABLE leaves an InnoDB table unreadable, on ext4 and XFS.
#
# Usage, as root: sh mariadb_alter_loses_rename.sh [--sync-directory] [FILE_SYSTEM [SERVER_OPTION...]]
# Needs mariadbd and mariadb. Exits with 1 at the bug, 0 without it and 2 if the set-up fails.
#
# ALTER TABLE renames the new .frm file over the old one, and marks its entry in ddl_recovery.log as done without
# syncing the directory. The power cut brings back the old definition, while InnoDB has committed the new one.
# --sync-directory is the control: it adds the missing sync. Whatever commits the file system's journal also hides the
# bug, such as --log-bin --sync-binlog=1 with the binary log on the same file system.
#
# The server runs on a disk image. A copy of the mounted image has what a power cut would leave.
set -eu
control=false file_system=ext4 server='' status=2
if [ "${1-}" = --sync-directory ]; then control=true; shift; fi
if [ $# -gt 0 ]; then file_system=$1; shift; fi

sql() {
    mariadb --no-defaults --socket="$folder/socket" --skip-ssl --skip-column-names test -e "$1"
}
start() {
    mariadbd --no-defaults --user=root --datadir="$folder/data" --socket="$folder/socket" --skip-networking \
        --skip-ssl --skip-grant-tables "$@" 2>log &
    server=$!
    for _ in $(seq 300); do
        if sql 'do 1' 2>>log; then return; fi
        kill -0 "$server" 2>/dev/null || break
        sleep 0.2
    done
    cat log >&2
    return 1
}
stop() {
    [ -z "$server" ] || { kill -KILL "$server" && wait "$server"; } 2>/dev/null || true
    server=''
}

folder=$(mktemp -d) || exit 2
trap 'set +e; stop; umount -q "$folder/data"; rm -rf "$folder"; exit "$status"' EXIT
trap exit HUP INT TERM
cd "$folder"
mkdir data
truncate --size=400M disk.img
"mkfs.$file_system" -q disk.img
mount -o loop disk.img data
mkdir data/mysql data/test
start "$@"
sql 'create table items (id int primary key, extra int) engine = innodb; insert into items values (1, 1)'
# InnoDB cannot recover a new data directory until it has written its first pages, which a clean restart ensures.
sql shutdown
wait "$server"
start "$@"
sync --file-system data

sql 'alter table items drop column extra; insert into items values (2)'
if $control; then sync data/test; fi
stop
cp disk.img copy.img
umount data

mount -o loop copy.img data
echo "the power cut leaves:" data/test/*.frm
start "$@"
if rows=$(sql 'select group_concat(id order by id) from items') && [ "$rows" = 1,2 ]; then
    echo "the table has both rows"
    status=0
else
    sql 'check table items'
    echo "BUG: the committed rows cannot be read"
    status=1
fi
