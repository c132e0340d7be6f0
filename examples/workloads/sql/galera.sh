# Starts a member of a Galera cluster, as MariaDB's systemd unit does. The arguments are options of mariadbd.
set -e
for folder in $(echo "$PATH" | tr : ' '); do
    provider=$folder/../lib/galera/libgalera_smm.so
    [ ! -e "$provider" ] || break
done
set -- --defaults-file="$(dirname "$0")/mariadb.cnf" --wsrep-on --wsrep-provider="$provider" "$@"

if [ ! -e started ]; then
    touch started
    sync
    [ "$(uname -n)" != a ] || set -- "$@" --wsrep-new-cluster
    exec mariadbd "$@"
fi

mariadbd "$@" --wsrep-recover 2>/run/recovery.log || { cat /run/recovery.log; exit 1; }
exec mariadbd "$@" --wsrep-start-position="$(sed -n 's/.*Recovered position: //p' /run/recovery.log)"
