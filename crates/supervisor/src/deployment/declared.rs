//! The arguments of `servers(..)` and `host(..)`, as an experiment gives them.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::num::NonZero;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::plan::{HOSTS_MAX, STOP_TIMEOUT};
use rumormill_kernel::linux::{DISK_BYTES, Privileges};
use serde::Deserialize;

use super::accounts;
use super::container::{Container, DeclaredMount, networks};
use super::copies::Copies;
use super::policy::{Policy, Restart};
use super::probing::{HealthCheck, Probing};
use super::trial::Trial;
use super::workload::OF_REQUESTS;

/// A longer `stop_grace_period` is cut to this.
const STOP_TIMEOUT_MAX: Duration = Duration::from_secs(24 * 3600);

/// The sizes that a disk can have. The simulator keeps what is on it in memory.
const DISK_SIZES: std::ops::RangeInclusive<u64> = 1 << 20..=1 << 40;

/// The arguments of `servers(..)`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Servers {
    pub hosts: Vec<Declared>,
    pub workload: Option<String>,
    pub power_cuts: Option<bool>,
    #[serde(default)]
    pub disk_errors: bool,
    #[serde(default)]
    pub write_errors: bool,
    #[serde(default)]
    pub damaged_files: bool,
    pub mutant: Option<String>,
    #[serde(default)]
    pub visible: Vec<String>,
    pub setup_complete: Option<bool>,
    #[serde(default)]
    pub skip_assertions: Vec<String>,
    pub must_reach: Option<Vec<String>>,
    pub health_checks: Option<bool>,
    pub trial: Option<Trial>,
    /// Set in the experiment of a Compose file: the names of the options that the file chooses.
    pub compose_options: Option<Vec<String>>,
}

/// The arguments of `host(..)`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Declared {
    pub name: String,
    pub command: Vec<String>,
    pub setup: Option<Vec<String>>,
    pub ready: Option<Ready>,
    pub after: Option<Vec<String>>,
    pub after_start: Vec<String>,
    pub after_exit: Vec<String>,
    /// Those of `after` and `after_exit` without which it starts too, once they have turned unhealthy or failed.
    pub optional: Vec<String>,
    pub post_start: Vec<Vec<String>>,
    pub files: BTreeMap<String, File>,
    pub environment: BTreeMap<String, String>,
    /// The variables of its image that it does not get.
    pub unset: Vec<String>,
    pub client: bool,
    /// The arguments of `http_client(..)`, which say what our own client is to send.
    pub requests: Option<serde_json::Value>,
    pub test: Test,
    pub har: Option<DeclaredHar>,
    /// Whether its health check asks for a role, and so counts only at its first start.
    pub role_check: bool,
    pub restart: Restart,
    pub may_die: bool,
    pub may_abort: bool,
    /// If false, a crash loses none of its files.
    pub power_cuts: Option<bool>,
    /// If false, neither the table nor a nemesis that names no hosts kills it.
    pub crashes: Option<bool>,
    /// Whether it has the same address after it is recreated.
    pub keeps_address: bool,
    pub user: Option<String>,
    pub capabilities: Vec<String>,
    pub dropped_capabilities: Vec<String>,
    pub disk_size: Option<String>,
    pub hostname: Option<String>,
    pub aliases: Vec<String>,
    pub address: Option<Ipv4Addr>,
    pub extra_hosts: BTreeMap<String, IpAddr>,
    pub image: Option<String>,
    pub image_folder: Option<String>,
    pub entrypoint: Option<Vec<String>>,
    pub working_dir: Option<String>,
    pub groups: Vec<String>,
    pub stop_signal: Option<String>,
    /// In seconds.
    pub stop_grace_period: Option<f64>,
    pub mounts: Vec<DeclaredMount>,
    pub volumes_from: Vec<VolumesFrom>,
    pub read_only: bool,
    pub init: bool,
    pub restarts_max: Option<u32>,
    pub domainname: Option<String>,
    /// The host whose network it shares, or `host` or `none`.
    pub network_of: Option<String>,
    /// It reaches only the hosts that have one of these networks. A host without any reaches all.
    pub networks: Vec<String>,
    /// Whether its image is built, and not pulled.
    pub is_built: bool,
    /// Further names that its image may have.
    pub other_images: Vec<String>,
    /// Whether it is a service of a Compose file, whose texts have no placeholders.
    pub from_compose: bool,
    /// Whether that service declares ports.
    pub is_server: bool,
    /// The warnings about that file.
    pub notes: Vec<String>,
    #[serde(skip)]
    pub container: Option<Arc<Container>>,
    /// The number of the host whose addresses it has, if it has `network_of`.
    #[serde(skip)]
    pub network_owner: Option<u32>,
    #[serde(skip)]
    pub probing: Option<Probing>,
    /// Whether a service of a Compose file waits until it is healthy.
    #[serde(skip)]
    pub is_awaited_healthy: bool,
    /// Whether some services wait for its health or its exit, but none requires that.
    #[serde(skip)]
    pub is_optional: bool,
    /// The real files that `files` names.
    #[serde(skip)]
    pub copies: Copies,
}

/// A HAR file, whose requests a host sends in scenarios.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeclaredHar {
    /// Its path, from the experiment's folder.
    pub file: String,
    /// The host and the port to which each published port leads.
    pub ports: BTreeMap<String, (String, u16)>,
}

/// Another host, all of whose volumes and bind mounts a host has too.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct VolumesFrom {
    pub host: String,
    #[serde(default)]
    pub read_only: bool,
}

/// What shows that a host is ready.
#[derive(Clone, Hash, Deserialize)]
#[serde(untagged, expecting = "ready must be a port, a text in a line of the output, or a command as a list")]
pub(crate) enum Ready {
    Port(NonZero<u16>),
    Line(String),
    Command(Vec<String>),
    /// Only as declared. It then becomes a command, with a [`Probing`].
    Check(HealthCheck),
    /// Only as declared: whether the image's health check counts.
    OfImage(bool),
    /// Its command has exited with the code 0.
    #[serde(skip)]
    Exit,
}

/// The team's tests that a host runs.
#[derive(Deserialize)]
#[serde(untagged, expecting = "test must be True, or a command as a list")]
pub(crate) enum Test {
    /// Whether its own command is such tests.
    Own(bool),
    Command(Vec<String>),
}

impl Default for Test {
    fn default() -> Self {
        Self::Own(false)
    }
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "each value of files must be a text or copy_of(PATH)")]
pub(crate) enum File {
    Text(String),
    Copy { copy_of: String },
}

impl Servers {
    pub fn read(arguments: &serde_json::Value) -> Result<Self, String> {
        for host in arguments["hosts"].as_array().into_iter().flatten() {
            Declared::deserialize(host).map_err(|error| format!("servers: the host {}: {error}", host["name"]))?;
        }
        let mut servers = Self::deserialize(arguments).map_err(|error| format!("servers: {error}"))?;
        servers.add_http_client()?;
        let hosts = &servers.hosts;
        let count = hosts.iter().filter(|host| host.requests.is_none()).count();
        if !(1..=HOSTS_MAX).contains(&count) {
            return Err(format!("servers needs 1 to {HOSTS_MAX} hosts, not {count}"));
        }
        hosts.iter().enumerate().try_for_each(|(index, host)| host.check(&hosts[..index]))?;
        if servers.workload.is_some() != hosts.iter().any(|host| host.client) {
            return Err(
                "a workload, such as \"register\", and a host with client = True need each other; add both".into()
            );
        }
        networks::join(&mut servers.hosts)?;
        servers.mark_awaited();
        servers.order_starts()?;
        Ok(servers)
    }

    /// Gives a test with `http_client(..)` its workload.
    fn add_http_client(&mut self) -> Result<(), String> {
        if self.hosts.iter().all(|host| host.requests.is_none()) {
            return Ok(());
        }
        let clients = self.hosts.iter().filter(|host| host.client).count();
        if clients > 1 || self.workload.is_some() {
            return Err("http_client(..) brings its own workload; remove `workload`, and the other clients".into());
        }
        self.workload = Some(OF_REQUESTS.into());
        Ok(())
    }

    /// Tells each host how the services of a Compose file wait for it.
    fn mark_awaited(&mut self) {
        let [mut healthy, mut optional, mut required] = [const { Vec::new() }; 3];
        for host in self.hosts.iter().filter(|host| host.from_compose) {
            healthy.extend(host.after.iter().flatten().cloned());
            for name in host.after.iter().flatten().chain(&host.after_exit) {
                if host.optional.contains(name) { optional.push(name.clone()) } else { required.push(name.clone()) }
            }
        }
        for host in &mut self.hosts {
            host.is_awaited_healthy = healthy.contains(&host.name);
            host.is_optional = optional.contains(&host.name) && !required.contains(&host.name);
        }
    }

    /// Decides what shows that each host is ready, once its image is known.
    pub fn settle_readiness(&mut self) -> Result<(), String> {
        let awaited: Vec<String> = self.hosts.iter().flat_map(|host| host.after.clone()).flatten().collect();
        let tasks: Vec<String> = self.hosts.iter().flat_map(|host| host.after_exit.clone()).collect();
        for host in &mut self.hosts {
            host.ready = match host.ready.take() {
                _ if host.only_runs_tests() => None,
                _ if tasks.contains(&host.name) => Some(Ready::Exit),
                None | Some(Ready::OfImage(true)) => {
                    host.health_check(HealthCheck::default(), !awaited.contains(&host.name))
                }
                Some(Ready::Check(check)) => host.health_check(check, false),
                Some(Ready::OfImage(false)) => None,
                other => other,
            };
        }
        match self.hosts.iter().find(|host| host.ready.is_none() && host.is_awaited_healthy) {
            Some(Declared { name, .. }) => {
                Err(format!("a service waits for {name} to be healthy; give {name} a healthcheck"))
            }
            None => Ok(()),
        }
    }

    /// Lets the clients start after the servers, if any host has something to wait for.
    fn order_starts(&mut self) -> Result<(), String> {
        if !self.hosts.iter().any(Declared::has_readiness) && self.setup_complete != Some(true) {
            return Ok(());
        }
        let servers: Vec<String> =
            self.hosts.iter().filter(|host| host.is_under_test()).map(|host| host.name.clone()).collect();
        for client in self.hosts.iter_mut().filter(|host| host.client) {
            client.after.get_or_insert_with(|| servers.clone());
        }
        let mut waiting: BTreeMap<&str, Vec<&String>> =
            self.hosts.iter().map(|host| (&*host.name, host.predecessors().collect())).collect();
        for (name, others) in &waiting {
            if let Some(unknown) = others.iter().find(|other| !waiting.contains_key(other.as_str())) {
                return Err(format!("{name} is to start after {unknown:?}, but no host has that name"));
            }
        }
        while let Some((&free, _)) =
            waiting.iter().find(|(_, others)| others.iter().all(|other| !waiting.contains_key(other.as_str())))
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
    /// Whether a nemesis hits it by default, and clients wait for it.
    pub fn is_under_test(&self) -> bool {
        !self.client && !self.only_runs_tests()
    }

    pub fn has_tests(&self) -> bool {
        !matches!(self.test, Test::Own(false))
    }

    pub fn only_runs_tests(&self) -> bool {
        matches!(self.test, Test::Own(true))
    }

    /// Whether it has a command that starts with the host.
    pub fn starts_command(&self) -> bool {
        !self.only_runs_tests() && self.requests.is_none()
    }

    /// Returns which ends of its processes fail the run. That is judged before any role is asked.
    pub fn policy(&self, is_own_judge: bool) -> Policy {
        Policy {
            restart: self.restart,
            // For Docker, zero means no limit.
            restarts_max: self.restarts_max.filter(|most| *most > 0).unwrap_or(u32::MAX),
            may_die: self.may_die,
            may_abort: self.may_abort,
            is_own_judge,
            defers_errors: false,
        }
    }

    fn health_check(&mut self, check: HealthCheck, may_exit: bool) -> Option<Ready> {
        let image = self.container.as_ref().map(|container| &*container.image);
        let (command, probing) = check.complete(image, may_exit)?;
        self.probing = Some(probing);
        Some(Ready::Command(command))
    }

    /// Returns the names of the hosts for which it waits in some way.
    pub fn predecessors(&self) -> impl Iterator<Item = &String> {
        self.after.iter().flatten().chain(&self.after_start).chain(&self.after_exit)
    }

    pub fn hostname(&self) -> &str {
        self.hostname.as_ref().unwrap_or(&self.name)
    }

    pub fn user(&self) -> Result<&str, String> {
        let user = self.user.as_deref().unwrap_or(accounts::USER);
        let is_plain = user.starts_with(|letter: char| letter.is_ascii_alphabetic() || letter == '_')
            && user.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        let advice = "write \"root\", or a name of up to 32 letters, digits and '-' for the ordinary user";
        if is_plain && user.len() <= 32 {
            Ok(user)
        } else {
            Err(format!("the user {user:?} of {} is no name; {advice}", self.name))
        }
    }

    /// Docker gives added capabilities only to a container's root.
    pub fn privileges(&self) -> Result<Privileges, String> {
        Privileges::new(&self.capabilities, &self.dropped_capabilities, self.image.is_none()).map_err(|name| {
            format!(
                "{} names the capability {name:?}; write one of capabilities(7), such as NET_ADMIN, or ALL",
                self.name
            )
        })
    }

    /// Returns the time between its stop signal and `SIGKILL`.
    pub fn stop_timeout(&self) -> Result<Duration, String> {
        let Some(seconds) = self.stop_grace_period else { return Ok(STOP_TIMEOUT) };
        Duration::try_from_secs_f64(seconds.min(STOP_TIMEOUT_MAX.as_secs_f64()))
            .map_err(|_| format!("the stop_grace_period of {} is negative; write 0 or more seconds", self.name))
    }

    pub fn disk_bytes(&self) -> Result<u64, String> {
        let Some(text) = &self.disk_size else { return Ok(DISK_BYTES) };
        let bytes =
            text.parse().ok().map(|size: bytesize::ByteSize| size.as_u64()).filter(|bytes| DISK_SIZES.contains(bytes));
        bytes.ok_or_else(|| format!("the disk_size {text:?} of {} must be from \"1MiB\" to \"1TiB\"", self.name))
    }

    /// Whether a plan must wait for it.
    pub fn has_readiness(&self) -> bool {
        let waits = self.after.is_some() || self.predecessors().next().is_some();
        self.image.is_some() || self.setup.is_some() || self.ready.is_some() || !self.post_start.is_empty() || waits
    }

    pub fn commands(&self) -> impl Iterator<Item = &Vec<String>> {
        let probe = if let Some(Ready::Command(probe)) = &self.ready { Some(probe) } else { None };
        [&self.command].into_iter().chain(&self.setup).chain(probe).chain(&self.post_start)
    }

    /// Whether a relative path leads to one of its `files`.
    pub fn has_file(&self, path: &str) -> bool {
        self.files.contains_key(path) || self.copies.contains(path)
    }

    fn check(&self, earlier: &[Self]) -> Result<(), String> {
        let Self { name, files, .. } = self;
        let is_word = |name: &str| {
            !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
        };
        let is_plain = self.from_compose && is_word(name)
            || is_word(name) && name.starts_with(|letter: char| letter.is_ascii_alphabetic()) && !name.contains('_');
        let mut other_names =
            self.hostname.iter().chain(&self.domainname).chain(&self.aliases).chain(self.extra_hosts.keys());
        let needs_image = self.entrypoint.is_some()
            || self.working_dir.is_some()
            || self.stop_signal.is_some()
            || !self.groups.is_empty()
            || !self.mounts.is_empty();
        let needs_container = self.init
            || self.read_only
            || self.network_of.is_some()
            || self.domainname.is_some()
            || !self.volumes_from.is_empty();
        let is_unusable = |address: &Ipv4Addr| {
            address.is_loopback()
                || address.is_unspecified()
                || address.is_multicast()
                || address.is_broadcast()
                || earlier.iter().any(|host| host.address == Some(*address))
        };
        let is_taken = name == "localhost" || earlier.iter().any(|other| other.name.eq_ignore_ascii_case(name));
        if !is_plain || is_taken || name.len() > 63 {
            Err(format!("{name:?} is not a free host name; use up to 63 letters, digits and '-', as in \"db-1\""))
        } else if let Some(other) = other_names.find(|other| !is_word(other)) {
            Err(format!("{other:?} of {name} is no host name; use letters, digits, '.' and '-'"))
        } else if let Some(address) = self.address.filter(is_unusable) {
            Err(format!("{name} cannot have the address {address}; choose a free one, such as 172.20.0.5"))
        } else if needs_image && self.image.is_none() {
            Err(format!("{name} needs an image for entrypoint, working_dir, groups, stop_signal or mounts"))
        } else if needs_container && self.image.is_none() {
            Err(format!("{name} needs an image for init, read_only, network_of, domainname or volumes_from"))
        } else if self.has_tests() && !self.from_compose {
            Err(format!("{name} is no service of a Compose file, so it cannot have `test`; use run_command(..)"))
        } else if self.command.is_empty() && self.image.is_none() && self.requests.is_none() {
            Err(format!("the command of {name} is empty"))
        } else if self.commands().skip(1).any(Vec::is_empty) {
            Err(format!("`setup` or `ready` of {name} is an empty command; leave it out"))
        } else if let Some(path) = files.keys().find(|path| path.split('/').any(|part| ["", ".."].contains(&part))) {
            Err(format!("the file {path:?} of {name} needs a path within its folder, such as \"conf/db.conf\""))
        } else {
            Ok(())
        }
    }
}
