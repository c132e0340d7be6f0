//! The arguments of `servers(..)` and `host(..)`, as an experiment gives them.

use std::collections::BTreeMap;
use std::num::NonZero;

use rumormill_kernel::linux::DISK_BYTES;
use serde::Deserialize;

use super::accounts;
use super::copies::Copies;
use super::policy::Restart;

const HOSTS_MAX: usize = 200;

/// The sizes that a disk can have. The simulator keeps what is on it in memory.
const DISK_SIZES: std::ops::RangeInclusive<u64> = 1 << 20..=1 << 40;

/// The arguments of `servers(..)`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Servers {
    pub hosts: Vec<Declared>,
    pub workload: Option<String>,
    pub power_cuts: Option<bool>,
    #[serde(default)]
    pub disk_errors: bool,
    #[serde(default)]
    pub damaged_files: bool,
}

/// The arguments of `host(..)`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Declared {
    pub name: String,
    pub command: Vec<String>,
    pub setup: Option<Vec<String>>,
    pub ready: Option<Ready>,
    pub after: Option<Vec<String>>,
    pub files: BTreeMap<String, File>,
    pub environment: BTreeMap<String, String>,
    pub client: bool,
    pub restart: Restart,
    pub may_die: bool,
    pub may_abort: bool,
    pub user: Option<String>,
    pub disk_size: Option<String>,
    /// The real files that `files` names.
    #[serde(skip)]
    pub copies: Copies,
}

/// What shows that a host is ready.
#[derive(Clone, Hash, Deserialize)]
#[serde(untagged, expecting = "ready must be a port, a text in a line of the output, or a command as a list")]
pub(super) enum Ready {
    Port(NonZero<u16>),
    Line(String),
    Command(Vec<String>),
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "each value of files must be a text or copy_of(PATH)")]
pub(super) enum File {
    Text(String),
    Copy { copy_of: String },
}

impl Servers {
    pub fn read(arguments: serde_json::Value) -> Result<Self, String> {
        for host in arguments["hosts"].as_array().into_iter().flatten() {
            Declared::deserialize(host).map_err(|error| format!("servers: the host {}: {error}", host["name"]))?;
        }
        let mut servers: Self = serde_json::from_value(arguments).map_err(|error| format!("servers: {error}"))?;
        let hosts = &servers.hosts;
        if !(1..=HOSTS_MAX).contains(&hosts.len()) {
            return Err(format!("servers needs 1 to {HOSTS_MAX} hosts, not {}", hosts.len()));
        }
        hosts.iter().enumerate().try_for_each(|(index, host)| host.check(&hosts[..index]))?;
        if servers.workload.is_some() != hosts.iter().any(|host| host.client) {
            return Err(
                "a workload, such as \"register\", and a host with client = True need each other; add both".into()
            );
        }
        servers.order_starts()?;
        Ok(servers)
    }

    /// Lets the clients start after the servers, if any host has something to wait for.
    fn order_starts(&mut self) -> Result<(), String> {
        if !self.hosts.iter().any(Declared::has_readiness) {
            return Ok(());
        }
        let servers: Vec<String> = self.hosts.iter().filter(|it| !it.client).map(|it| it.name.clone()).collect();
        for client in self.hosts.iter_mut().filter(|host| host.client) {
            client.after.get_or_insert_with(|| servers.clone());
        }
        let mut waiting: BTreeMap<&str, &[String]> =
            self.hosts.iter().map(|host| (&*host.name, host.after.as_deref().unwrap_or_default())).collect();
        for (name, others) in &waiting {
            if let Some(unknown) = others.iter().find(|other| !waiting.contains_key(other.as_str())) {
                return Err(format!("{name} is to start after {unknown:?}, but no host has that name"));
            }
        }
        while let Some((&free, _)) =
            waiting.iter().find(|(_, others)| others.iter().all(|it| !waiting.contains_key(&**it)))
        {
            waiting.remove(free);
        }
        match Vec::from_iter(waiting.into_keys()).join(", ") {
            stuck if stuck.is_empty() => Ok(()),
            stuck => Err(format!(
                "{stuck} can never start, because `after` has a cycle; clients follow all servers by default"
            )),
        }
    }
}

impl Declared {
    pub fn user(&self) -> Result<&str, String> {
        let user = self.user.as_deref().unwrap_or(accounts::USER);
        let is_plain = user.starts_with(|it: char| it.is_ascii_alphabetic() || it == '_')
            && user.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        let advice = "write \"root\", or a name of up to 32 letters, digits and '-' for the ordinary user";
        if is_plain && user.len() <= 32 {
            Ok(user)
        } else {
            Err(format!("the user {user:?} of {} is no name; {advice}", self.name))
        }
    }

    pub fn disk_bytes(&self) -> Result<u64, String> {
        let Some(text) = &self.disk_size else { return Ok(DISK_BYTES) };
        let bytes =
            text.parse().ok().map(|size: bytesize::ByteSize| size.as_u64()).filter(|it| DISK_SIZES.contains(it));
        bytes.ok_or_else(|| format!("the disk_size {text:?} of {} must be from \"1MiB\" to \"1TiB\"", self.name))
    }

    /// Whether a plan must wait for it.
    pub fn has_readiness(&self) -> bool {
        self.setup.is_some() || self.ready.is_some() || self.after.is_some()
    }

    pub fn commands(&self) -> impl Iterator<Item = &Vec<String>> {
        let probe = if let Some(Ready::Command(probe)) = &self.ready { Some(probe) } else { None };
        [&self.command].into_iter().chain(&self.setup).chain(probe)
    }

    /// Whether a relative path leads to one of its `files`.
    pub fn has_file(&self, path: &str) -> bool {
        self.files.contains_key(path) || self.copies.contains(path)
    }

    fn check(&self, earlier: &[Self]) -> Result<(), String> {
        let Self { name, files, .. } = self;
        let is_plain = name.starts_with(|it: char| it.is_ascii_alphabetic())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte));
        let is_taken = name == "localhost" || earlier.iter().any(|it| it.name.eq_ignore_ascii_case(name));
        if !is_plain || is_taken || name.len() > 63 {
            Err(format!("{name:?} is not a free host name; use up to 63 letters, digits and '-', as in \"db-1\""))
        } else if self.command.is_empty() {
            Err(format!("the command of {name} is empty"))
        } else if self.commands().any(Vec::is_empty) {
            Err(format!("`setup` or `ready` of {name} is an empty command; leave it out"))
        } else if let Some(path) = files.keys().find(|it| it.split('/').any(|part| ["", ".."].contains(&part))) {
            Err(format!("the file {path:?} of {name} needs a path within its folder, such as \"conf/db.conf\""))
        } else {
            Ok(())
        }
    }
}
