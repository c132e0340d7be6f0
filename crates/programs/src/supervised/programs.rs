//! The commands, files and environments of an experiment's hosts.

use std::collections::BTreeMap;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rumormill_check::jepsen::Checker;
use rumormill_core::coverage::hash;
use rumormill_core::{ParameterError, Parameters, Value};
use rumormill_kernel::linux::{DISK_BYTES, HOME, Machine, Tenant};
use rumormill_kernel::net::address_of;
use serde::Deserialize;

use super::memo::Memo;
use super::policy::{Policy, Restart};
use super::runner::Runners;
use super::{Code, Config, Environment, accounts, etc, lock};
use crate::SNAPSHOT_BYTES;
use crate::maelstrom::simulated::Settings;

const HOSTS_MAX: usize = 200;

/// The sizes that a disk can have. The simulator keeps what is on it in memory.
const DISK_SIZES: std::ops::RangeInclusive<u64> = 1 << 20..=1 << 40;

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

/// Where a client finds the Python module `rumormill.client`.
const PYTHON_FOLDER: &str = "/tmp/.python";
const PYTHON_CLIENT: &str = include_str!("../../python/client.py");

/// The programs of an experiment.
pub struct Programs {
    declared: Vec<Declared>,
    folder: PathBuf,
    inherited: Environment,
    pub(super) workload: Option<Checker>,
    pub(super) maelstrom: Option<Settings>,
    pub(super) code: Option<Arc<Code>>,
    pub(super) has_power_cuts: bool,
    has_disk_errors: bool,
    /// The CPU time after which a thread that makes no system call is in an endless loop.
    pub(super) timeout: Duration,
    pub(super) memo: Arc<Memo>,
    pub(super) runners: Runners,
}

/// The arguments of `servers(..)`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Servers {
    hosts: Vec<Declared>,
    workload: Option<String>,
    power_cuts: Option<bool>,
    #[serde(default)]
    disk_errors: bool,
}

/// The arguments of `host(..)`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Declared {
    name: String,
    command: Vec<String>,
    files: BTreeMap<String, String>,
    environment: BTreeMap<String, String>,
    client: bool,
    restart: Restart,
    may_die: bool,
    user: Option<String>,
    disk_size: Option<String>,
}

impl Declared {
    fn user(&self) -> Result<&str, String> {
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

    fn disk_bytes(&self) -> Result<u64, String> {
        let Some(text) = &self.disk_size else { return Ok(DISK_BYTES) };
        let bytes =
            text.parse().ok().map(|size: bytesize::ByteSize| size.as_u64()).filter(|it| DISK_SIZES.contains(it));
        bytes.ok_or_else(|| format!("the disk_size {text:?} of {} must be from \"1MiB\" to \"1TiB\"", self.name))
    }
}

/// A host of a run.
#[derive(Clone, Hash)]
pub(super) struct Host {
    /// Its number from 1, and how many there are.
    pub number: u32,
    pub hosts: u32,
    pub name: String,
    pub command: Vec<String>,
    pub environment: Vec<String>,
    /// The paths and the contents of the files with which it starts.
    pub files: Vec<(String, String)>,
    /// Further ones, which a run of release 0.1.2 does not get.
    pub system_files: Vec<(String, String)>,
    pub disk_bytes: u64,
    pub has_disk_errors: bool,
    pub is_root: bool,
    pub is_client: bool,
    pub has_jitter: bool,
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
            tenant: Tenant::Programs { files, is_root: self.is_root, has_jitter: self.has_jitter },
        }
    }
}

impl Programs {
    fn new(declared: Vec<Declared>, folder: &Path, timeout: Duration) -> Self {
        Self {
            declared,
            folder: folder.into(),
            inherited: Environment::current(),
            workload: None,
            maelstrom: None,
            code: None,
            has_power_cuts: false,
            has_disk_errors: false,
            timeout,
            memo: Arc::new(Memo::new(SNAPSHOT_BYTES)),
            runners: Runners::default(),
        }
    }

    /// Reads the arguments of `servers(..)`.
    ///
    /// # Errors
    /// When they are invalid.
    pub fn servers(arguments: serde_json::Value, folder: &Path, timeout: Duration) -> Result<Arc<Self>, String> {
        let Servers { hosts, workload, power_cuts, disk_errors } =
            serde_json::from_value(arguments).map_err(|error| format!("servers: {error}"))?;
        if !(1..=HOSTS_MAX).contains(&hosts.len()) {
            return Err(format!("servers needs 1 to {HOSTS_MAX} hosts, not {}", hosts.len()));
        }
        for (index, Declared { name, command, files, .. }) in hosts.iter().enumerate() {
            let is_plain = name.starts_with(|it: char| it.is_ascii_alphabetic())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte));
            let is_taken = name == "localhost" || hosts[..index].iter().any(|it| it.name.eq_ignore_ascii_case(name));
            if !is_plain || is_taken || name.len() > 63 {
                return Err(format!(
                    "{name:?} is not a free host name; use up to 63 letters, digits and '-', as in \"db-1\""
                ));
            } else if command.is_empty() {
                return Err(format!("the command of {name} is empty"));
            } else if let Some(path) = files.keys().find(|it| it.split('/').any(|part| ["", ".."].contains(&part))) {
                return Err(format!(
                    "the file {path:?} of {name} needs a path within its folder, such as \"conf/db.conf\""
                ));
            }
        }
        if workload.is_some() != hosts.iter().any(|host| host.client) {
            return Err(
                "a workload, such as \"register\", and a host with client = True need each other; add both".into()
            );
        }
        let workload = workload.as_deref().map(str::parse).transpose().map_err(|why| format!("workload: {why}"))?;
        let (has_power_cuts, has_disk_errors) = (power_cuts.unwrap_or(true), disk_errors);
        Ok(Arc::new(Self { workload, has_power_cuts, has_disk_errors, ..Self::new(hosts, folder, timeout) }))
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
        Ok(Config::new(Arc::clone(self), hosts.collect::<Result<_, _>>()?))
    }

    fn host(&self, names: &[String], index: usize, parameters: &Parameters) -> Result<Host, String> {
        let (declared, name) = (self.declared.get(index).unwrap_or(&self.declared[0]), &names[index]);
        let address = |index: usize| address_of(index as u32 + 1, false).to_string();
        let own = [("host", name.clone()), ("address", address(index)), ("folder", self.folder.display().to_string())];
        let values = parameters.0.iter().filter_map(|(name, value)| Some((&**name, text_of(value)?))).chain(own);
        let values: Vec<_> = values.filter(|_| !self.are_nodes() && self.code.is_none()).collect();
        let fill = |text: &String| {
            values.iter().fold(text.clone(), |text, (name, it)| text.replace(&format!("{{{name}}}"), it))
        };

        let words = declared.command.iter().map(fill).enumerate().map(|(index, word)| match index {
            0 => self.executable(&word).ok_or_else(|| {
                format!("{name} cannot start, because {word} is no executable file; install it, correct its path or run chmod +x")
            }),
            _ => Ok(self.file(declared, &word).unwrap_or(word)),
        });
        let system = [(format!("{HOME}/"), String::new())].into_iter().chain(etc::names(names, name));
        let python = declared.client.then(|| {
            [("__init__", ""), ("client", PYTHON_CLIENT)]
                .map(|(name, it)| (format!("{PYTHON_FOLDER}/rumormill/{name}.py"), it.into()))
        });
        let files = declared.files.iter().map(|(path, text)| (format!("{HOME}/{path}"), fill(text)));

        let inherited = &self.inherited.0;
        let python_path =
            declared.client.then(|| PYTHON_FOLDER.into()).into_iter().chain(inherited.get("PYTHONPATH").cloned());
        let mut environment: BTreeMap<&str, String> = FIXED.map(|(name, value)| (name, value.into())).into();
        environment.extend(inherited.iter().map(|(name, value)| (&**name, value.clone())));
        environment.extend(python_path.reduce(|all, folder| format!("{all}:{folder}")).map(|it| ("PYTHONPATH", it)));
        environment.extend(declared.environment.iter().map(|(name, value)| (&**name, fill(value))));
        if self.code.is_some() {
            let used = environment.iter().map(|(name, value)| name.len() + value.len() + VARIABLE_BYTES).sum::<usize>();
            environment.insert("RUMORMILL_PADDING", ".".repeat(used.next_multiple_of(ENVIRONMENT_BYTES) - used));
        }
        Ok(Host {
            number: index as u32 + 1,
            hosts: names.len() as u32,
            name: name.clone(),
            command: words.collect::<Result<_, _>>()?,
            environment: environment.iter().map(|(name, value)| format!("{name}={value}")).collect(),
            files: system.chain(python.into_iter().flatten()).chain(files).collect(),
            system_files: etc::identity(name, declared.user()?),
            disk_bytes: declared.disk_bytes()?,
            has_disk_errors: self.has_disk_errors,
            is_root: declared.user()? == accounts::ROOT,
            is_client: declared.client,
            has_jitter: self.code.is_some(),
            policy: Policy {
                restart: declared.restart,
                may_die: declared.may_die,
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
        let is_real = file.is_file() && !is_synthetic && !host.files.contains_key(word);
        file.to_str().filter(|_| is_real).map(String::from)
    }

    /// Returns a hash of each executable, interpreter and file that the commands name.
    #[must_use]
    pub fn hashes(&self) -> BTreeMap<String, String> {
        let mut files = BTreeMap::new();
        for host in &self.declared {
            let program = self.executable(&host.command[0]);
            let interpreter = program.as_deref().and_then(interpreter_of).map(|it| (self.executable(&it), it));
            // A wrapper names its programs among its words, or in the text of a script.
            let words = host.command[1..].iter().flat_map(|word| [&**word].into_iter().chain(word.split_whitespace()));
            let arguments = words.map(|word| (self.file(host, word).or_else(|| self.executable(word)), word.into()));
            let all = [(program, host.command[0].clone())].into_iter().chain(interpreter).chain(arguments);
            files.extend(all.filter_map(|(path, name)| Some((name, path?))));
        }
        files
            .into_iter()
            .filter_map(|(name, path)| Some((name, format!("{:016x}", hash(&std::fs::read(path).ok()?)))))
            .collect()
    }
}

/// Returns the program that a script's first line names, also through `env`.
fn interpreter_of(script: &str) -> Option<String> {
    let mut start = [0; 256];
    let length = std::fs::File::open(script).ok()?.read(&mut start).ok()?;
    let line = String::from_utf8_lossy(start[..length].strip_prefix(b"#!")?.split(|byte| *byte == b'\n').next()?);
    line.split_whitespace().find(|word| !word.ends_with("/env") && !word.starts_with('-')).map(String::from)
}

fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::Count(count) => Some(count.to_string()),
        Value::Number(number) => Some(number.to_string()),
        Value::Flag(flag) => Some(flag.to_string()),
        Value::Text(text) => Some(text.clone()),
        Value::Span(span) => Some(span.as_secs_f64().to_string()),
        _ => None,
    }
}
