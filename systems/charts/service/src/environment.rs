//! Reads miros-rabbitmq's settings from the environment and from `.env`.

use std::collections::BTreeMap;
use std::env;
use std::fs::File;
use std::path::PathBuf;

use anyhow::anyhow;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use rumormill_cli::{Failure, output};
use rumormill_mesh::{Broker, Keys, Network};

use crate::dot_env::{self, Assignment};

/// All but the unreserved characters of a URL (RFC 3986, section 2.3).
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

const MESH_KEY: &str = "MESH_ENCRYPTION_KEY";

/// This process's environment variables, with those of `.env` as their defaults.
#[derive(Default)]
pub(crate) struct Environment {
    file: PathBuf,
    assignments: BTreeMap<String, Assignment>,
}

/// A variable that is set and not empty.
struct Variable {
    value: String,
    /// Its name and place, for errors. These never show the value, which may be a secret.
    source: String,
}

impl Environment {
    /// Reads the `.env` of the current folder or the nearest one above it. An unreadable file is only a warning,
    /// because it may belong to another program.
    pub(crate) fn load() -> Self {
        let here = env::current_dir().unwrap_or_default();
        let mut paths = here.ancestors().map(|folder| folder.join(".env"));
        // A Python virtual environment is often a folder of this name.
        let Some(file) = paths.find(|path| path.is_file()) else { return Self::default() };
        match File::open(&file).and_then(rumormill_table::read_text) {
            Ok(text) => Self { file, assignments: dot_env::parse(&text, &|name| env::var(name).ok()) },
            Err(error) => {
                output::warning(&format!("ignoring {}: {error}", file.display()));
                Self::default()
            }
        }
    }

    /// Returns the keys of these snoop networks. Each defaults to the mesh's key.
    pub(crate) fn keys(&self, networks: &[Network]) -> Result<Keys, Failure> {
        let keys = networks.iter().map(|network| self.key(*network)).collect::<Result<Vec<String>, Failure>>()?;
        keys.join(",").parse().map_err(Failure::input)
    }

    fn key(&self, network: Network) -> Result<String, Failure> {
        let name = if network == Network::Spy { "SNOOP_SPY_ENCRYPTION_KEY" } else { "SNOOP_TRACE_ENCRYPTION_KEY" };
        let missing = || {
            let remedy = format!("pass --key, or set {name} or {MESH_KEY} in the environment or in .env");
            Failure::Input(anyhow!("the network's key is missing; {remedy}"))
        };
        let Variable { value, source } = match self.get(name)? {
            Some(variable) => variable,
            None => self.get(MESH_KEY)?.ok_or_else(missing)?,
        };
        value.parse::<Keys>().map_err(|error| Failure::Input(anyhow!("{source}: {error}")))?;
        Ok(value)
    }

    /// Returns this machine's broker.
    pub(crate) fn broker(&self) -> Result<Broker, Failure> {
        let user = self.credential("RABBIT_USER")?;
        let password = self.credential("RABBIT_PASSWORD")?;
        let port = self.number("RABBIT_PORT", 5_672)?;
        let attempts = self.number("CONNECTION_ATTEMPTS", 3)?;
        let heartbeat = self.number("RABBIT_HEARTBEAT_INTERVAL", 3_600)?;
        let query = format!("connection_attempts={attempts}&heartbeat_interval={heartbeat}");
        format!("amqp://{user}:{password}@127.0.0.1:{port}?{query}").parse().map_err(Failure::input)
    }

    /// Returns a user or a password, escaped for a URL.
    fn credential(&self, name: &str) -> Result<String, Failure> {
        let Some(Variable { value, .. }) = self.get(name)? else { return Ok("guest".into()) };
        // miros-rabbitmq pastes the value into a URL, so its users may have escaped it already.
        let plain = percent_decode_str(&value).decode_utf8().unwrap_or_else(|_| value.as_str().into());
        Ok(utf8_percent_encode(&plain, ESCAPED).to_string())
    }

    fn number(&self, name: &str, default: u16) -> Result<u16, Failure> {
        let Some(Variable { value, source }) = self.get(name)? else { return Ok(default) };
        let invalid = |_| Failure::Input(anyhow!("{source}: write a whole number up to 65535, such as {default}"));
        value.trim().parse().map_err(invalid)
    }

    fn get(&self, name: &str) -> Result<Option<Variable>, Failure> {
        if let Some(value) = env::var(name).ok().filter(|value| !value.is_empty()) {
            return Ok(Some(Variable { value, source: name.into() }));
        }
        let Some(Assignment { line, value }) = self.assignments.get(name) else { return Ok(None) };
        let source = format!("{}, line {line}: {name}", self.file.display());
        let value = value.clone().map_err(|remedy| Failure::Input(anyhow!("{source}: {remedy}")))?;
        Ok((!value.is_empty()).then_some(Variable { value, source }))
    }
}
