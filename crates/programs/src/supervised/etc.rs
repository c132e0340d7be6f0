//! The files of `/etc` that say who and where a host is. They hide the real ones, so they are the same on every machine.

use rumormill_core::coverage::hash;
use rumormill_kernel::linux::HOME;
use rumormill_kernel::net::address_of;

/// The name of user 1000, unless a host chooses another.
pub const USER: &str = "user";
pub const ROOT: &str = "root";

/// Debian's fixed accounts, to which servers that start as root change.
const ACCOUNTS: [(&str, u32); 10] = [
    (ROOT, 0),
    ("daemon", 1),
    ("bin", 2),
    ("sys", 3),
    ("mail", 8),
    ("news", 9),
    ("proxy", 13),
    ("www-data", 33),
    ("irc", 39),
    ("nobody", 65_534),
];

const OS_RELEASE: &str = "NAME=\"Linux\"\nID=linux\nPRETTY_NAME=\"Linux\"\nVERSION_ID=\"6.1\"\n";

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

/// Returns the files by which the host `own` resolves the names of all.
pub fn names(all: &[String], own: &str) -> Vec<(String, String)> {
    let lines: String =
        (1..).zip(all).map(|(number, name)| format!("{} {name}\n", address_of(number, false))).collect();
    in_etc([
        ("hosts", format!("127.0.0.1 localhost\n{lines}")),
        ("hostname", format!("{own}\n")),
        ("nsswitch.conf", "hosts: files\n".into()),
        ("resolv.conf", String::new()),
    ])
}

/// Returns the accounts, the time zone and the identity of a host whose command runs as `user`.
pub fn identity(host: &str, user: &str) -> Vec<(String, String)> {
    let ordinary = if user == ROOT { USER } else { user };
    let accounts = ACCOUNTS.into_iter().filter(|(name, _)| *name != ordinary).chain([(ordinary, 1000)]);
    in_etc([
        ("passwd", accounts.clone().map(|(name, id)| format!("{name}:x:{id}:{id}::{HOME}:/bin/sh\n")).collect()),
        ("group", accounts.chain([("nogroup", 65_534)]).map(|(name, id)| format!("{name}:x:{id}:\n")).collect()),
        ("machine-id", format!("{:016x}{:016x}\n", hash(host), hash(&[host]))),
        ("os-release", OS_RELEASE.into()),
        ("localtime", UTC.into()),
        ("timezone", "Etc/UTC\n".into()),
        ("host.conf", "multi on\n".into()),
        ("gai.conf", String::new()),
    ])
}
