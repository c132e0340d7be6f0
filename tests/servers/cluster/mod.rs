//! Searches, sweeps, peers and services on three hosts, with real Slurm and sshd.

#[cfg(target_arch = "x86_64")]
mod images;
mod peers;
mod services;
mod slurm;
mod ssh;

use std::fs;
use std::ops::{Deref, DerefMut};
use std::process::Child;
use std::time::Duration;

use serde_json::Value;

use crate::support::hosts::Hosts;
use crate::support::{CommandOutput, eventually};

const LIMIT: Duration = Duration::from_secs(120);

/// Flag that skips the slow step of copying the binary to each host. Only tests of that step omit it.
const INSTALLED: &str = "--remote-binary $(command -v rumormill)";
/// Guidance sees only the runs of one shard, so it would try other runs than on one machine.
const EXPLORE: &str = "rumormill explore flood-faults --peers 6 --seeds 1..12 --no-guidance";

/// Removes from a search's result the code that it has reached, which shards do not report.
fn without_code(mut found: Value) -> Value {
    found.as_object_mut().unwrap().remove("code");
    for state in found.pointer_mut("/summary/states").and_then(Value::as_array_mut).into_iter().flatten() {
        if state[0] == "code" {
            state[1] = 0.into();
        }
    }
    found
}

/// Three hosts that run Slurm and sshd. Commands are submitted on h1.
struct Cluster(Hosts);

impl Deref for Cluster {
    type Target = Hosts;

    fn deref(&self) -> &Hosts {
        &self.0
    }
}

impl DerefMut for Cluster {
    fn deref_mut(&mut self) -> &mut Hosts {
        &mut self.0
    }
}

impl Cluster {
    fn new() -> Self {
        let cluster = Self(Hosts::new(3));
        let folder = cluster.folder().display().to_string();
        for (name, text) in [
            ("slurm.conf", include_str!("slurm.conf")),
            ("cgroup.conf", "CgroupPlugin=cgroup/v1\n"),
            ("sshd_config", include_str!("sshd_config")),
            ("ssh_config", include_str!("ssh_config")),
        ] {
            cluster.write(name, &text.replace("FOLDER", &folder));
        }
        let keys = "head -c 128 /dev/urandom >munge.key && chmod 400 munge.key && mkdir state && \
            ssh-keygen -q -t ed25519 -N '' -f hostkey && ssh-keygen -q -t ed25519 -N '' -f id && \
            echo \"* $(cat hostkey.pub)\" >known_hosts && mount --bind ssh_config /etc/ssh/ssh_config";
        cluster.run(1, keys).expect(0);
        for host in 1..=3 {
            let controller = if host == 1 { "slurmctld &&" } else { "" };
            let daemons = format!(
                "mkdir /run/munge /run/sshd /run/tmp && /usr/sbin/sshd -f $PWD/sshd_config && munged -f --key-file \
                 $PWD/munge.key --log-file /run/munge/log --seed-file /run/munge/seed && {controller} slurmd"
            );
            cluster.run(host, &cluster.configured(&daemons)).expect(0);
        }
        cluster.until("all nodes are idle", || cluster.submit("sinfo -h -t idle -o %D").out.trim() == "3");
        cluster
    }

    /// Prefixes a command with the Slurm configuration and with per-host cache and temporary directories.
    fn configured(&self, line: &str) -> String {
        let folder = self.folder().display();
        format!("export SLURM_CONF={folder}/slurm.conf XDG_CACHE_HOME=/run/cache TMPDIR=/run/tmp; {line}")
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.folder().join(name), text).unwrap();
    }

    fn write_script(&self, name: &str, body: &str) {
        fs::create_dir_all(self.folder().join("bin")).unwrap();
        self.write(&format!("bin/{name}"), &format!("#!/bin/sh\n{body}\n"));
        self.run(1, &format!("chmod +x bin/{name}")).expect(0);
    }

    fn submit(&self, line: &str) -> CommandOutput {
        self.run(1, &self.configured(line))
    }

    fn spawn(&self, line: &str) -> Child {
        self.shell(1, &self.configured(&format!("echo $$ >pid; exec {line}"))).spawn().unwrap()
    }

    /// Sends a signal to the most recently spawned command.
    fn signal(&self, name: &str) {
        self.submit(&format!("kill -{name} $(cat pid)")).expect(0);
    }

    #[track_caller]
    fn until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        let held = eventually(LIMIT, || {
            std::thread::sleep(Duration::from_millis(100));
            holds().then_some(())
        });
        assert!(held.is_some(), "never: {what}\n{}", self.run(2, "ps ax").out);
    }

    /// Returns the command lines of the Rumormill processes on a host.
    fn processes(&self, host: usize) -> Vec<String> {
        let all = self.run(host, "for it in /proc/[0-9]*/cmdline; do tr '\\0' ' ' <$it; echo; done").out;
        let is_ours = |line: &&str| line.split(' ').next().unwrap().ends_with("rumormill");
        all.lines().filter(is_ours).map(String::from).collect()
    }

    fn count(&self, host: usize, subcommand: &str) -> usize {
        self.processes(host).iter().filter(|line| line.split(' ').nth(1) == Some(subcommand)).count()
    }

    /// Waits until these hosts have no Rumormill process, and Slurm has no job.
    #[track_caller]
    fn await_cleanup(&self, hosts: &[usize]) {
        self.until("no process is left", || hosts.iter().all(|&host| self.processes(host).is_empty()));
        self.until("no job is left", || self.submit("squeue -h -t pending,running").expect(0).out.is_empty());
    }

    /// Asserts that a command prints the same JSON with `--on engine` as it does locally.
    #[track_caller]
    fn equals_local(&self, command: &str, engine: &str, code: i32) -> Value {
        let local = without_code(self.submit(&format!("{command} --json")).expect(code).json());
        assert_eq!(self.submit(&format!("{command} --json --on {engine}")).expect(code).json(), local);
        local
    }

    /// Writes a Python protocol and `e.star` to `/run/own`, which only h1 can see. `on_start` begins with `start`.
    fn write_python(&self, start: &str) {
        let class = format!(
            "import os, subprocess\nfrom rumormill import *\nfrom helper import WORD\nclass P(Protocol):\n\
             \x20def on_start(self, cx):\n  {start}\n  cx.send(1, WORD); cx.set_timer(0.5)\n\
             \x20def on_message(self, cx, sender, message): pass\n\
             \x20def on_timer(self, cx, _): cx.done()\n"
        );
        self.write("p.py", &class);
        self.write("helper.py", "WORD = 'ping'");
        let parameters = "[count('peers', 3)]";
        self.write(
            "e.star",
            &format!("experiment(title = 't', protocol = python('p.py', timeout = '5m'), parameters = {parameters})"),
        );
        self.run(1, "mkdir -p /run/own && mv p.py helper.py e.star /run/own").expect(0);
    }
}
