//! Reads an image's configuration: `config.md` of the OCI specification, with Docker's additions.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::digest::Digest;
use super::{damaged, limits};
use crate::{Config, HealthCheck, HealthTolerance};

pub const PLATFORM: &str = "linux/amd64";

pub struct Configuration {
    pub config: Config,
    pub health_tolerance: HealthTolerance,
    /// The digests of the uncompressed layers, lowest first.
    pub layers: Vec<Digest>,
}

#[derive(Deserialize)]
struct Document {
    os: String,
    architecture: String,
    config: Option<Defaults>,
    rootfs: Root,
}

#[derive(Deserialize)]
struct Root {
    diff_ids: Option<Vec<Digest>>,
}

/// Go writes `null` for an empty list, so every field is optional.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Defaults {
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    env: Option<Vec<String>>,
    working_dir: Option<String>,
    user: Option<String>,
    volumes: Option<BTreeMap<String, IgnoredAny>>,
    stop_signal: Option<String>,
    healthcheck: Option<Check>,
}

/// Times are in nanoseconds, and 0 stands for the default.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Check {
    test: Option<Vec<String>>,
    interval: Option<u64>,
    timeout: Option<u64>,
    start_period: Option<u64>,
    start_interval: Option<u64>,
    retries: Option<i64>,
}

fn duration(nanoseconds: Option<u64>) -> Option<Duration> {
    nanoseconds.filter(|&it| it > 0).map(Duration::from_nanos)
}

impl Check {
    fn tolerance(&self) -> HealthTolerance {
        HealthTolerance {
            retries: self.retries.filter(|&it| it > 0).map(|it| it.try_into().unwrap_or(u32::MAX)),
            start_period: duration(self.start_period),
            start_interval: duration(self.start_interval),
        }
    }
}

pub fn parse_json<T: DeserializeOwned>(text: &[u8]) -> io::Result<T> {
    serde_json::from_slice(text).map_err(|error| damaged(format!("invalid JSON: {error}")))
}

pub fn other_platform(found: &str) -> io::Error {
    let advice = format!("pull or build it with --platform {PLATFORM}, and save it again");
    io::Error::other(format!("the image is for {}, not {PLATFORM}; {advice}", found.escape_debug()))
}

impl Configuration {
    pub fn parse(text: &[u8]) -> io::Result<Self> {
        let document: Document = parse_json(text)?;
        let platform = format!("{}/{}", document.os, document.architecture);
        if platform != PLATFORM {
            return Err(other_platform(&platform));
        }
        let layers = document.rootfs.diff_ids.unwrap_or_default();
        limits::LAYERS.check(layers.len() as u64)?;
        let defaults = document.config.unwrap_or_default();
        let health_tolerance = defaults.healthcheck.as_ref().map(Check::tolerance).unwrap_or_default();
        let config = Config {
            entrypoint: defaults.entrypoint.unwrap_or_default(),
            command: defaults.cmd.unwrap_or_default(),
            environment: defaults.env.unwrap_or_default(),
            working_dir: defaults.working_dir.unwrap_or_default(),
            user: defaults.user.unwrap_or_default(),
            volumes: defaults.volumes.unwrap_or_default().into_keys().collect(),
            stop_signal: defaults.stop_signal.unwrap_or_default(),
            health_check: defaults.healthcheck.and_then(health_check),
        };
        Ok(Self { config, health_tolerance, layers })
    }
}

fn health_check(check: Check) -> Option<HealthCheck> {
    let test = check.test?;
    let (form, words) = test.split_first().filter(|(_, words)| !words.is_empty())?;
    let mut command = match form.as_str() {
        "CMD" => Vec::new(),
        // Docker does not copy an image's `SHELL` to its containers.
        "CMD-SHELL" => vec!["/bin/sh".into(), "-c".into()],
        _ => return None,
    };
    command.extend_from_slice(words);
    Some(HealthCheck { command, interval: duration(check.interval), timeout: duration(check.timeout) })
}
