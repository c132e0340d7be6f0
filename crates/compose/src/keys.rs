//! Which keys of the specification are read, ignored and refused.

use crate::error::{Result, suggest};
use crate::node::Node;
use crate::notes::Notes;
use crate::options;

pub(crate) const REMOVE: &str = "remove it";

/// The keys of one kind of mapping, separated by spaces.
pub(crate) struct Keys {
    /// What stands before a key in messages.
    prefix: &'static str,
    /// With those that mean nothing to a running program, such as `labels`.
    read: &'static str,
    ignored: &'static str,
    /// Keys, and what to do instead.
    refused: &'static [(&'static str, &'static str)],
}

impl Keys {
    /// Notes the ignored and the refused keys of `mapping`, and fails at an unknown one.
    pub(crate) fn check(&self, mapping: &Node, notes: &Notes) -> Result<()> {
        for entry in mapping.entries()? {
            let is_in = |keys: &str| keys.split_whitespace().any(|key| key == entry.key);
            let name = format!("{}{}", self.prefix, entry.key);
            if is_in(self.ignored) {
                notes.ignore(entry, &name);
            } else if let Some((_, advice)) = self.refused.iter().find(|(keys, _)| is_in(keys)) {
                if !mapping.items_at(&entry.key).is_empty() {
                    notes.refuse(entry, format!("{name} is not supported"), advice);
                }
            } else if is_misspelt_extension(&entry.key) {
                return Err(entry.error(format!("unknown key {name}"), format!("did you mean {}?", options::EXTENSION)));
            } else if !is_in(self.read) && !entry.key.starts_with("x-") {
                let known = self.read.split_whitespace().chain(self.ignored.split_whitespace());
                let advice = suggest(&entry.key, known, "check its indentation; keys of your own start with x-");
                return Err(entry.error(format!("unknown key {name}"), advice));
            }
        }
        Ok(())
    }
}

/// Whether a key is probably meant to be ours. As an extension of the user's, it would drop their tests unnoticed.
fn is_misspelt_extension(key: &str) -> bool {
    key != options::EXTENSION && strsim::levenshtein(&key.to_lowercase(), options::EXTENSION) <= 2
}

pub(crate) const TOP: Keys = Keys {
    prefix: "",
    read: "version name include services networks volumes configs secrets models",
    ignored: "",
    refused: &[],
};

pub(crate) const INCLUDE: Keys =
    Keys { prefix: "include.", read: "env_file path project_directory", ignored: "", refused: &[] };

pub(crate) const EXTENDS: Keys = Keys { prefix: "extends.", read: "file service", ignored: "", refused: &[] };

pub(crate) const SERVICE: Keys = Keys {
    prefix: "",
    read: "annotations attach build cap_add cap_drop command configs container_name depends_on deploy develop \
        domainname entrypoint env_file environment expose extends extra_hosts group_add healthcheck hostname image \
        init label_file labels links logging network_mode networks platform ports post_start profiles \
        pull_policy pull_refresh_after read_only restart scale secrets stop_grace_period stop_signal tmpfs user \
        volumes volumes_from working_dir",
    ignored: "blkio_config cgroup cgroup_parent cpu_count cpu_percent cpu_period cpu_quota cpu_rt_period \
        cpu_rt_runtime cpu_shares cpus cpuset device_cgroup_rules dns dns_opt dns_search ipc isolation \
        mac_address mem_limit mem_reservation mem_swappiness memswap_limit oom_kill_disable oom_score_adj pids_limit \
        privileged runtime security_opt shm_size stdin_open storage_opt sysctls tty ulimits userns_mode uts",
    refused: &[
        ("pre_start", "make it a service, and depend on it with service_completed_successfully"),
        ("pre_stop", "handle the stop signal in the entry point"),
        ("credential_spec devices external_links gpus models pid provider use_api_socket", REMOVE),
    ],
};

pub(crate) const EXTENSION: Keys = Keys {
    prefix: "x-rumormill.",
    read: "crashes keeps_address may_die power_cuts role_check",
    ignored: "",
    refused: &[],
};

pub(crate) const DEPLOY: Keys = Keys {
    prefix: "deploy.",
    read: "labels replicas restart_policy",
    ignored: "endpoint_mode mode placement resources rollback_config update_config",
    refused: &[],
};

pub(crate) const RESTART_POLICY: Keys =
    Keys { prefix: "deploy.restart_policy.", read: "condition max_attempts", ignored: "delay window", refused: &[] };

pub(crate) const HEALTHCHECK: Keys = Keys {
    prefix: "healthcheck.",
    read: "disable interval retries start_interval start_period test timeout",
    ignored: "",
    refused: &[],
};

pub(crate) const HOOK: Keys =
    Keys { prefix: "post_start.", read: "command environment privileged user working_dir", ignored: "", refused: &[] };

pub(crate) const DEPENDENCY: Keys =
    Keys { prefix: "depends_on.", read: "condition required restart", ignored: "", refused: &[] };

pub(crate) const ENV_FILE: Keys = Keys { prefix: "env_file.", read: "format path required", ignored: "", refused: &[] };

pub(crate) const NETWORK: Keys = Keys {
    prefix: "networks.",
    read: "attachable driver external internal labels name",
    ignored: "driver_opts enable_ipv4 enable_ipv6 ipam",
    refused: &[],
};

pub(crate) const ATTACHMENT: Keys = Keys {
    prefix: "networks.",
    read: "aliases ipv4_address",
    ignored: "driver_opts gw_priority interface_name link_local_ips mac_address priority",
    refused: &[("ipv6_address", "use ipv4_address")],
};

pub(crate) const VOLUME: Keys =
    Keys { prefix: "volumes.", read: "driver driver_opts external labels name", ignored: "", refused: &[] };

pub(crate) const MOUNT: Keys = Keys {
    prefix: "volumes.",
    read: "bind consistency read_only source target type volume",
    ignored: "tmpfs",
    refused: &[("image", "mount a folder instead")],
};

pub(crate) const BIND_OPTIONS: Keys =
    Keys { prefix: "volumes.bind.", read: "create_host_path", ignored: "propagation recursive selinux", refused: &[] };

pub(crate) const VOLUME_OPTIONS: Keys =
    Keys { prefix: "volumes.volume.", read: "labels subpath", ignored: "nocopy", refused: &[] };

pub(crate) const CONTENT: Keys = Keys {
    prefix: "",
    read: "content environment external file labels name",
    ignored: "",
    refused: &[("driver driver_opts template_driver", "give the contents as a file")],
};

pub(crate) const GRANT: Keys = Keys { prefix: "", read: "source target", ignored: "gid mode uid", refused: &[] };
