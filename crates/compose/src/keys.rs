//! Which keys of the specification are read, ignored and refused.

use crate::error::{Result, suggest};
use crate::node::Node;
use crate::notes::Notes;

pub(crate) const FLATTEN: &str = "make one file with: docker compose config > flat.yaml";
pub(crate) const REMOVE: &str = "remove it, or put the service in a profile";

/// The keys of one kind of mapping, separated by spaces.
pub(crate) struct Keys {
    /// What stands before a key in messages.
    prefix: &'static str,
    read: &'static str,
    ignored: &'static str,
    /// Keys, and what to do instead.
    refused: &'static [(&'static str, &'static str)],
}

impl Keys {
    /// Notes the ignored keys of `mapping`, and fails at a refused or unknown one.
    pub(crate) fn check(&self, mapping: &Node, notes: &Notes) -> Result<()> {
        for entry in mapping.entries()? {
            let is_in = |keys: &str| keys.split_whitespace().any(|key| key == entry.key);
            let name = format!("{}{}", self.prefix, entry.key);
            if is_in(self.ignored) {
                notes.ignore(entry.line, &name);
            } else if let Some((_, advice)) = self.refused.iter().find(|(keys, _)| is_in(keys)) {
                if !mapping.items_at(&entry.key).is_empty() {
                    return Err(entry.error(format!("{name} is not supported"), *advice));
                }
            } else if !is_in(self.read) && !entry.key.starts_with("x-") {
                let known = self.read.split_whitespace().chain(self.ignored.split_whitespace());
                let advice = suggest(&entry.key, known, "check its indentation; keys of your own start with x-");
                return Err(entry.error(format!("unknown key {name}"), advice));
            }
        }
        Ok(())
    }
}

pub(crate) const TOP: Keys = Keys {
    prefix: "",
    read: "version name services networks volumes configs secrets",
    ignored: "",
    refused: &[("include", FLATTEN), ("models", REMOVE)],
};

pub(crate) const SERVICE: Keys = Keys {
    prefix: "",
    read: "cap_add cap_drop command configs container_name depends_on deploy entrypoint env_file environment expose extra_hosts \
        group_add healthcheck hostname image ipc links network_mode networks platform post_start profiles \
        restart scale secrets stop_signal tmpfs user volumes working_dir",
    ignored: "annotations attach blkio_config build cgroup cgroup_parent cpu_count cpu_percent \
        cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset develop device_cgroup_rules \
        dns dns_opt dns_search domainname init isolation label_file labels logging mac_address mem_limit \
        mem_reservation mem_swappiness memswap_limit oom_kill_disable oom_score_adj pids_limit ports \
        privileged pull_policy pull_refresh_after read_only runtime security_opt shm_size stdin_open \
        stop_grace_period storage_opt sysctls tty ulimits userns_mode",
    refused: &[
        ("extends", FLATTEN),
        ("volumes_from", "mount a named volume in both services"),
        ("pre_start", "make it a service, and depend on it with service_completed_successfully"),
        ("pre_stop", "handle the stop signal in the entry point"),
        ("credential_spec devices external_links gpus models pid provider use_api_socket uts", REMOVE),
    ],
};

pub(crate) const DEPLOY: Keys = Keys {
    prefix: "deploy.",
    read: "replicas restart_policy",
    ignored: "endpoint_mode labels mode placement resources rollback_config update_config",
    refused: &[],
};

pub(crate) const RESTART_POLICY: Keys =
    Keys { prefix: "deploy.restart_policy.", read: "condition", ignored: "delay max_attempts window", refused: &[] };

pub(crate) const HEALTHCHECK: Keys = Keys {
    prefix: "healthcheck.",
    read: "disable interval test timeout",
    ignored: "retries start_interval start_period",
    refused: &[],
};

pub(crate) const HOOK: Keys =
    Keys { prefix: "post_start.", read: "command environment privileged user working_dir", ignored: "", refused: &[] };

pub(crate) const DEPENDENCY: Keys =
    Keys { prefix: "depends_on.", read: "condition required", ignored: "restart", refused: &[] };

pub(crate) const ENV_FILE: Keys = Keys { prefix: "env_file.", read: "format path required", ignored: "", refused: &[] };

pub(crate) const NETWORK: Keys = Keys {
    prefix: "networks.",
    read: "name",
    ignored: "attachable driver driver_opts enable_ipv4 enable_ipv6 external internal ipam labels",
    refused: &[],
};

pub(crate) const ATTACHMENT: Keys = Keys {
    prefix: "networks.",
    read: "aliases ipv4_address",
    ignored: "driver_opts gw_priority interface_name link_local_ips mac_address priority",
    refused: &[("ipv6_address", "use ipv4_address")],
};

pub(crate) const VOLUME: Keys =
    Keys { prefix: "volumes.", read: "driver driver_opts external name", ignored: "labels", refused: &[] };

pub(crate) const MOUNT: Keys = Keys {
    prefix: "volumes.",
    read: "bind read_only source target type volume",
    ignored: "consistency tmpfs",
    refused: &[("image", "mount a folder instead")],
};

pub(crate) const BIND_OPTIONS: Keys =
    Keys { prefix: "volumes.bind.", read: "create_host_path", ignored: "propagation recursive selinux", refused: &[] };

pub(crate) const VOLUME_OPTIONS: Keys = Keys {
    prefix: "volumes.volume.",
    read: "",
    ignored: "labels nocopy",
    refused: &[("subpath", "use a volume of its own")],
};

pub(crate) const CONTENT: Keys = Keys {
    prefix: "",
    read: "content environment external file name",
    ignored: "labels",
    refused: &[("driver driver_opts template_driver", "give the contents as a file")],
};

pub(crate) const GRANT: Keys = Keys { prefix: "", read: "source target", ignored: "gid mode uid", refused: &[] };
