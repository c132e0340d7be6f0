//! Reads what a service says about itself, and makes a host of each replica.

use crate::error::Result;
use crate::host::ServiceHost;
use crate::node::Node;
use crate::project::{Context, HOSTS_MAX};
use crate::{environment, keys, lifecycle, mounts, words};

/// Keys that can join another container's namespace, and their values that do no harm.
const NAMESPACES: [(&str, &[&str]); 2] =
    [("network_mode", &["bridge", "default"]), ("ipc", &["private", "shareable", "host"])];

pub(crate) struct Service<'a> {
    pub node: &'a Node,
    pub host: ServiceHost,
    pub replicas: usize,
}

impl<'a> Service<'a> {
    pub(crate) fn read(node: &'a Node, context: &Context) -> Result<Self> {
        let notes = context.notes;
        check_name(node)?;
        keys::SERVICE.check(node, notes)?;
        check_namespaces(node, context)?;
        check_platform(node)?;
        let command = |key| node.get(key).map(|command| words::read(command, notes)).transpose();
        let mut host = ServiceHost {
            name: node.key.clone(),
            image: image(node, context)?,
            image_folder: context.paths.image_folder(),
            entrypoint: command("entrypoint")?,
            command: command("command")?,
            environment: environment::read(node, context)?,
            user: node.text_at("user")?,
            groups: node.texts_at("group_add")?,
            capabilities: node.texts_at("cap_add")?,
            dropped_capabilities: node.texts_at("cap_drop")?,
            working_dir: node.text_at("working_dir")?,
            hostname: node.text_at("hostname")?,
            restart: lifecycle::restart(node, notes)?,
            stop_signal: node.get("stop_signal").map(lifecycle::signal).transpose()?,
            ready: node.get("healthcheck").map(|check| lifecycle::health_check(check, notes)).transpose()?,
            mounts: mounts::read(node, context)?,
            is_server: ["ports", "expose"].iter().any(|key| !node.items_at(key).is_empty()),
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
        Ok(Self { node, host, replicas: replicas(node, context)? })
    }

    pub(crate) fn host_names(&self) -> Vec<String> {
        match self.replicas {
            1 => vec![self.host.name.clone()],
            count => (1..=count).map(|number| format!("{}-{number}", self.host.name)).collect(),
        }
    }

    pub(crate) fn hosts(&self) -> impl Iterator<Item = ServiceHost> {
        self.host_names().into_iter().map(|name| {
            let mut host = ServiceHost { name, ..self.host.clone() };
            host.add_alias(self.host.name.clone());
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

fn check_namespaces(service: &Node, context: &Context) -> Result<()> {
    for (key, harmless) in NAMESPACES {
        let Some(mode) = service.text_at(key)? else { continue };
        let place = service.require(key)?;
        if !harmless.contains(&mode.as_str()) {
            return Err(place.error(format!("{key}: {mode} is not supported"), keys::REMOVE));
        }
        context.notes.ignore(place.line, key);
    }
    Ok(())
}

fn check_platform(service: &Node) -> Result<()> {
    let Some(platform) = service.text_at("platform")? else { return Ok(()) };
    match Vec::from_iter(platform.to_lowercase().split('/'))[..] {
        ["linux" | "amd64" | "x86_64"] | ["linux", "amd64" | "x86_64" | "x86-64", ..] => Ok(()),
        _ => {
            let what = format!("the platform {platform} is not supported");
            Err(service.require("platform")?.error(what, "use an image for linux/amd64"))
        }
    }
}

fn image(service: &Node, context: &Context) -> Result<String> {
    match service.text_at("image")? {
        Some(image) => Ok(image),
        None if service.get("build").is_some() => Ok(format!("{}-{}", context.name, service.key)),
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
