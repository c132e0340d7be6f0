//! What a service becomes, and its form in JSON.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Not;

use serde::Serialize;

use crate::har::Har;

#[derive(Clone, Default, Serialize)]
pub(crate) struct ServiceHost {
    pub name: String,
    pub image: String,
    #[serde(skip_serializing_if = "Not::not")]
    pub is_built: bool,
    /// Further names that its image may have.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_images: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_folder: Option<String>,
    /// Always set: the texts of a service have no placeholders, and it is not its own judge.
    pub from_compose: bool,
    /// `None` keeps the image's, and an empty list clears it. So does `command`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entrypoint: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<Vec<String>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// The variables that it does not get from its image either.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unset: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub capabilities: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dropped_capabilities: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub working_dir: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hostname: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub domainname: Option<String>,
    /// The host whose network it shares, or `host` or `none`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network_of: Option<String>,
    /// Its networks, unless all services reach each other.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<Ipv4Addr>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub extra_hosts: BTreeMap<String, IpAddr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart: Option<Restart>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restarts_max: Option<u32>,
    #[serde(skip_serializing_if = "Not::not")]
    pub init: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_signal: Option<String>,
    /// In seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_grace_period: Option<f64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after_start: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after_exit: Vec<String>,
    /// Those of `after` and `after_exit` that have `required: false`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub optional: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<Ready>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub post_start: Vec<Vec<String>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mounts: Vec<Mount>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes_from: Vec<VolumesFrom>,
    #[serde(skip_serializing_if = "Not::not")]
    pub read_only: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub is_server: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test: Option<Test>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub har: Option<Har>,
    #[serde(skip_serializing_if = "Not::not")]
    pub role_check: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub may_die: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub power_cuts: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crashes: Option<bool>,
    #[serde(skip_serializing_if = "Not::not")]
    pub keeps_address: bool,
}

impl ServiceHost {
    pub(crate) fn add_alias(&mut self, alias: String) {
        if alias != self.name && !self.aliases.contains(&alias) {
            self.aliases.push(alias);
        }
    }
}

/// The team's tests: the service's own command, or another that runs in it.
#[derive(Clone, Serialize)]
#[serde(untagged)]
pub(crate) enum Test {
    Own(bool),
    Command(Vec<String>),
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Restart {
    No,
    OnFailure,
    Always,
}

#[derive(Clone, Serialize)]
#[serde(untagged)]
pub(crate) enum Ready {
    #[serde(serialize_with = "as_false")]
    Disabled,
    /// Times are in seconds. What is absent comes from the image.
    Check {
        #[serde(skip_serializing_if = "Option::is_none")]
        command: Option<Vec<String>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        interval: Option<f64>,
        #[serde(skip_serializing_if = "Option::is_none")]
        timeout: Option<f64>,
        #[serde(skip_serializing_if = "Option::is_none")]
        retries: Option<u32>,
        #[serde(skip_serializing_if = "Option::is_none")]
        start_period: Option<f64>,
        #[serde(skip_serializing_if = "Option::is_none")]
        start_interval: Option<f64>,
    },
}

#[derive(Clone, Default, Serialize)]
pub(crate) struct Mount {
    pub target: String,
    /// `None` is an anonymous volume.
    #[serde(flatten)]
    pub content: Option<Content>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subpath: Option<String>,
    #[serde(skip_serializing_if = "Not::not")]
    pub read_only: bool,
    /// Whether output that has the contents of its source is to be masked.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_secret: bool,
}

#[derive(Clone, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Content {
    Volume(String),
    Source(String),
    Text(String),
    Device(String),
    Tmpfs(bool),
}

#[derive(Clone, Serialize)]
pub(crate) struct VolumesFrom {
    pub host: String,
    #[serde(skip_serializing_if = "Not::not")]
    pub read_only: bool,
}

fn as_false<S: serde::Serializer>(serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_bool(false)
}
