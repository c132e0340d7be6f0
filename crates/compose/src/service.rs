//! Reads what a service says about itself, and makes a host of each replica.

use rumormill_core::plan::HOSTS_MAX;

use crate::dependencies::{self, Lender};
use crate::error::Result;
use crate::host::ServiceHost;
use crate::node::Node;
use crate::options::EXTENSION;
use crate::project::Context;
use crate::{environment, keys, lifecycle, mounts, words};

pub(crate) struct Service<'a> {
    pub node: &'a Node,
    pub host: ServiceHost,
    pub replicas: usize,
    /// The services whose network or volumes it uses.
    pub lenders: Vec<Lender>,
}

impl<'a> Service<'a> {
    pub(crate) fn read(node: &'a Node, context: &Context) -> Result<Self> {
        let notes = context.notes;
        check_name(node)?;
        keys::SERVICE.check(node, notes)?;
        check_platform(node, context)?;
        let (image, other_images) = images(node, context)?;
        let (restart, restarts_max) = lifecycle::restart(node, notes)?;
        let command = |key| node.get(key).map(|command| words::read(command, notes)).transpose();
        let (environment, unset) = environment::read(node, context)?;
        let mut host = ServiceHost {
            name: node.key.clone(),
            image,
            other_images,
            is_built: node.get("build").is_some(),
            image_folder: context.paths.image_folder(),
            entrypoint: command("entrypoint")?,
            command: command("command")?,
            environment,
            unset,
            user: node.text_at("user")?,
            groups: node.texts_at("group_add")?,
            capabilities: node.texts_at("cap_add")?,
            dropped_capabilities: node.texts_at("cap_drop")?,
            working_dir: node.text_at("working_dir")?,
            hostname: node.text_at("hostname")?,
            domainname: node.text_at("domainname")?,
            restart,
            restarts_max,
            init: node.flag_at("init")? == Some(true),
            read_only: node.flag_at("read_only")? == Some(true),
            stop_grace_period: node.get("stop_grace_period").map(lifecycle::duration).transpose()?,
            stop_signal: node.get("stop_signal").map(lifecycle::signal).transpose()?,
            ready: node.get("healthcheck").map(|check| lifecycle::health_check(check, notes)).transpose()?,
            mounts: mounts::read(node, context)?,
            is_server: ["ports", "expose"].iter().any(|key| !node.items_at(key).is_empty()),
            test: context.selection.test_of(&node.key, &context.shell.concealer),
            from_compose: true,
            ..ServiceHost::default()
        };
        // Docker takes `[""]` for no entry point.
        if let Some(entrypoint) = host.entrypoint.as_mut().filter(|words| **words == [""]) {
            entrypoint.clear();
        }
        for hook in node.items_at("post_start") {
            host.post_start.push(lifecycle::hook(hook, &host, context)?);
        }
        if let Some(extension) = node.get(EXTENSION) {
            keys::EXTENSION.check(extension, notes)?;
            host.role_check = extension.flag_at("role_check")? == Some(true);
            host.may_die = extension.flag_at("may_die")? == Some(true);
            host.keeps_address = extension.flag_at("keeps_address")? == Some(true);
            host.power_cuts = extension.flag_at("power_cuts")?;
            host.crashes = extension.flag_at("crashes")?;
        }
        Ok(Self { node, host, replicas: replicas(node, context)?, lenders: dependencies::lenders(node, context)? })
    }

    pub(crate) fn host_names(&self) -> Vec<String> {
        match self.replicas {
            1 => vec![self.host.name.clone()],
            count => (1..=count).map(|number| format!("{}-{number}", self.host.name)).collect(),
        }
    }

    pub(crate) fn hosts(&self, project: &str) -> impl Iterator<Item = ServiceHost> {
        (1..).zip(self.host_names()).map(move |(number, name)| {
            let service = &self.host.name;
            let mut host = ServiceHost { name, ..self.host.clone() };
            host.add_alias(service.clone());
            // The names that Docker Compose and podman-compose give a container.
            if self.node.get("container_name").is_none() && !project.is_empty() {
                host.add_alias(format!("{project}-{service}-{number}"));
                host.add_alias(format!("{project}_{service}_{number}"));
            }
            host
        })
    }
}

fn check_name(service: &Node) -> Result<()> {
    let name = &service.key;
    if name.is_empty() || !name.chars().all(|next| next.is_ascii_alphanumeric() || "._-".contains(next)) {
        return Err(service.error(format!("\"{name}\" cannot name a service"), "use letters, digits and . _ -"));
    }
    Ok(())
}

fn check_platform(service: &Node, context: &Context) -> Result<()> {
    let Some(platform) = service.text_at("platform")? else { return Ok(()) };
    match Vec::from_iter(platform.to_lowercase().split('/'))[..] {
        ["linux" | "amd64" | "x86_64"] | ["linux", "amd64" | "x86_64" | "x86-64", ..] => {}
        _ => {
            let what = format!("the platform {platform} is not supported");
            context.notes.refuse(service.require("platform")?, what, "use an image for linux/amd64");
        }
    }
    Ok(())
}

/// The name of its image, and the others that it may have. podman-compose builds `PROJECT_SERVICE`.
fn images(service: &Node, context: &Context) -> Result<(String, Vec<String>)> {
    let built = |separator: &str| [context.name, &service.key.to_lowercase()].join(separator);
    match service.text_at("image")? {
        Some(image) => Ok((image, Vec::new())),
        None if service.get("build").or(service.get("provider")).is_some() => Ok((built("-"), vec![built("_")])),
        None => Err(service.error(format!("{} has no image", service.key), "add the key image or build")),
    }
}

fn replicas(service: &Node, context: &Context) -> Result<usize> {
    let deploy = service.get("deploy");
    if let Some(deploy) = deploy {
        keys::DEPLOY.check(deploy, context.notes)?;
    }
    let node = match (service.get("scale"), deploy.and_then(|deploy| deploy.get("replicas"))) {
        (Some(scale), Some(replicas)) if scale.text()? != replicas.text()? => {
            return Err(scale.error("scale and deploy.replicas differ", "remove one of them"));
        }
        (Some(node), _) | (_, Some(node)) => node,
        (None, None) => return Ok(1),
    };
    match node.text()?.parse() {
        Ok(2..) if service.get("container_name").is_some() => {
            Err(node.error("replicas cannot share a container_name", "remove container_name"))
        }
        Ok(count @ 0..=HOSTS_MAX) => Ok(count),
        _ => Err(node.expected(&format!("a number from 0 to {HOSTS_MAX}"))),
    }
}
