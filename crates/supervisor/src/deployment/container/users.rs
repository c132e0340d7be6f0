//! Finds a container's user in the tables of its image: see `User` in the OCI Image Configuration.

use rumormill_kernel::fs::Owner;

pub(super) struct Account {
    pub owner: Owner,
    pub groups: Vec<u32>,
    pub home: String,
}

/// A line of passwd(5) or group(5).
struct Row<'a> {
    name: &'a str,
    id: u32,
    rest: Vec<&'a str>,
}

fn rows(table: &str) -> impl Iterator<Item = Row<'_>> {
    table.lines().filter_map(|line| {
        let mut fields = line.split(':');
        Some(Row { name: fields.next()?, id: fields.nth(1)?.parse().ok()?, rest: fields.collect() })
    })
}

/// A number needs no line in the table, and neither does root.
fn id_of(name: &str, table: &str, path: &str) -> Result<u32, String> {
    let listed = || rows(table).find(|row| row.name == name).map(|row| row.id);
    let id = name.parse().ok().or_else(listed).or(["", "root"].contains(&name).then_some(0));
    id.ok_or_else(|| format!("{name:?} is not in the image's {path}; use a name from there, or a number"))
}

/// `user` is a name or a number, and may be followed by a colon and a group.
pub(super) fn find(user: &str, added_groups: &[String], users: &str, groups: &str) -> Result<Account, String> {
    let (name, chosen_group) = user.split_once(':').unwrap_or((user, ""));
    let user = id_of(name, users, "/etc/passwd")?;
    let row = rows(users).find(|row| row.name == name).or_else(|| rows(users).find(|row| row.id == user));
    let (name, own_group, home) = match row.as_ref().map(|row| (row.name, &row.rest[..])) {
        Some((name, [group, _comment, home, ..])) => (Some(name), *group, *home),
        _ => (None, "0", "/"),
    };
    let group_id = |name: &str| id_of(name, groups, "/etc/group");
    let group = group_id(if chosen_group.is_empty() { own_group } else { chosen_group })?;
    // A chosen group replaces the user's memberships too.
    let is_member =
        |row: &Row<'_>| row.rest.iter().flat_map(|members| members.split(',')).any(|member| Some(member) == name);
    let memberships = rows(groups).filter(|row| chosen_group.is_empty() && is_member(row)).map(|row| Ok(row.id));
    let groups = memberships.chain(added_groups.iter().map(|name| group_id(name))).collect::<Result<_, _>>()?;
    Ok(Account { owner: Owner { user, group }, groups, home: home.into() })
}

#[test]
fn a_user_is_a_name_or_a_number_with_or_without_a_group() {
    let ids = |user, added: &[String]| {
        let found = find(user, added, "db:x:70:71::/var/db:/bin/sh\n", "db:x:71:\nssl:x:9:web,db\n");
        found.map(|user| format!("{} {} {:?} {}", user.owner.user, user.owner.group, user.groups, user.home))
    };
    assert_eq!(ids("", &[]).as_deref(), Ok("0 0 [] /"));
    assert_eq!(ids("db", &["5".into()]).as_deref(), Ok("70 71 [9, 5] /var/db"));
    assert_eq!(ids("70:ssl", &[]).as_deref(), Ok("70 9 [] /var/db"));
    assert_eq!(ids("1001", &[]).as_deref(), Ok("1001 0 [] /"));
    assert!(ids("web", &[]).is_err_and(|why| why.contains("/etc/passwd")));
}
