//! Searches over SSH.

use super::{Cluster, EXPLORE, INSTALLED};
use crate::support::finish;

#[test]
fn ssh_search_succeeds_only_on_usable_hosts() {
    let cluster = Cluster::new();
    assert_eq!(cluster.equals_local(EXPLORE, "ssh://root@h3:22,alias", 0)["held"], 12);
    cluster
        .submit(&format!("{EXPLORE} --on ssh://h2,10.77.0.9"))
        .expect(1)
        .expect_stderr(&["10.77.0.9", "No route to host"]);
    cluster
        .submit(&format!("{EXPLORE} --on ssh://nobody@h2"))
        .expect(1)
        .expect_stderr(&["cannot start an agent on nobody@h2"]);
    cluster.submit(&format!("{EXPLORE} --on ssh://h2 --hosts 2")).expect(1).expect_stderr(&["2 hosts are requested"]);
    let installed = format!("{EXPLORE} --on ssh://h2 --remote-binary /run/other");
    cluster.submit(&installed).expect(1).expect_stderr(&["/run/other is not an executable there"]);
    cluster.run(2, "cp $(command -v rumormill) /run/other && echo >>/run/other").expect(0);
    cluster.submit(&installed).expect(1).expect_stderr(&["h2 has a different build"]);
    cluster.write_script("old", "echo \"$0: /lib/libc.so.6: version \\`GLIBC_2.34' not found\" >&2; exit 1");
    let output = cluster.submit(&format!("{EXPLORE} --on ssh://h2 --remote-binary $PWD/bin/old"));
    output.expect(1).expect_stderr(&["GLIBC_2.34", "has an older glibc"]);
    cluster.run(3, "mount -t tmpfs -o noexec cache /run/cache").expect(0);
    cluster.submit(&format!("{EXPLORE} --on ssh://h3")).expect(1).expect_stderr(&["mounted noexec", "XDG_CACHE_HOME"]);
    cluster.await_cleanup(&[1, 2, 3]);
}

#[test]
fn remote_python_must_match_active_venv() {
    let cluster = Cluster::new();
    cluster.write_python("import only_in_venv");
    let create = "${RUMORMILL_PYTHON:-python3} -m venv --without-pip venv && cd venv/lib/*/site-packages";
    cluster.submit(&format!("{create} && touch only_in_venv.py")).expect(0);
    let activated = "unset RUMORMILL_PYTHON; . venv/bin/activate; rumormill";
    let search = format!("{activated} explore /run/own/e.star --seeds 1..2 --on ssh://h2 {INSTALLED}");
    cluster.submit(&search).expect(0);
    cluster.submit(&format!("{activated} run /run/own/e.star --as cluster --on ssh://h2 {INSTALLED}")).expect(0);
    cluster.write_script("older", "echo Python 3.7");
    let output = cluster.submit(&format!("{search} --remote-python $PWD/bin/older"));
    output.expect(1).expect_stderr(&["on h2: the job needs Python 3.", "bin/older is Python 3.7", "--remote-python"]);
}

#[test]
fn a_mix_of_ipv4_and_ipv6_gets_a_warning() {
    let cluster = Cluster::new();
    cluster.write_script(
        "wrapper",
        "[ $(uname -n) = h3 ] && export RUMORMILL_HOST_ADDRESS=fd00::3; exec $(dirname $0)/rumormill \"$@\"",
    );
    cluster.run(3, "ip address add fd00::3/64 dev eth0 nodad && ln -s $(command -v rumormill) bin").expect(0);
    let run =
        "rumormill run flood --peers 4 --time-limit 1s --as cluster --on ssh://h2,h3 --remote-binary $PWD/bin/wrapper";
    cluster.submit(run).expect_stderr(&["h2 (10.77.0.2) and on h3 (fd00::3) cannot reach each other"]);
}

#[test]
fn shards_fail_over_to_surviving_hosts() {
    let mut cluster = Cluster::new();
    // The protocol makes every run on h3 hang.
    cluster.write_python("os.uname()[1] == 'h3' and subprocess.run('touch /run/started; sleep 1000', shell=True)");
    let command = "rumormill explore /run/own/e.star --seeds 1..8 --json";
    let local = cluster.submit(command).expect(0).json();
    let search = cluster.spawn(&format!("{command} --on ssh://h2,h3 {INSTALLED}"));
    cluster.until("h3 has a shard", || cluster.run(3, "test -e /run/started").code == Some(0));
    cluster.power_off(3);
    assert_eq!(finish(search).expect(0).expect_stderr(&["h3 was lost"]).json(), local);
    cluster.await_cleanup(&[1, 2]);
}
