//! The Debian packages of the later tiers. Nothing else needs root to install.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::{Needs, python_runs};
use crate::command::{Runner, find};
use crate::tiers::Tier;

/// What the Rust tests of `.ci/run` use. Each package comes with one of its programs or files.
const CI: [(&str, &str); 17] = [
    ("busybox", "busybox"),
    ("etcd-server", "/usr/bin/etcd"),
    ("g++", "c++"),
    ("gdb", "gdb"),
    ("iproute2", "ip"),
    ("musl-tools", "musl-gcc"),
    ("nginx-light", "/usr/sbin/nginx"),
    ("openssl", "openssl"),
    ("python3-flask", "/usr/lib/python3/dist-packages/flask"),
    ("python3-gunicorn", "/usr/lib/python3/dist-packages/gunicorn"),
    ("python3-psycopg2", "/usr/lib/python3/dist-packages/psycopg2"),
    ("python3-redis", "/usr/lib/python3/dist-packages/redis"),
    ("rabbitmq-server", "/usr/lib/rabbitmq/bin/rabbitmq-server"),
    ("redis-server", "redis-server"),
    ("redis-tools", "redis-benchmark"),
    ("systemd", "systemd-analyze"),
    ("tshark", "tshark"),
];

/// What `--full` adds: Slurm, sshd, and servers for the simulated Linux.
const FULL: [(&str, &str); 13] = [
    ("munge", "/usr/sbin/munged"),
    ("openssh-server", "/usr/sbin/sshd"),
    ("slurm-client", "/usr/bin/sbatch"),
    ("slurmctld", "/usr/sbin/slurmctld"),
    ("slurmd", "/usr/sbin/slurmd"),
    ("beanstalkd", "/usr/bin/beanstalkd"),
    ("go-dqlite", "/usr/bin/dqlite-demo"),
    ("mariadb-client-core", "/usr/bin/mariadb"),
    ("mariadb-server-core", "/usr/sbin/mariadbd"),
    ("memcached", "/usr/bin/memcached"),
    ("mosquitto", "/usr/sbin/mosquitto"),
    ("nats-server", "/usr/sbin/nats-server"),
    ("zookeeper", "/usr/share/zookeeper/bin"),
];

/// A script that succeeds if Python's C headers are installed. A dependency of miros-rabbitmq needs them.
const HAS_HEADERS: &str = "import os, sysconfig; os.stat(sysconfig.get_path('include') + '/Python.h')";

/// Debian packages that enable a system service, each with the service's name.
const SERVICES: [(&str, &str); 13] = [
    ("postgresql", "postgresql"),
    ("beanstalkd", "beanstalkd"),
    ("etcd-server", "etcd"),
    ("memcached", "memcached"),
    ("mosquitto", "mosquitto"),
    ("nats-server", "nats-server"),
    ("nginx-light", "nginx"),
    ("rabbitmq-server", "rabbitmq-server"),
    ("redis-server", "redis-server"),
    ("openssh-server", "ssh"),
    ("munge", "munge"),
    ("slurmctld", "slurmctld"),
    ("slurmd", "slurmd"),
];

/// Returns the required packages that are not installed.
pub fn missing(needs: Needs) -> Vec<&'static str> {
    if needs.tier == Tier::Quick {
        return Vec::new();
    }
    let lacks = |name: &str| if name.starts_with('/') { !Path::new(name).exists() } else { find(name).is_none() };
    let lacks_browser = std::env::var_os("CHROMIUM").is_none() && lacks("chromium-headless-shell") && lacks("chromium");
    [
        ("nodejs", (needs.node || needs.rust) && lacks("node")),
        ("npm", (needs.node || needs.rust) && lacks("npm")),
        ("chromium-headless-shell", needs.browser && lacks_browser),
        ("postgresql", needs.rust && !has_postgres()),
        ("python3-venv", !python_runs("python3", "import ensurepip")),
        ("python3-dev", needs.rust && !python_runs("python3", HAS_HEADERS)),
    ]
    .into_iter()
    .chain(CI.map(|(package, file)| (package, needs.rust && lacks(file))))
    .chain(FULL.map(|(package, file)| (package, needs.rust && needs.tier == Tier::Full && lacks(file))))
    .filter_map(|(package, is_missing)| is_missing.then_some(package))
    .collect()
}

/// Debian keeps PostgreSQL's server in a folder for each version.
fn has_postgres() -> bool {
    let mut versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    find("initdb").is_some() || versions.any(|version| version.path().join("bin/initdb").exists())
}

pub fn install(runner: &mut Runner, packages: &[&str]) -> Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    let advice = || format!("cannot install {}; install them yourself, then try again", packages.join(", "));
    apt(runner, packages).with_context(advice)?;
    // Disable Debian's services, some of which listen on all interfaces. Tests start their own servers.
    for (_, service) in SERVICES.iter().filter(|(package, _)| packages.contains(package) && find("systemctl").is_some())
    {
        runner.read(as_root("systemctl")?.args(["disable", "--now", service]), |_| {})?;
    }
    Ok(())
}

fn apt(runner: &mut Runner, packages: &[&str]) -> Result<()> {
    ensure!(find("apt-get").is_some(), "this system has no apt-get");
    runner.run(as_root("apt-get")?.args(["-qq", "update"]))?;
    let options = ["-qq", "-o=Dpkg::Use-Pty=0", "install", "--yes", "--no-install-recommends"];
    runner.run(as_root("apt-get")?.args(options).args(packages))
}

/// A command that runs as root: directly, or through sudo if that needs no password.
fn as_root(program: &str) -> Result<Command> {
    let is_root = Command::new("id").arg("-u").output().is_ok_and(|output| output.stdout.trim_ascii() == b"0");
    let mut command = Command::new(if is_root { "env" } else { "sudo" });
    if !is_root {
        let allowed = Command::new("sudo").args(["-n", "true"]).output().is_ok_and(|output| output.status.success());
        ensure!(allowed, "{program} needs root, and sudo is missing or asks for a password");
        command.args(["-n", "env"]);
    }
    command.args(["DEBIAN_FRONTEND=noninteractive", program]);
    Ok(command)
}
