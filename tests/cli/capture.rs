//! Tests `export --format pcap` by what tshark makes of it.

use std::fs;
use std::path::Path;
use std::process::Command;

use rumormill_test_kit::HOW_TO_INSTALL;

use crate::supervised::write;
use crate::support::{CommandOutput, folder, run};

const PROGRAM: &str = include_str!("programs/captured.py");

fn export(folder: &Path) -> CommandOutput {
    run(folder, "export latest --experiments . --format pcap --output t.pcap".split(' '))
}

/// Returns a line with these fields for each packet that matches `filter`. Names come only from the capture.
fn tshark(folder: &Path, filter: &str, fields: &str) -> Vec<String> {
    let mut command = Command::new("tshark");
    command.args("-r t.pcap -N n -o tcp.check_checksum:TRUE -o tcp.reassemble_out_of_order:TRUE -T fields".split(' '));
    command.args(["-Y", filter]).args(fields.split(' ').flat_map(|field| ["-e", field]));
    let output = command.current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ")).collect()
}

#[test]
fn tshark_decodes_the_capture_of_a_run_that_repeats() {
    Command::new("tshark").arg("--version").output().expect(HOW_TO_INSTALL);
    let folder = folder();
    let folder = folder.path();
    fs::write(folder.join("captured.py"), PROGRAM).unwrap();
    let hosts = r#"servers([host(name, ["python3", "-S", "captured.py", name]) for name in ["db", "web"]])"#;
    write(folder, 2, hosts, r#"at("9s", wait())"#);
    run(folder, ["run", "t.star"]).expect(0);
    assert_eq!(export(folder).expect(0).err, "");

    let filter = "http || pgsql.query || udp || _ws.malformed || tcp.checksum.status != 1 || tcp.analysis.lost_segment";
    let fields = "frame.time_epoch ip.src_host ipv6.src_host http.request.uri tcp.reassembled.length pgsql.query udp.payload icmpv6.code";
    let rows = tshark(folder, filter, fields);
    assert!(rows[0].starts_with("5."), "{rows:?}");
    let decoded: Vec<&str> = rows.iter().map(|row| row.split_once(' ').unwrap().1).collect();
    assert_eq!(decoded, ["web /price", "db 100043", "web SELECT 1", "web 6869", "db,web 4"]);

    fs::write(folder.join("captured.py"), PROGRAM.replace("price", "prize")).unwrap();
    export(folder).expect(2).expect_stderr(&["differs from its recording"]);
}

#[test]
fn a_run_without_hosts_has_no_capture() {
    let folder = folder();
    run(folder.path(), ["run", "flood", "--peers=2"]).expect(0);
    export(folder.path()).expect(2).expect_stderr(&["no simulated hosts"]);
    assert!(!folder.path().join("t.pcap").exists());
}
