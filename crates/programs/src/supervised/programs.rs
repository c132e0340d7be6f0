//! The commands, files and environments of an experiment's hosts.

use std::collections::BTreeMap;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::coverage::hash;
use rumormill_core::plan::Hazards;
use rumormill_core::{ParameterError, Parameters};
use rumormill_kernel::linux::{HOME, Machine, Tenant};

use super::copies::Copies;
use super::declared::{Declared, File, Ready, Servers};
use super::memo::Memo;
use super::placeholders::Placeholders;
use super::policy::Policy;
use super::runner::Runners;
use super::workload::Workload;
use super::{Code, Config, Environment, accounts, etc, lock};
use crate::SNAPSHOT_BYTES;
use crate::maelstrom::simulated::Settings;

/// The variables of every program. With several processors, Go's runtime can spin, and count its laps, until another
/// thread acts. Java's performance counters would wake a thread twenty times a second.
/// The leak checker of AddressSanitizer needs ptrace for itself.
const FIXED: [(&str, &str); 7] = [
    ("ASAN_OPTIONS", "detect_leaks=0"),
    ("GOMAXPROCS", "1"),
    ("HOME", HOME),
    ("LANG", "C.UTF-8"),
    ("TZ", "UTC"),
    ("PYTHONDONTWRITEBYTECODE", "1"),
    ("JAVA_TOOL_OPTIONS", "-XX:-UsePerfData"),
];

/// The variables of hosted code are padded to this size. Their lengths would move its stack, whose address seeds some hashers.
const ENVIRONMENT_BYTES: usize = 8 << 10;

/// What a variable takes besides its name and value: a pointer, `=` and a zero.
const VARIABLE_BYTES: usize = 10;

/// Where a client finds the Python modules `rumormill.client` and `rumormill.checks`.
const PYTHON_FOLDER: &str = "/tmp/.python";
const PYTHON_CLIENT: &str = include_str!("../../python/client.py");
const PYTHON_CHECKS: &str = include_str!("../../python/checks.py");

/// The programs of an experiment.
pub struct Programs {
    declared: Vec<Declared>,
    folder: PathBuf,
    inherited: Environment,
    pub(super) workload: Option<Workload>,
    pub(super) maelstrom: Option<Settings>,
    pub(super) code: Option<Arc<Code>>,
    pub(super) has_power_cuts: bool,
    /// Set for servers, at whose sites a nemesis aims.
    pub(super) hazards: Option<Hazards>,
    /// The CPU time after which a thread that makes no system call is in an endless loop.
    pub(super) timeout: Duration,
    pub(super) memo: Arc<Memo>,
    pub(super) runners: Runners,
    /// Whether its supervisor leaves the cores to others.
    pub(super) is_mostly_idle: bool,
}

/// A host of a run.
#[derive(Clone, Hash)]
pub(super) struct Host {
    /// Its number from 1, and how many there are.
    pub number: u32,
    pub hosts: u32,
    pub name: String,
    pub command: Vec<String>,
    pub setup: Option<Vec<String>>,
    pub ready: Option<Ready>,
    /// The hosts that must be ready before its first start.
    pub after: Vec<u32>,
    pub placeholders: Placeholders,
    pub environment: Vec<String>,
    /// The paths and the contents of the files with which it starts.
    pub files: Vec<(String, String)>,
    /// Further ones, which a run of release 0.1.2 does not get.
    pub system_files: Vec<(String, String)>,
    pub copies: Copies,
    pub disk_bytes: u64,
    pub has_disk_errors: bool,
    pub is_root: bool,
    pub is_client: bool,
    pub has_jitter: bool,
    /// Whether its random choices depend on their times, and not on their order.
    pub draws_by_time: bool,
    pub policy: Policy,
}

impl Host {
    pub fn machine(&self, is_of_0_1_2: bool) -> Machine {
        let mut files = self.files.clone();
        if !is_of_0_1_2 {
            files.extend(self.system_files.iter().cloned());
        }
        Machine {
            number: self.number,
            hosts: self.hosts,
            name: self.name.clone(),
            disk_bytes: self.disk_bytes,
            has_disk_errors: self.has_disk_errors,
            tenant: Tenant::Programs {
                files,
                copies: Arc::clone(&self.copies.files),
                is_root: self.is_root,
                has_jitter: self.has_jitter,
            },
        }
    }
}

impl Programs {
    pub(super) fn new(declared: Vec<Declared>, folder: &Path, timeout: Duration) -> Self {
        Self {
            declared,
            folder: folder.into(),
            inherited: Environment::current(),
            workload: None,
            maelstrom: None,
            code: None,
            has_power_cuts: false,
            hazards: None,
            timeout,
            memo: Arc::new(Memo::new(SNAPSHOT_BYTES)),
            runners: Runners::default(),
            is_mostly_idle: false,
        }
    }

    /// Reads the arguments of `servers(..)`.
    ///
    /// # Errors
    /// When they are invalid.
    pub fn servers(arguments: serde_json::Value, folder: &Path, timeout: Duration) -> Result<Arc<Self>, String> {
        let Servers { mut hosts, workload, power_cuts, disk_errors, damaged_files } = Servers::read(arguments)?;
        for host in &mut hosts {
            host.copies =
                Copies::read(&host.files, folder).map_err(|why| format!("the files of {}: {why}", host.name))?;
        }
        let workload = workload.map(|text| Workload::new(&text, folder, timeout));
        let workload = workload.transpose().map_err(|why| format!("workload: {why}"))?;
        let (has_power_cuts, hazards) = (power_cuts.unwrap_or(true), Some(Hazards { disk_errors, damaged_files }));
        Ok(Arc::new(Self { workload, has_power_cuts, hazards, ..Self::new(hosts, folder, timeout) }))
    }

    /// Reads the arguments of `maelstrom(..)`.
    ///
    /// # Errors
    /// When they are invalid.
    pub fn maelstrom(
        command: Vec<String>,
        arguments: serde_json::Value,
        folder: &Path,
        timeout: Duration,
    ) -> Result<Arc<Self>, String> {
        let settings = Settings::read(arguments).map_err(|why| format!("maelstrom: {why}"))?;
        let node = Declared { command, may_die: settings.may_die, ..Declared::default() };
        Ok(Arc::new(Self {
            has_power_cuts: settings.has_power_cuts,
            maelstrom: Some(settings),
            ..Self::new(vec![node], folder, timeout)
        }))
    }

    /// Returns the programs of a test whose hosts all run this code.
    #[must_use]
    pub fn hosting(code: Code) -> Self {
        let host =
            Declared { command: code.command.clone(), environment: code.environment.clone(), ..Declared::default() };
        let programs = Self::new(vec![host], Path::new("/"), code.timeout);
        Self { has_power_cuts: true, code: Some(Arc::new(code)), ..programs }
    }

    /// Like [`Programs::config`], for hosted code on hosts with these names.
    ///
    /// # Errors
    /// When the executable is gone.
    pub fn config_of(self: &Arc<Self>, names: &[String], has_disk_errors: bool) -> Result<Config, ParameterError> {
        let hosts = (0..names.len()).map(|index| self.host(names, index, &Parameters::default()));
        let hosts = hosts.map(|host| host.map(|host| Host { has_disk_errors, ..host })).collect::<Result<_, _>>();
        Ok(Config::new(Arc::clone(self), hosts.map_err(|why| ParameterError::Range { name: "protocol".into(), why })?))
    }

    /// Returns the host on which a template starts.
    pub(super) fn template_host(&self) -> Option<Host> {
        let host = self.code.as_ref().and_then(|_| self.host(&["template".into()], 0, &Parameters::default()).ok())?;
        Some(Host { has_jitter: false, ..host })
    }

    /// Makes the programs inherit these variables instead of this process's.
    pub fn inherit(&mut self, environment: Environment) {
        self.inherited = environment;
    }

    /// Whether the programs have clients, and no final reads of their own.
    #[must_use]
    pub fn needs_final_reads(&self) -> bool {
        self.workload.is_some() || self.maelstrom.as_ref().is_some_and(|it| it.final_reads_at().is_none())
    }

    /// Returns the time at which Maelstrom nodes get the final reads of their workload, if it has any.
    #[must_use]
    pub fn final_reads_at(&self) -> Option<Duration> {
        self.maelstrom.as_ref()?.final_reads_at()
    }

    /// Whether the hosts say when they are ready.
    #[must_use]
    pub fn has_readiness(&self) -> bool {
        self.declared.iter().any(Declared::has_readiness)
    }

    /// Whether the programs are Maelstrom nodes.
    #[must_use]
    pub fn are_nodes(&self) -> bool {
        self.maelstrom.is_some()
    }

    /// Returns the numbers of the hosts that are clients, or of those that are not.
    #[must_use]
    pub fn numbers(&self, are_clients: bool) -> Vec<u32> {
        (1..).zip(&self.declared).filter(|(_, host)| host.client == are_clients).map(|it| it.0).collect()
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
        let names = match (&self.maelstrom, parameters.peers()? as usize) {
            (Some(settings), peers) => settings.names(peers).map_err(|why| wrong("peers", why))?,
            (None, peers) if peers == self.declared.len() => self.declared.iter().map(|it| it.name.clone()).collect(),
            _ => return Err(wrong("peers", format!("must be the number of hosts, which is {}", self.declared.len()))),
        };
        let hosts =
            (0..names.len()).map(|index| self.host(&names, index, parameters).map_err(|why| wrong("protocol", why)));
        let mut config = Config::new(Arc::clone(self), hosts.collect::<Result<_, _>>()?);
        if let Some(hazards) = &mut config.hazards {
            hazards.damaged_files = parameters.flag("damaged_files").unwrap_or(hazards.damaged_files);
            if hazards.damaged_files && self.numbers(false).len() < 3 {
                let why = "hits only a minority, so it needs three servers; for fewer, use strike(..)";
                return Err(wrong("damaged_files", why.into()));
            }
        }
        Ok(config)
    }

    fn declared(&self, number: u32) -> &Declared {
        self.declared.get(number as usize - 1).unwrap_or(&self.declared[0])
    }

    /// Returns a command as a host executes it: with its placeholders filled, and the absolute paths of real files.
    pub(super) fn command(&self, host: &Host, words: &[String]) -> Result<Vec<String>, String> {
        let (declared, name) = (self.declared(host.number), &host.name);
        let resolve = |(index, word): (usize, &String)| match (index, host.placeholders.fill(word)?) {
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

    pub(super) fn host(&self, names: &[String], index: usize, parameters: &Parameters) -> Result<Host, String> {
        let mut host = self.machine(names, index, parameters)?;
        let Declared { command, setup, ready, .. } = self.declared(host.number);
        host.command = self.command(&host, command)?;
        host.setup = setup.as_ref().map(|setup| self.command(&host, setup)).transpose()?;
        host.ready = match ready {
            Some(Ready::Command(probe)) => Some(Ready::Command(self.command(&host, probe)?)),
            Some(Ready::Line(text)) => Some(Ready::Line(host.placeholders.fill(text)?)),
            other => other.clone(),
        };
        Ok(host)
    }

    /// Returns a host without its commands.
    fn machine(&self, names: &[String], index: usize, parameters: &Parameters) -> Result<Host, String> {
        let (declared, name) = (self.declared(index as u32 + 1), &names[index]);
        let placeholders = if self.are_nodes() || self.code.is_some() {
            Placeholders::default()
        } else {
            Placeholders::new(names, index, &self.folder, parameters)
        };
        let system = [(format!("{HOME}/"), String::new())].into_iter().chain(etc::names(names, name));
        let python = declared.client.then(|| {
            [("__init__", ""), ("client", PYTHON_CLIENT)]
                .map(|(name, it)| (format!("{PYTHON_FOLDER}/rumormill/{name}.py"), it.into()))
        });
        let checks = declared.client.then(|| (format!("{PYTHON_FOLDER}/rumormill/checks.py"), PYTHON_CHECKS.into()));
        let mut files: Vec<_> = system.chain(python.into_iter().flatten()).collect();
        for (path, file) in &declared.files {
            if let File::Text(text) = file {
                files.push((format!("{HOME}/{path}"), placeholders.fill(text)?));
            }
        }
        let after = (1..).zip(names).filter(|(_, name)| declared.after.iter().any(|after| after.contains(name)));

        let inherited = &self.inherited.0;
        let python_path =
            declared.client.then(|| PYTHON_FOLDER.into()).into_iter().chain(inherited.get("PYTHONPATH").cloned());
        let mut environment: BTreeMap<&str, String> = FIXED.map(|(name, value)| (name, value.into())).into();
        environment.extend(inherited.iter().map(|(name, value)| (&**name, value.clone())));
        environment.extend(python_path.reduce(|all, folder| format!("{all}:{folder}")).map(|it| ("PYTHONPATH", it)));
        for (name, value) in &declared.environment {
            environment.insert(name, placeholders.fill(value)?);
        }
        if self.code.is_some() {
            let used = environment.iter().map(|(name, value)| name.len() + value.len() + VARIABLE_BYTES).sum::<usize>();
            environment.insert("RUMORMILL_PADDING", ".".repeat(used.next_multiple_of(ENVIRONMENT_BYTES) - used));
        }
        Ok(Host {
            number: index as u32 + 1,
            hosts: names.len() as u32,
            name: name.clone(),
            command: Vec::new(),
            setup: None,
            ready: None,
            after: after.map(|(number, _)| number).collect(),
            placeholders,
            environment: environment.iter().map(|(name, value)| format!("{name}={value}")).collect(),
            files,
            copies: declared.copies.clone(),
            system_files: etc::identity(name, declared.user()?).into_iter().chain(checks).collect(),
            disk_bytes: declared.disk_bytes()?,
            has_disk_errors: self.hazards.is_some_and(|hazards| hazards.disk_errors),
            is_root: declared.user()? == accounts::ROOT,
            is_client: declared.client,
            has_jitter: self.code.is_some(),
            draws_by_time: self.hazards.is_some(),
            policy: Policy {
                restart: declared.restart,
                may_die: declared.may_die,
                may_abort: declared.may_abort,
                is_own_judge: self.workload.is_none() && !self.are_nodes(),
            },
        })
    }

    /// Finds a program on `PATH` or, if its name has a slash, from the experiment's folder.
    fn executable(&self, name: &str) -> Option<String> {
        let path = self.inherited.0.get("PATH").filter(|_| !name.contains('/'));
        let folders = path.into_iter().flat_map(std::env::split_paths).chain([self.folder.clone()]);
        let is_executable =
            |file: &PathBuf| file.metadata().is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0);
        let file = folders.map(|folder| folder.join(name)).find(is_executable)?;
        std::path::absolute(file).ok()?.to_str().map(String::from)
    }

    /// Returns the absolute path of a real file that an argument names.
    fn file(&self, host: &Declared, word: &str) -> Option<String> {
        let file = self.folder.join(word);
        // The host has its own of these, such as `/dev/stderr`.
        let is_synthetic = ["/dev", "/proc", "/sys"].iter().any(|folder| file.starts_with(folder));
        let is_real = file.is_file() && !is_synthetic && !host.has_file(word);
        file.to_str().filter(|_| is_real).map(String::from)
    }

    /// Returns a hash of each executable, interpreter and file that the commands name.
    #[must_use]
    pub fn hashes(&self) -> BTreeMap<String, String> {
        let mut files = BTreeMap::from_iter(self.workload.as_ref().and_then(Workload::file));
        for (host, command) in self.declared.iter().flat_map(|host| host.commands().map(move |it| (host, it))) {
            let program = self.executable(&command[0]);
            let interpreter = program.as_deref().and_then(interpreter_of).map(|it| (self.executable(&it), it));
            // A wrapper names its programs among its words, or in the text of a script.
            let words = command[1..].iter().flat_map(|word| [&**word].into_iter().chain(word.split_whitespace()));
            let arguments = words.map(|word| (self.file(host, word).or_else(|| self.executable(word)), word.into()));
            let all = [(program, command[0].clone())].into_iter().chain(interpreter).chain(arguments);
            files.extend(all.filter_map(|(path, name)| Some((name, path?))));
        }
        let files = files.into_iter().filter_map(|(name, path)| Some((name, hash(&std::fs::read(path).ok()?))));
        let copies = self.declared.iter().flat_map(|host| host.copies.hashes.clone());
        files.chain(copies).map(|(name, hash)| (name, format!("{hash:016x}"))).collect()
    }
}

/// Returns the program that a script's first line names, also through `env`.
fn interpreter_of(script: &str) -> Option<String> {
    let mut start = [0; 256];
    let length = std::fs::File::open(script).ok()?.read(&mut start).ok()?;
    let line = String::from_utf8_lossy(start[..length].strip_prefix(b"#!")?.split(|byte| *byte == b'\n').next()?);
    line.split_whitespace().find(|word| !word.ends_with("/env") && !word.starts_with('-')).map(String::from)
}
