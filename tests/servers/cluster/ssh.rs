//! Searches over SSH.

use super::{Cluster, EXPLORE, INSTALLED};
use crate::support::finish;

#[test]
fn a_search_equals_a_local_one_and_wrong_hosts_are_refused() {
    let Some(cluster) = Cluster::new() else { return };
    assert_eq!(cluster.equals_local(EXPLORE, "ssh://root@h3:22,alias", 0)["held"], 12);
    cluster
        .submit(&format!("{EXPLORE} --on ssh://h2,10.77.0.9"))
        .expect(1)
        .complains(&["10.77.0.9", "No route to host"]);
    cluster
        .submit(&format!("{EXPLORE} --on ssh://nobody@h2"))
        .expect(1)
        .complains(&["cannot start an agent on nobody@h2"]);
    cluster.submit(&format!("{EXPLORE} --on ssh://h2 --hosts 2")).expect(1).complains(&["2 hosts are requested"]);
    let installed = format!("{EXPLORE} --on ssh://h2 --remote-binary /run/other");
    cluster.submit(&installed).expect(1).complains(&["/run/other is not an executable there"]);
    cluster.run(2, "cp $(command -v rumormill) /run/other && echo >>/run/other").expect(0);
    cluster.submit(&installed).expect(1).complains(&["h2 has a different build"]);
    cluster.is_left_clean(&[1, 2, 3]);
}

#[test]
fn the_other_hosts_take_over_from_one_that_is_switched_off() {
    let Some(mut cluster) = Cluster::new() else { return };
    // On h3 a run never ends.
    cluster.write_python("os.uname()[1] == 'h3' and subprocess.run('touch /run/started; sleep 1000', shell=True)");
    let command = "rumormill explore /run/own/e.star --seeds 1..8 --json";
    let local = cluster.submit(command).expect(0).json();
    let search = cluster.spawn(&format!("{command} --on ssh://h2,h3 {INSTALLED}"));
    cluster.until("h3 has a shard", || cluster.run(3, "test -e /run/started").code == Some(0));
    cluster.power_off(3);
    assert_eq!(finish(search).expect(0).complains(&["h3 was lost"]).json(), local);
    cluster.is_left_clean(&[1, 2]);
}
