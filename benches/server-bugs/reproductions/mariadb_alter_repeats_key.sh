#!/bin/sh
# MariaDB 11.8.9: ALTER TABLE with ALGORITHM=COPY hands out an AUTO_INCREMENT value again. No fault is needed.
#
# Usage: sh mariadb_alter_repeats_key.sh [ALGORITHM]
# Needs mariadbd and mariadb. Exits with 1 at the bug, 0 without it and 2 if the set-up fails.
#
# The ALTER waits for an open transaction, which then inserts a row and deletes it. The new table gets the counter from
# before that. The algorithm INPLACE is the control.
set -eu
algorithm=${1-copy} server='' status=2

sql() {
    mariadb --no-defaults --socket="$folder/socket" --skip-ssl --skip-column-names test -e "$1"
}

folder=$(mktemp -d) || exit 2
trap 'set +e; [ -z "$server" ] || { kill -KILL "$server" && wait "$server"; } 2>/dev/null; rm -rf "$folder"; exit "$status"' EXIT
trap exit HUP INT TERM
cd "$folder"
mkdir -p data/mysql data/test
mariadbd --no-defaults --user="$(id -un)" --datadir="$folder/data" --socket="$folder/socket" --skip-networking \
    --skip-ssl --skip-grant-tables 2>log &
server=$!
until sql 'do 1' 2>/dev/null; do
    kill -0 "$server" 2>/dev/null || { cat log >&2; exit; }
    sleep 0.2
done
sql 'create table tickets (id int primary key auto_increment) engine = innodb'

(sleep 1 && sql "alter table tickets force, algorithm = $algorithm") &
alter=$!
take='insert into tickets values () returning id'
first=$(sql "begin; delete from tickets; do sleep(3); $take; delete from tickets; commit")
wait "$alter"
second=$(sql "$take")

echo "two committed transactions got the keys $first and $second"
if [ "$first" = "$second" ]; then echo "BUG: a key repeats"; status=1; else status=0; fi
