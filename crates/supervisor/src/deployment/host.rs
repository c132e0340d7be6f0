//! Turns a declared host into that of one run, with its placeholders filled.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::Parameters;
use rumormill_core::behaviour::{Behaviour, Behaviours};
use rumormill_kernel::linux::{HOME, MachineSpec, Privileges, Safeguard, Tenant};
use rumormill_kernel::net::Addresses;

use super::container::Container;
use super::copies::Copies;
use super::declared::{Declared, File, Ready};
use super::placeholders::Placeholders;
use super::policy::Policy;
use super::probing::Probing;
use super::root::Root;
use super::{Deployment, accounts, etc};
use crate::lock;
use crate::machine::sdk;

/// The variables of every program. With several processors, Go's runtime can spin, and count its laps, until another
/// thread acts. Java's performance counters would wake a thread twenty times a second.
/// The leak checker of AddressSanitizer needs ptrace for itself.
const FIXED: [(&str, &str); 4] = [
    ("ASAN_OPTIONS", "detect_leaks=0"),
    ("GOMAXPROCS", "1"),
    ("PYTHONDONTWRITEBYTECODE", "1"),
    ("JAVA_TOOL_OPTIONS", "-XX:-UsePerfData"),
];

const WITHOUT_IMAGE: [(&str, &str); 3] = [("HOME", HOME), ("LANG", "C.UTF-8"), ("TZ", "UTC")];

/// The variables of hosted code are padded to this size. Their lengths would move its stack, whose address seeds some hashers.
const ENVIRONMENT_BYTES: usize = 8 << 10;

/// What a variable takes besides its name and value: a pointer, `=` and a zero.
const VARIABLE_BYTES: usize = 10;

/// Where a client finds the Python modules `rumormill.client` and `rumormill.checks`.
const PYTHON_FOLDER: &str = "/tmp/.python";
const PYTHON_CLIENT: &str = include_str!("../../python/client.py");
const PYTHON_CHECKS: &str = include_str!("../../python/checks.py");

/// Paths with their contents.
type Files = Vec<(String, String)>;

/// A host of a run.
#[derive(Clone, Hash)]
pub(crate) struct HostSpec {
    /// Its number from 1, and how many there are.
    pub number: u32,
    pub hosts: u32,
    pub name: String,
    pub hostname: String,
    pub addresses: Addresses,
    /// What its name server knows.
    pub names: Arc<[(IpAddr, String)]>,
    pub privileges: Privileges,
    pub root: Arc<Root>,
    pub container: Option<Arc<Container>>,
    /// These two of a container, for a run without [`Behaviour::DockerRuntime`].
    pub former: Option<(Arc<Root>, Arc<Container>)>,
    pub command: Vec<String>,
    pub setup: Option<Vec<String>>,
    pub ready: Option<Ready>,
    pub probing: Option<Probing>,
    pub post_start: Vec<Vec<String>>,
    /// The hosts that must be ready before its first start.
    pub after: Vec<u32>,
    /// Those that must only have started.
    pub after_start: Vec<u32>,
    pub placeholders: Placeholders,
    pub environment: Vec<String>,
    /// The paths and the contents of the files with which it starts.
    pub files: Vec<(String, String)>,
    /// Further ones, for [`Behaviour::SystemFiles`].
    pub system_files: Vec<(String, String)>,
    pub copies: Copies,
    pub disk_bytes: u64,
    pub has_disk_errors: bool,
    /// What its kernel ignores.
    pub mutant: Option<Safeguard>,
    pub is_root: bool,
    pub is_client: bool,
    pub has_jitter: bool,
    /// Whether a search records the [code](crate::code_coverage) that it reaches.
    pub is_covered: bool,
    /// Whether its random choices depend on their times, and not on their order.
    pub draws_by_time: bool,
    pub policy: Policy,
    /// The time between its stop signal and `SIGKILL`.
    pub stop_timeout: Duration,
    /// Where the user can allow a program more CPU time between two system calls.
    pub timeout_setting: &'static str,
}

impl HostSpec {
    /// Returns the host as it is in a run with these behaviours.
    pub fn under(&self, behaviours: Behaviours) -> Self {
        match self.former.clone().filter(|_| !behaviours.has(Behaviour::DockerRuntime)) {
            Some((root, container)) => Self { root, container: Some(container), ..self.clone() },
            None => self.clone(),
        }
    }

    /// Sets its command, which follows the entry point of an image.
    pub fn set_command(&mut self, words: Vec<String>) {
        self.command = if let Some(container) = &self.container { container.command(words) } else { words };
    }

    pub fn add_sdk_variables(&mut self) {
        for (name, value) in sdk::VARIABLES {
            self.environment.retain(|variable| variable.split('=').next() != Some(name));
            self.environment.push(format!("{name}={value}"));
        }
    }

    pub fn machine(&self, behaviours: Behaviours) -> MachineSpec {
        let mut files = self.files.clone();
        if behaviours.has(Behaviour::SystemFiles) {
            files.extend(self.system_files.iter().cloned());
        }
        MachineSpec {
            number: self.number,
            hosts: self.hosts,
            name: self.hostname.clone(),
            disk_bytes: self.disk_bytes,
            has_disk_errors: self.has_disk_errors,
            tenant: Tenant {
                files,
                copies: Arc::clone(&self.copies.files),
                is_root: self.is_root,
                has_jitter: self.has_jitter,
                container: self.container.as_ref().map(|container| Arc::new(container.process.clone())),
                addresses: self.addresses.clone(),
            },
        }
    }
}

impl Declared {
    /// Whether it has no placeholders. With them, a host depends on all parameters, and runs that differ in one cannot
    /// share its start.
    const fn is_literal(&self) -> bool {
        self.from_compose || self.requests.is_some()
    }

    fn full_name(&self) -> Option<String> {
        Some(format!("{}.{}", self.hostname(), self.domainname.as_ref()?))
    }

    fn python_checks(&self) -> Option<(String, String)> {
        if self.client { Some((format!("{PYTHON_FOLDER}/rumormill/checks.py"), PYTHON_CHECKS.into())) } else { None }
    }

    /// Returns the root of its container, with these files and those that every container has.
    fn root_with(&self, container: &Container, mut files: Files) -> Result<Arc<Root>, String> {
        files.extend(self.python_checks());
        files.push(("/etc/host.conf".into(), etc::ALL_ADDRESSES.into()));
        container.root_with(&files).map(Arc::new).map_err(|why| format!("the files of {}: {why}", self.name))
    }

    /// Returns the lines that Docker writes to `/etc/hosts`. Only its name server knows the other containers.
    fn own_names(&self, address: Option<IpAddr>) -> Vec<(IpAddr, String)> {
        let extra = self.extra_hosts.iter().map(|(name, address)| (*address, name.clone()));
        let names = Vec::from_iter(self.full_name().into_iter().chain([self.hostname().into()]));
        extra.chain(address.map(|address| (address, names.join(" ")))).collect()
    }
}

impl Deployment {
    pub(crate) fn host(&self, names: &[String], index: usize, parameters: &Parameters) -> Result<HostSpec, String> {
        if let Some(host) = lock(&self.literal_hosts).get(&index) {
            return Ok(host.clone());
        }
        let host = self.build_host(names, index, parameters)?;
        if self.declared(host.number).is_literal() {
            lock(&self.literal_hosts).insert(index, host.clone());
        }
        Ok(host)
    }

    fn build_host(&self, names: &[String], index: usize, parameters: &Parameters) -> Result<HostSpec, String> {
        let mut host = self.machine(names, index, parameters)?;
        let Declared { command, setup, ready, post_start, .. } = self.declared(host.number);
        host.set_command(self.command(&host, command)?);
        host.post_start = post_start.iter().map(|hook| self.command(&host, hook)).collect::<Result<_, _>>()?;
        host.setup = setup.as_ref().map(|setup| self.command(&host, setup)).transpose()?;
        host.ready = match ready {
            Some(Ready::Command(probe)) => Some(Ready::Command(self.command(&host, probe)?)),
            Some(Ready::Line(text)) => Some(Ready::Line(host.placeholders.fill(text)?)),
            other => other.clone(),
        };
        Ok(host)
    }

    /// Returns a host without its commands.
    fn machine(&self, names: &[String], index: usize, parameters: &Parameters) -> Result<HostSpec, String> {
        let declared = self.declared(index as u32 + 1);
        let name = &names[index];
        let addresses = self.shared_addresses();
        let placeholders = if self.are_nodes() || self.code.is_some() || declared.is_literal() {
            Placeholders::default()
        } else {
            Placeholders::new(names, &addresses, index, &self.installation.folder, parameters)
        };
        let hostname = declared.hostname.as_ref().unwrap_or(name);
        let known = self.names_known_to(index as u32 + 1, names, &addresses);
        let files = self.files(declared, etc::names(&known, hostname), &placeholders)?;
        let mut former = None;
        let (root, files, system_files) = match &declared.container {
            Some(container) => {
                let older = container.former.as_ref().unwrap_or(container);
                former = Some((declared.root_with(older, files)?, Arc::clone(older)));
                let address = (!container.isolation.is_offline).then(|| addresses.of(index as u32 + 1, false));
                let listed = if declared.from_compose { &declared.own_names(address) } else { &known };
                let files = self.files(declared, etc::of_docker(container, listed, hostname), &placeholders)?;
                (declared.root_with(container, files)?, Vec::new(), Vec::new())
            }
            None => {
                let in_home = |(path, text)| (Path::new(HOME).join(path).display().to_string(), text);
                let files = [(format!("{HOME}/"), String::new())].into_iter().chain(files.into_iter().map(in_home));
                let system_files = etc::identity(name, declared.user()?).into_iter().chain(declared.python_checks());
                (Arc::clone(&self.installation.root), files.collect(), system_files.collect())
            }
        };
        let numbers = |wanted: Vec<&String>| {
            Vec::from_iter((1..).zip(names).filter(|(_, name)| wanted.contains(name)).map(|(number, _)| number))
        };
        Ok(HostSpec {
            number: index as u32 + 1,
            hosts: names.len() as u32,
            name: name.clone(),
            hostname: hostname.clone(),
            addresses,
            names: if self.is_offline(index as u32 + 1) { Arc::default() } else { etc::records(&known) },
            privileges: declared.privileges()?,
            root,
            container: declared.container.clone(),
            former,
            command: Vec::new(),
            setup: None,
            ready: None,
            probing: declared.probing,
            post_start: Vec::new(),
            after: numbers(declared.after.iter().flatten().chain(&declared.after_exit).collect()),
            after_start: numbers(declared.after_start.iter().collect()),
            environment: self.environment(declared, &placeholders)?,
            placeholders,
            files,
            copies: declared.copies.clone(),
            system_files,
            disk_bytes: declared.disk_bytes()?,
            has_disk_errors: self.has_disk_errors,
            mutant: self.mutant.clone().filter(|_| declared.is_under_test()),
            is_root: declared.container.is_some() || declared.user()? == accounts::ROOT,
            is_client: declared.client,
            has_jitter: self.code.is_some(),
            is_covered: self.code_coverage.is_on() && declared.is_under_test(),
            draws_by_time: self.hazards.is_some(),
            policy: declared.policy(self.workload.is_none() && !self.are_nodes()),
            stop_timeout: declared.stop_timeout()?,
            timeout_setting: match self.own_tests.compose_options {
                Some(_) => "`timeout` under x-rumormill, at the top of the Compose file",
                None => "`timeout` in the experiment",
            },
        })
    }

    /// Gives a service its spare address, also in its `/etc/hosts`.
    pub(crate) fn move_to_spare(&self, host: &mut HostSpec) -> Result<(), String> {
        let Some(container) = &host.container else { return Ok(()) };
        let declared = self.declared(host.number);
        host.addresses = host.addresses.clone().of_moved(host.number);
        let listed = declared.own_names(Some(host.addresses.of(host.number, false)));
        let files = self.files(declared, etc::of_docker(container, &listed, &host.hostname), &host.placeholders)?;
        host.root = declared.root_with(container, files)?;
        Ok(())
    }

    /// Returns the addresses of the hosts, of which some may share theirs.
    #[must_use]
    pub fn shared_addresses(&self) -> Addresses {
        if self.declared.iter().all(|host| host.network_owner.is_none()) {
            return self.addresses.clone();
        }
        let owners = (1..).zip(&self.declared).map(|(number, host)| host.network_owner.unwrap_or(number));
        self.addresses.clone().shared(owners.collect())
    }

    fn is_offline(&self, number: u32) -> bool {
        self.declared(number).container.as_ref().is_some_and(|container| container.isolation.is_offline)
    }

    /// Returns all names that a host can resolve, as lines of `/etc/hosts`.
    fn names_known_to(&self, own: u32, names: &[String], addresses: &Addresses) -> Vec<(IpAddr, String)> {
        let line = |(number, name): (u32, &String)| {
            let other @ Declared { hostname, aliases, .. } = self.declared(number);
            let all = hostname.iter().filter(|hostname| *hostname != name).chain([name]).chain(aliases);
            (addresses.of(number, false), Vec::from_iter(other.full_name().into_iter().chain(all.cloned())).join(" "))
        };
        let online =
            (1..).zip(names).filter(|(number, _)| !self.is_offline(*number) && self.are_connected(own, *number));
        self.declared(own).own_names(None).into_iter().chain(online.map(line)).collect()
    }

    /// Adds the Python client and the declared texts, whose paths are relative.
    fn files(&self, host: &Declared, mut files: Files, placeholders: &Placeholders) -> Result<Files, String> {
        if host.client {
            let modules = [("__init__", ""), ("client", PYTHON_CLIENT)];
            files.extend(modules.map(|(name, code)| (format!("{PYTHON_FOLDER}/rumormill/{name}.py"), code.into())));
        }
        for (path, file) in &host.files {
            if let File::Text(text) = file {
                files.push((path.clone(), placeholders.fill(text)?));
            }
        }
        Ok(files)
    }

    fn environment(&self, host: &Declared, placeholders: &Placeholders) -> Result<Vec<String>, String> {
        let inherited = host.container.as_ref().map_or(&self.installation.variables.0, |it| &it.environment);
        let fixed = FIXED.into_iter().chain(WITHOUT_IMAGE.into_iter().filter(|_| host.container.is_none()));
        let python_path =
            host.client.then(|| PYTHON_FOLDER.into()).into_iter().chain(inherited.get("PYTHONPATH").cloned());
        let mut environment: BTreeMap<&str, String> = fixed.map(|(name, value)| (name, value.into())).collect();
        environment.extend(inherited.iter().map(|(name, value)| (&**name, value.clone())));
        environment
            .extend(python_path.reduce(|all, folder| format!("{all}:{folder}")).map(|path| ("PYTHONPATH", path)));
        for (name, value) in &host.environment {
            environment.insert(name, placeholders.fill(value)?);
        }
        environment.retain(|name, _| !host.unset.iter().any(|unset| unset == name));
        if self.code.is_some() {
            let used = environment.iter().map(|(name, value)| name.len() + value.len() + VARIABLE_BYTES).sum::<usize>();
            environment.insert("RUMORMILL_PADDING", ".".repeat(used.next_multiple_of(ENVIRONMENT_BYTES) - used));
        }
        Ok(environment.iter().map(|(name, value)| format!("{name}={value}")).collect())
    }
}
