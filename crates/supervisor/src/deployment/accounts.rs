//! The users and groups of a host: see passwd(5) and group(5).
//!
//! A host of the ordinary user has the same ones on every machine. Only root can change to another account, and servers
//! then name the one that their package has created. So a host of root also gets this machine's system accounts.

use rumormill_kernel::fs::Owner;
use rumormill_kernel::linux::HOME;

/// The name of user 1000, unless a host chooses another.
pub const USER: &str = "user";
pub const ROOT: &str = "root";

const NOBODY: u32 = 65_534;

/// The accounts besides root that every Debian has, and to which many servers change by default.
const FIXED: [(&str, u32); 3] = [("daemon", 1), ("www-data", 33), ("nobody", NOBODY)];

/// Whether an id is in a range that packages use: see section 9.2.2 of Debian's policy.
pub fn is_system_id(id: u32) -> bool {
    matches!(id, 1..=999 | 60_000..=NOBODY)
}

/// The lines of `/etc/passwd` or `/etc/group`, which both begin with a name, a password and an id.
#[derive(Default)]
struct Table(String);

impl Table {
    /// Adds a line, unless its name is taken.
    fn add(&mut self, name: &str, id: u32, rest: &str) {
        if self.0.lines().all(|line| line.split(':').next() != Some(name)) {
            self.0 += &format!("{name}:x:{id}:{rest}\n");
        }
    }

    fn add_system_entries(&mut self, real: &str) {
        for line in real.lines() {
            if let [name, _, id, rest] = line.splitn(4, ':').collect::<Vec<_>>()[..]
                && let Some(id) = id.parse().ok().filter(|id| is_system_id(*id))
            {
                self.add(name, id, rest);
            }
        }
    }
}

/// Returns `/etc/passwd` and `/etc/group` of a host whose command runs as `user`.
pub fn files(user: &str) -> [String; 2] {
    let real = |path| if user == ROOT { std::fs::read_to_string(path).unwrap_or_default() } else { String::new() };
    merge(if user == ROOT { USER } else { user }, &real("/etc/passwd"), &real("/etc/group"))
}

fn merge(ordinary: &str, real_users: &str, real_groups: &str) -> [String; 2] {
    let mut users = Table::default();
    let mut groups = Table::default();
    let add = |users: &mut Table, groups: &mut Table, (name, id): (&str, u32)| {
        users.add(name, id, &format!("{id}::{HOME}:/bin/sh"));
        groups.add(name, id, "");
    };
    for account in [(ROOT, Owner::ROOT.user), (ordinary, Owner::USER.user)] {
        add(&mut users, &mut groups, account);
    }
    users.add_system_entries(real_users);
    groups.add_system_entries(real_groups);
    for account in FIXED {
        add(&mut users, &mut groups, account);
    }
    groups.add("nogroup", NOBODY, "");
    [users.0, groups.0]
}

#[test]
fn packages_keep_their_accounts_and_people_do_not() {
    let users = "root:secret:0:0::/:/bin/zsh\nldap:secret:104:110:LDAP:/var/lib/ldap:/bin/false\n\
        ada:x:1001:1001::/ada:/bin/sh\n+::::::\nwww-data:x:82:82::/var/www:/bin/false\n";
    let [users, groups] = merge(USER, users, "ssl-cert:x:111:ldap\nada:x:1001:\n");
    let ids: Vec<&str> = users.lines().filter_map(|line| line.split(':').nth(2)).collect();
    assert_eq!(ids, ["0", "1000", "104", "82", "1", "65534"]);
    assert!(users.contains("\nldap:x:104:110:LDAP:/var/lib/ldap:/bin/false\n") && !users.contains("secret"));
    assert!(groups.contains("\nssl-cert:x:111:ldap\n") && !groups.contains("ada"));
}
