#!/bin/sh
# PostgreSQL 18.6: crash recovery takes two failed reads of the WAL for its end, and drops the later commits for good.
# Needs initdb, postgres and strace, and a user other than root; exits with 1 at the bug.
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
initdb --no-sync --no-locale -A trust -D data >/dev/null || exit 2
{
    echo 'create table rows (body text)'
    yes "insert into rows values (repeat('x', 1000))" | head -300
    echo "copy (select 1) to program 'kill -KILL \$PPID'"
} | postgres --single -D data postgres >/dev/null 2>&1 || true
cp -a data control

# 18.6 reads again after one failure. For 14.3, one is enough.
strace -o calls -P "$folder/data/pg_wal/000000010000000000000001" -e inject=pread64:error=EIO:when=30..31 \
    postgres --single -D data postgres </dev/null >/dev/null || true
grep -qs INJECTED calls || { echo "no read has failed; check that strace works" >&2; exit 2; }

count() {
    echo 'select count(*) from rows' | postgres --single -D "$1" postgres 2>/dev/null | sed -n 's/.*count = "\([0-9]*\)".*/\1/p'
}
expected=$(count control)
found=$(count data)
[ -n "$expected" ] && [ -n "$found" ] || { echo "the rows could not be counted" >&2; exit 2; }
echo "$expected rows after an undisturbed recovery, and $found after the failed reads and another start"
[ "$found" = "$expected" ]
