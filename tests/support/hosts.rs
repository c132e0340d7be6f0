//! Virtual hosts on this machine: network namespaces joined by a bridge, with no external route.
//!
//! Host N is called `hN` and has the address `10.77.0.N`. Each has its own process table, monotonic clock and `/run`,
//! and all share the rest of the file system.

use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;

use super::processes::children;
use super::{CommandOutput, Running, finish, folder};

/// A set of virtual hosts. Dropping it kills their processes and removes the namespaces.
pub struct Hosts {
    /// The bridge's network namespace, followed by one per host.
    namespaces: Vec<String>,
    /// The init process of each host, or `None` if the host is powered off.
    booted: Vec<Option<Running>>,
    folder: tempfile::TempDir,
}

impl Hosts {
    /// Boots `count` hosts.
    pub fn new(count: usize) -> Self {
        let folder = folder();
        let prefix = format!("rumormill{}", folder.path().file_name().unwrap().display());
        let namespaces = (0..=count).map(|host| format!("{prefix}-{host}")).collect();
        let mut hosts = Self { namespaces, booted: (0..count).map(|_| None).collect(), folder };
        let switch = hosts.namespaces[0].clone();
        assert!(try_ip(&format!("netns add {switch}")), "network namespaces need root and iproute2");
        ip(&format!("-n {switch} link add br0 up type bridge"));
        let names: String = (1..=count).map(|host| format!("10.77.0.{host} h{host}\n")).collect();
        fs::write(hosts.folder().join("hosts"), format!("127.0.0.1 localhost\n{names}")).unwrap();
        for host in 1..=count {
            let name = &hosts.namespaces[host];
            ip(&format!("netns add {name}"));
            ip(&format!("-n {switch} link add p{host} up master br0 type veth peer name eth0 netns {name}"));
            ip(&format!("-n {name} address add 10.77.0.{host}/24 dev eth0"));
            ip(&format!("-n {name} link set eth0 up"));
            ip(&format!("-n {name} link set lo up"));
            hosts.boot(host);
        }
        hosts
    }

    /// The working directory of all commands.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Boots a host that is powered off.
    pub fn boot(&mut self, host: usize) {
        // The init process reaps orphans. It exits when its standard input closes, even if the test is killed.
        let script = format!(
            "hostname h{host} && mount --bind hosts /etc/hosts && mount -t tmpfs run /run && echo up && \
             {{ cat <&3 & wait $!; }} 3<&0"
        );
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.namespaces[host], "unshare", "--uts", "--pid", "--mount", "--mount-proc"]);
        if has_time_namespaces() {
            command.args(["--time", &format!("--monotonic={}", host * 1_000)]);
        }
        command.args(["--fork", "--kill-child", "bash", "-c", &script]).current_dir(self.folder());
        let mut child = Running::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()));
        assert_eq!(child.lines().next().as_deref(), Some("up"), "h{host} does not boot");
        self.booted[host - 1] = Some(child);
        self.connect(host, true);
    }

    /// Simulates a power failure: the host's processes die without closing their connections.
    pub fn power_off(&mut self, host: usize) {
        self.connect(host, false);
        self.booted[host - 1] = None;
    }

    /// Connects a host to the bridge, or disconnects it.
    pub fn connect(&self, host: usize, is_plugged: bool) {
        let master = if is_plugged { "master br0" } else { "nomaster" };
        try_ip(&format!("-n {} link set p{host} {master}", self.namespaces[0]));
    }

    /// Builds a command that runs on a host, with its output piped.
    pub fn command(&self, host: usize, program: impl AsRef<OsStr>) -> Command {
        let first = children(self.booted[host - 1].as_ref().expect("the host is on").id())[0];
        let mut command = Command::new("nsenter");
        command.args(["-t", &first.to_string(), "-n", "-u", "-p", "-m"]).args(has_time_namespaces().then_some("-T"));
        command.arg(format!("--wdns={}", self.folder().display())).arg(program);
        command.env("NO_COLOR", "1").env_remove("RUST_LOG").env_remove("RUST_BACKTRACE");
        command.env("XDG_RUNTIME_DIR", "/run").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Builds a shell command that runs on a host, with the binary under test on its `PATH`.
    pub fn shell(&self, host: usize, line: &str) -> Command {
        let binaries = Path::new(env!("CARGO_BIN_EXE_rumormill")).parent().unwrap();
        let mut command = self.command(host, "sh");
        let path = format!("{}:{}:/usr/sbin", binaries.display(), std::env::var("PATH").unwrap());
        command.args(["-c", line]).env("PATH", path);
        command
    }

    /// Runs a shell command line on a host, and waits for it.
    pub fn run(&self, host: usize, line: &str) -> CommandOutput {
        finish(self.shell(host, line).spawn().unwrap())
    }

    /// Starts a server that runs until its host stops, and returns its readiness report. Standard error goes to `log`.
    #[allow(clippy::zombie_processes, reason = "it dies with its host")]
    pub fn serve(&self, host: usize, line: &str, log: &str) -> Value {
        let mut child = self.shell(host, &format!("exec {line} --json 2>>{log}")).spawn().unwrap();
        let ready = BufReader::new(child.stdout.as_mut().unwrap()).lines().next();
        std::thread::spawn(move || child.wait_with_output());
        serde_json::from_str(&ready.unwrap_or_else(|| panic!("{line}: {}", self.read(log))).unwrap()).unwrap()
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder().join(name)).unwrap_or_default()
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        (1..=self.booted.len()).for_each(|host| self.power_off(host));
        self.namespaces.iter().for_each(|name| _ = try_ip(&format!("netns delete {name}")));
    }
}

fn has_time_namespaces() -> bool {
    Path::new("/proc/self/ns/time").exists()
}

fn try_ip(arguments: &str) -> bool {
    Command::new("ip").args(arguments.split(' ')).stdin(Stdio::null()).output().is_ok_and(|it| it.status.success())
}

#[track_caller]
fn ip(arguments: &str) {
    assert!(try_ip(arguments), "ip {arguments}");
}
