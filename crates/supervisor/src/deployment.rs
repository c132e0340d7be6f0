//! The commands, files and environments of an experiment's hosts.

pub(crate) mod accounts;
pub(crate) mod container;
pub(crate) mod copies;
mod data_folders;
pub(crate) mod declared;
pub(crate) mod environment;
pub(crate) mod etc;
mod host;
pub(crate) mod installation;
mod mutants;
pub(crate) mod nodes;
mod own_tests;
pub(crate) mod placeholders;
pub(crate) mod places;
pub(crate) mod policy;
pub(crate) mod probing;
mod replicas;
pub(crate) mod root;
mod services;
pub(crate) mod test_templates;
pub(crate) mod trial;
pub(crate) mod waits;
pub(crate) mod workload;

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_core::coverage::hash;
use rumormill_core::plan::{Hazards, INTACT_FILES, Tactic, Tactics, is_scenario};
use rumormill_core::secrets::Masks;
use rumormill_core::{ParameterError, Parameters};
use rumormill_kernel::linux::{Safeguard, SafeguardsUsed};
use rumormill_kernel::net::Addresses;
use rumormill_sim::subject::HostTraits;

use crate::code_coverage::CodeCoverage;
use crate::reuse::memo::Memo;
use crate::runner::Runners;
use crate::{Code, Config, Environment, HttpSettings, NewHttpClient, OpenImage, Role, SNAPSHOT_BYTES, lock};
use copies::Copies;
use declared::{Declared, DeclaredHar, Servers};
use installation::Installation;
use nodes::NodeTest;
use own_tests::OwnTests;
use workload::Workload;

pub(crate) use host::HostSpec;

/// The variable that names the [tactics](rumormill_core::plan::Tactic) to leave out.
const WITHOUT: &str = "RUMORMILL_SEARCH_WITHOUT";

/// The programs of an experiment.
pub struct Deployment {
    declared: Vec<Declared>,
    folder: PathBuf,
    installation: Installation,
    /// The real paths that its hosts see, even in a [data folder](data_folders).
    visible: Vec<PathBuf>,
    addresses: Addresses,
    /// The hosts without placeholders, by their index. Each knows all names, so building them for each run would
    /// cost the square of their number.
    literal_hosts: Mutex<BTreeMap<usize, HostSpec>>,
    masks: Masks,
    pub(crate) own_tests: OwnTests,
    pub(crate) workload: Option<Workload>,
    new_http_client: Option<NewHttpClient>,
    pub(crate) nodes: Option<Box<dyn NodeTest>>,
    pub(crate) code: Option<Arc<Code>>,
    pub(crate) has_power_cuts: bool,
    /// Set for servers, at whose sites a nemesis aims.
    pub(crate) hazards: Option<Hazards>,
    /// The warning that [`WITHOUT`] leaves out some tactics, if it does.
    tactics_warning: Option<String>,
    /// Whether each read, write and sync of a server is a fault point.
    has_disk_errors: bool,
    /// What the kernels of the servers ignore.
    mutant: Option<Safeguard>,
    /// Those that have mattered in any run so far.
    pub(crate) safeguards: Mutex<SafeguardsUsed>,
    /// The CPU time after which a thread that makes no system call is in an endless loop.
    pub(crate) timeout: Duration,
    pub(crate) memo: Arc<Memo>,
    pub(crate) code_coverage: Arc<CodeCoverage>,
    pub(crate) runners: Runners,
    /// Whether its supervisor leaves the cores to others.
    pub(crate) is_mostly_idle: bool,
    /// Whether its runs call a user's code in this process, such as a property.
    pub(crate) has_user_code: bool,
}

impl Deployment {
    pub(crate) fn new(declared: Vec<Declared>, folder: &Path, timeout: Duration) -> Self {
        let chosen = Vec::from_iter(declared.iter().map(|host| host.address));
        let has_services = declared.iter().any(|host| host.from_compose);
        Self {
            addresses: if has_services { Addresses::with_spares(&chosen) } else { Addresses::new(&chosen) },
            literal_hosts: Mutex::default(),
            new_http_client: None,
            masks: Masks::NONE,
            own_tests: OwnTests::default(),
            declared,
            folder: folder.into(),
            installation: Installation::new(folder, &Environment::current()),
            visible: Vec::new(),
            workload: None,
            nodes: None,
            code: None,
            has_power_cuts: false,
            hazards: None,
            tactics_warning: None,
            has_disk_errors: false,
            mutant: None,
            safeguards: Mutex::default(),
            timeout,
            memo: Arc::new(Memo::new(SNAPSHOT_BYTES)),
            code_coverage: Arc::default(),
            runners: Runners::default(),
            is_mostly_idle: false,
            has_user_code: false,
        }
    }

    /// Reads the arguments of `servers(..)`, whose secrets `masks` covers. `installation` has the files and the
    /// variables of the hosts without an image.
    ///
    /// # Errors
    /// When the arguments are invalid, or an image cannot be opened.
    pub fn servers(
        installation: Installation,
        arguments: serde_json::Value,
        masks: Masks,
        folder: &Path,
        timeout: Duration,
        open: OpenImage<'_>,
        new_http_client: NewHttpClient,
    ) -> Result<Arc<Self>, String> {
        let mut servers = Servers::read(&arguments)?;
        let visible = Vec::from_iter(servers.visible.iter().map(|path| folder.join(path)));
        let installation = installation.showing(&visible);
        container::create_all(&mut servers.hosts, folder, &installation.root, open)?;
        servers.settle_readiness()?;
        let own_tests = OwnTests::of(&servers)?;
        let Servers { mut hosts, workload, power_cuts, disk_errors, write_errors, damaged_files, mutant, .. } = servers;
        for host in hosts.iter_mut().filter(|host| host.container.is_none()) {
            host.copies =
                Copies::read(&host.files, folder).map_err(|why| format!("the files of {}: {why}", host.name))?;
        }
        let workload = workload.map(|text| Workload::new(&text, &installation, timeout));
        let mut workload = workload.transpose().map_err(|why| format!("workload: {why}"))?;
        if let Some(workload) = &mut workload {
            workload.is_of_requests = hosts.iter().any(|host| host.requests.is_some());
        }
        let left_out = std::env::var(WITHOUT).unwrap_or_default();
        let mut without: Tactics = left_out.parse().map_err(|why| format!("{WITHOUT}: {why}"))?;
        let mut tactics_warning = None;
        if !without.is_empty() {
            tactics_warning = Some(format!("{WITHOUT} is set, so a search leaves out `{left_out}`, and may miss bugs"));
        }
        // A program that checks its own code would see the breakpoints, and be blamed.
        if !crate::has_protection_keys() {
            without.insert(Tactic::StallAtFunction);
        }
        let hazards = Some(Hazards { disk_errors: disk_errors || write_errors, damaged_files, without });
        let has_power_cuts = power_cuts.unwrap_or(true);
        let mut deployment = Self {
            workload,
            new_http_client: Some(new_http_client),
            has_power_cuts,
            hazards,
            tactics_warning,
            has_disk_errors: disk_errors,
            mutant: mutant.map(|name| name.parse()).transpose()?,
            own_tests,
            installation,
            visible,
            masks,
            ..Self::new(hosts, folder, timeout)
        };
        deployment.await_tasks();
        Ok(Arc::new(deployment))
    }

    /// Returns the programs of a test whose hosts all run this code.
    #[must_use]
    pub fn hosting(code: Code, masks: Masks) -> Self {
        let host =
            Declared { command: code.command.clone(), environment: code.environment.clone(), ..Declared::default() };
        let mut deployment = Self::new(vec![host], Path::new("/"), code.timeout);
        // A test reads its fixtures by their real paths.
        let here = std::env::current_dir().unwrap_or_default();
        if here.parent().is_some() {
            deployment.installation = deployment.installation.showing(&[rumormill_fs::project_around(&here).into()]);
        }
        Self { has_power_cuts: true, code: Some(Arc::new(code)), masks, ..deployment }
    }

    /// Says whether the jobs [on its supervisors](Self::on_supervisor) call a user's code, which may start programs.
    #[must_use]
    pub fn with_user_code(self, has_user_code: bool) -> Self {
        Self { has_user_code, ..self }
    }

    /// Like [`Deployment::config`], for hosted code on hosts with these names.
    ///
    /// # Errors
    /// When the executable is gone.
    pub fn config_of(self: &Arc<Self>, names: &[String], has_disk_errors: bool) -> Result<Config, ParameterError> {
        let hosts = (0..names.len()).map(|index| self.host(names, index, &Parameters::default()));
        let hosts = hosts.map(|host| host.map(|host| HostSpec { has_disk_errors, ..host })).collect::<Result<_, _>>();
        Ok(Config::new(Arc::clone(self), hosts.map_err(|why| ParameterError::Range { name: "protocol".into(), why })?))
    }

    /// Returns the host on which a template starts.
    pub(crate) fn template_host(&self) -> Option<HostSpec> {
        let host = self.code.as_ref().and_then(|_| self.host(&["template".into()], 0, &Parameters::default()).ok())?;
        Some(HostSpec { has_jitter: false, ..host })
    }

    /// Returns the masks for all that comes from its programs.
    #[must_use]
    pub fn masks(&self) -> &Masks {
        &self.masks
    }

    /// Whether any host inherits variables. One with an image does not.
    #[must_use]
    pub fn inherits(&self) -> bool {
        self.declared.iter().any(|host| host.container.is_none() && host.requests.is_none())
    }

    /// Makes the programs inherit these variables instead of this process's.
    pub fn inherit(&mut self, environment: Environment) {
        self.install(Installation::new(&self.folder, &environment));
    }

    /// Sets the files and the variables of the hosts without an image.
    pub fn install(&mut self, installation: Installation) {
        self.installation = installation.showing(&self.visible);
    }

    /// Adds the sources of copies and mounts to the [record of used files](Installation::recording), after a run.
    /// Returns the path of each from the experiment's folder, with its path in a host.
    #[must_use]
    pub fn record_sources(&self) -> Vec<(String, PathBuf)> {
        let mut sources = Vec::new();
        for host in &self.declared {
            for path in host.copies.hashes.keys() {
                sources.push((path.clone(), self.installation.use_copy(path)));
            }
            for path in host.container.iter().flat_map(|container| container.hashes.keys()) {
                sources.push((path.clone(), self.installation.use_mount(path)));
            }
        }
        sources
    }

    /// Whether their workload allows stale reads until the final ones.
    #[must_use]
    pub fn is_eventual(&self) -> bool {
        self.workload.as_ref().is_some_and(|workload| workload.is_eventual())
    }

    /// Whether their client is `http_client(..)`.
    pub(crate) fn has_requests(&self) -> bool {
        self.workload.as_ref().is_some_and(|workload| workload.is_of_requests)
    }

    /// Returns the role of a host if that is `http_client(..)`.
    pub(crate) fn http_client(&self, number: u32, is_rehearsal: bool) -> Option<Box<dyn Role>> {
        let requests = self.declared(number).requests.clone()?;
        let rehearsed = if is_rehearsal { None } else { Some(self.rehearsed()) };
        Some(self.new_http_client?(HttpSettings { requests, rehearsed }))
    }

    /// Returns the name of the host with this number.
    #[must_use]
    pub fn name_of(&self, number: u32) -> &str {
        &self.declared(number).name
    }

    /// Returns the number of the host with this name.
    #[must_use]
    pub fn number_of(&self, name: &str) -> Option<u32> {
        Some(self.declared.iter().position(|host| host.name == name)? as u32 + 1)
    }

    /// Returns the HAR file whose requests make the scenarios, with its path.
    #[must_use]
    pub fn har(&self) -> Option<(&DeclaredHar, PathBuf)> {
        let har = self.declared.iter().find_map(|host| host.har.as_ref())?;
        Some((har, self.folder.join(&har.file)))
    }

    /// Returns the number of the host that plays scenarios: that of a HAR file, or else the first with a team's tests.
    pub(crate) fn tester(&self) -> Option<u32> {
        let with_har = self.declared.iter().position(|host| host.har.is_some());
        Some(with_har.or_else(|| self.declared.iter().position(Declared::has_tests))? as u32 + 1)
    }

    /// Describes the host with this number, for the blame of a failure.
    #[must_use]
    pub fn traits_of(&self, number: u32) -> HostTraits {
        let host = self.declared(number);
        HostTraits {
            keeps_files: !self.has_power_cuts || host.power_cuts == Some(false),
            is_service: host.from_compose,
            is_third_party: host.from_compose && !host.is_built && self.declared.iter().any(|other| other.is_built),
        }
    }

    /// Whether the programs have clients, and no final reads of their own.
    #[must_use]
    pub fn needs_final_reads(&self) -> bool {
        self.has_templates()
            || self.workload.is_some()
            || self.nodes.as_ref().is_some_and(|test| test.final_reads_at().is_none())
    }

    /// Whether it has servers whose clients take the simulator's calls. A Compose file races its requests instead.
    #[must_use]
    pub fn can_be_stressed(&self) -> bool {
        let has_calls = self.workload.is_some() && !self.has_templates();
        has_calls && self.hazards.is_some() && self.own_tests.compose_options.is_none()
    }

    /// Returns the time at which [nodes](NodeTest) get the final reads of their workload, if it has any.
    #[must_use]
    pub fn final_reads_at(&self) -> Option<Duration> {
        self.nodes.as_ref()?.final_reads_at()
    }

    /// Whether the hosts say when they are ready.
    #[must_use]
    pub fn has_readiness(&self) -> bool {
        self.own_tests.awaits_setup == Some(true) || self.declared.iter().any(Declared::has_readiness)
    }

    /// Whether the programs are [nodes](NodeTest).
    #[must_use]
    pub fn are_nodes(&self) -> bool {
        self.nodes.is_some()
    }

    /// Returns the numbers of the hosts that are clients, or of those under test.
    #[must_use]
    pub fn numbers(&self, are_clients: bool) -> Vec<u32> {
        (1..)
            .zip(&self.declared)
            .filter(|(_, host)| if are_clients { host.client } else { host.is_under_test() })
            .map(|(number, _)| number)
            .collect()
    }

    /// Sets the memory for what runs leave to later ones. With 0, they reuse nothing.
    pub fn set_snapshot_memory(&mut self, bytes: usize) {
        self.memo = Arc::new(Memo::new(bytes));
    }

    /// Says which hosts have had to run again, because a snapshot was impossible, and why.
    #[must_use]
    pub fn snapshot_obstacles(&self) -> Vec<String> {
        lock(&self.memo.obstacles)
            .iter()
            .map(|(host, why)| format!("{host} ran again for lack of a snapshot: {why}"))
            .collect()
    }

    /// Returns the configuration of a run that starts all its processes.
    ///
    /// # Errors
    /// When the number of peers does not fit, or a program is missing.
    pub fn config(self: &Arc<Self>, parameters: &Parameters) -> Result<Config, ParameterError> {
        let wrong = |name: &str, why| ParameterError::Range { name: name.into(), why };
        let names = match (&self.nodes, parameters.peers()? as usize) {
            (Some(settings), peers) => settings.names(peers).map_err(|why| wrong("peers", why))?,
            (None, peers) if peers == self.declared.len() => {
                self.declared.iter().map(|host| host.name.clone()).collect()
            }
            _ => return Err(wrong("peers", format!("must be the number of hosts, which is {}", self.declared.len()))),
        };
        let hosts =
            (0..names.len()).map(|index| self.host(&names, index, parameters).map_err(|why| wrong("protocol", why)));
        let mut config = Config::new(Arc::clone(self), hosts.collect::<Result<_, _>>()?);
        config.watches_health = self.watches_health(parameters);
        if self.own_tests.compose_options.is_some() && parameters.text("fault").is_ok_and(is_scenario) {
            if !self.has_scenarios() {
                return Err(wrong(
                    "fault",
                    "needs the requests of your tests; name them with --test SERVICE or --har FILE".into(),
                ));
            }
            config.prepare_for_scenario();
        }
        config.intact_host = parameters.count(INTACT_FILES).ok().map(|number| number as u32);
        config.has_test_load = parameters.flag("test_load").unwrap_or(true);
        config.stay = parameters.span("stay").unwrap_or(config.stay);
        if let Some(hazards) = &mut config.hazards {
            hazards.damaged_files = parameters.flag("damaged_files").unwrap_or(hazards.damaged_files);
            if hazards.damaged_files && self.numbers(false).len() < 3 {
                let why = "hits only a minority, so it needs three servers; for fewer, use strike(..)";
                return Err(wrong("damaged_files", why.into()));
            }
        }
        Ok(config)
    }

    pub(crate) fn declared(&self, number: u32) -> &Declared {
        self.declared.get(number as usize - 1).unwrap_or(&self.declared[0])
    }

    /// Returns a command as a host executes it: with its placeholders filled, and the absolute paths of real files.
    pub(crate) fn command(&self, host: &HostSpec, words: &[String]) -> Result<Vec<String>, String> {
        let declared = self.declared(host.number);
        let name = &host.name;
        let resolve = |(index, word): (usize, &String)| match (index, host.placeholders.fill(word)?) {
            // Its kernel looks for the program in the image.
            (_, word) if declared.container.is_some() => Ok(word),
            (0, word) if declared.copies.contains(&word) => Ok(word),
            (0, word) if let Some(path) = self.executable(&word) => Ok(path),
            // The set-up may create it.
            (0, word) if declared.setup.is_some() && word.starts_with("./") => Ok(word),
            (0, word) => Err(format!(
                "{name} cannot start a command, because {word} is no executable file; install it, correct its path or run chmod +x"
            )),
            (_, word) => Ok(self.file(declared, &word).unwrap_or(word)),
        };
        words.iter().enumerate().map(resolve).collect()
    }

    fn executable(&self, name: &str) -> Option<String> {
        self.installation.executable(name)
    }

    /// Returns the absolute path of a real file that an argument names.
    fn file(&self, host: &Declared, word: &str) -> Option<String> {
        self.installation.file(word).filter(|_| !host.has_file(word))
    }

    /// Returns a hash of each executable, interpreter and file that the commands name, and each image's digest.
    #[must_use]
    pub fn hashes(&self) -> BTreeMap<String, String> {
        let mut files = BTreeMap::from_iter(self.workload.as_ref().and_then(Workload::file));
        let installed = self.declared.iter().filter(|host| host.container.is_none() && host.requests.is_none());
        for (host, command) in installed.flat_map(|host| host.commands().map(move |command| (host, command))) {
            let program = self.executable(&command[0]);
            let script = program.as_deref().and_then(|program| self.installation.real_file(program));
            let interpreter = script.as_deref().and_then(interpreter_of).map(|name| (self.executable(&name), name));
            // A wrapper names its programs among its words, or in the text of a script.
            let words = command[1..].iter().flat_map(|word| [&**word].into_iter().chain(word.split_whitespace()));
            let arguments = words.map(|word| (self.file(host, word).or_else(|| self.executable(word)), word.into()));
            let all = [(program, command[0].clone())].into_iter().chain(interpreter).chain(arguments);
            files.extend(all.filter_map(|(path, name)| Some((name, path?))));
        }
        let contents = |path: &str| std::fs::read(self.installation.real_file(path)?).ok();
        let files = files.into_iter().filter_map(|(name, path)| Some((name, hash(&contents(&path)?))));
        let copies = self.declared.iter().flat_map(|host| host.copies.hashes.clone());
        let containers = self.declared.iter().filter_map(|host| host.image.as_ref().zip(host.container.as_ref()));
        let mounted = containers.clone().flat_map(|(_, container)| container.hashes.clone());
        let images = containers.map(|(name, container)| (format!("the image {name}"), container.image.digest.clone()));
        files.chain(copies).chain(mounted).map(|(name, hash)| (name, format!("{hash:016x}"))).chain(images).collect()
    }
}

/// Returns the program that a script's first line names, also through `env`.
fn interpreter_of(script: &Path) -> Option<String> {
    let mut start = [0; 256];
    let length = std::fs::File::open(script).ok()?.read(&mut start).ok()?;
    let line = String::from_utf8_lossy(start[..length].strip_prefix(b"#!")?.split(|byte| *byte == b'\n').next()?);
    line.split_whitespace().find(|word| !word.ends_with("/env") && !word.starts_with('-')).map(String::from)
}
