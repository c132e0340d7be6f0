//! The files of `/etc` that say who and where a host is. They hide the real ones, so that a run does not depend on the machine.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use rumormill_core::coverage::hash;
use rumormill_kernel::net::NAME_SERVER;

use super::accounts;
use super::container::Container;

const OS_RELEASE: &str = "NAME=\"Linux\"\nID=linux\nPRETTY_NAME=\"Linux\"\nVERSION_ID=\"6.1\"\n";

const NAME_SERVICES: &str = "/etc/nsswitch.conf";

/// Without this line of host.conf(5), glibc returns only the first address of a name.
pub const ALL_ADDRESSES: &str = "multi on\n";

/// A zone without transitions, in version 1 of tzfile(5): the header, one type and its name.
const UTC: &str = concat!(
    "TZif\0",
    "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0",
    "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0",
    "\0\0\0\x01\0\0\0\x04",
    "\0\0\0\0\0\0",
    "UTC\0"
);

fn in_etc<const N: usize>(files: [(&str, String); N]) -> Vec<(String, String)> {
    files.map(|(name, text)| (format!("/etc/{name}"), text)).into()
}

/// Returns the files by which the host `own` resolves names. Each address comes with its names, separated by spaces.
pub fn names(all: &[(IpAddr, String)], own: &str) -> Vec<(String, String)> {
    let lines: String = all.iter().map(|(address, names)| format!("{address} {names}\n")).collect();
    in_etc([
        ("hosts", format!("127.0.0.1 localhost\n{lines}")),
        ("hostname", format!("{own}\n")),
        ("nsswitch.conf", "hosts: files\n".into()),
        ("resolv.conf", format!("nameserver {}\noptions ndots:0\n", NAME_SERVER.ip())),
    ])
}

/// Returns the files that Docker gives a container. They replace none that it mounts, nor its image's `nsswitch.conf`.
pub fn of_docker(container: &Container, listed: &[(IpAddr, String)], own: &str) -> Vec<(String, String)> {
    let loopback = (Ipv6Addr::LOCALHOST.into(), "localhost ip6-localhost ip6-loopback".into());
    let mut files = names(&[&[loopback], listed].concat(), own);
    files.retain(|(path, _)| path != NAME_SERVICES);
    if container.root.get(NAME_SERVICES.as_bytes()).is_none() {
        files.push((NAME_SERVICES.into(), "hosts: files dns\n".into()));
    }
    files.push(("/.dockerenv".into(), String::new()));
    files.retain(|(path, _)| container.process.mounts.iter().all(|mount| mount.path != path.as_bytes()));
    files
}

/// Returns the names for the name server, with one name for each entry.
pub fn records(all: &[(IpAddr, String)]) -> Arc<[(IpAddr, String)]> {
    let records = all.iter().flat_map(|(address, names)| names.split(' ').map(|name| (*address, name.into())));
    let mut seen = std::collections::BTreeSet::new();
    let distinct = records.filter(|record: &(IpAddr, String)| seen.insert(record.clone()));
    distinct.chain([(Ipv4Addr::LOCALHOST.into(), "localhost".into())]).collect()
}

/// Returns the accounts, the time zone and the identity of a host whose command runs as `user`.
pub fn identity(host: &str, user: &str) -> Vec<(String, String)> {
    let [users, groups] = accounts::files(user);
    in_etc([
        ("passwd", users),
        ("group", groups),
        ("machine-id", format!("{:016x}{:016x}\n", hash(host), hash(&[host]))),
        ("os-release", OS_RELEASE.into()),
        ("localtime", UTC.into()),
        ("timezone", "Etc/UTC\n".into()),
        ("host.conf", ALL_ADDRESSES.into()),
        ("gai.conf", String::new()),
    ])
}
