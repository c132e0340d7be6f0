# Creates the workload's tables in the folder `data`. Without accounts, MariaDB needs no system tables.
set -e
folder=$(dirname "$0")
mkdir -p data/mysql data/test
mariadbd --defaults-file="$folder/mariadb.cnf" --bootstrap <<SQL
use test;
$(python3 "$folder/schema.py")
create table tickets (id int primary key auto_increment, holder int);
SQL
