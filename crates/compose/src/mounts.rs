//! A service's mounts, from `volumes`, `tmpfs`, `configs` and `secrets`.

use std::path::Path;

use crate::error::Result;
use crate::host::{Content, Mount};
use crate::node::Node;
use crate::project::Context;
use crate::variables::Shell;
use crate::{keys, paths};

/// Access, SELinux labels, Docker Desktop's caching and propagation. Only `ro` matters to a copy.
const MODES: [&str; 13] = [
    "ro",
    "rw",
    "z",
    "Z",
    "cached",
    "delegated",
    "consistent",
    "shared",
    "slave",
    "private",
    "rshared",
    "rslave",
    "rprivate",
];
const SHORT_FORM: &str = "TARGET, SOURCE:TARGET or SOURCE:TARGET:ro";

/// The devices that the simulated kernel has.
const DEVICES: [&str; 8] =
    ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/shm", "/dev/stdout", "/dev/stderr"];

pub(crate) fn read(service: &Node, context: &Context) -> Result<Vec<Mount>> {
    let mut items: Vec<(String, &str, &Node)> = Vec::new();
    for key in ["volumes", "tmpfs", "configs", "secrets"] {
        for item in service.items_at(key) {
            // Compose keeps the last mount of a target, so an override file can replace one that would be refused.
            let target = target(key, item)?;
            items.retain(|(earlier, ..)| *earlier != target);
            items.push((target, key, item));
        }
    }
    let mount = |(target, key, item): (String, &str, &Node)| {
        let mount = match key {
            "configs" | "secrets" => grant(item, key, context),
            "tmpfs" => tmpfs(item, context),
            _ if item.is_map() => long_syntax(item, context),
            _ => short_syntax(item, context),
        };
        Ok(Mount { target, ..mount? })
    };
    items.into_iter().map(mount).collect()
}

/// The absolute path at which an item of the list `key` is mounted.
fn target(key: &str, item: &Node) -> Result<String> {
    let written = match key {
        "configs" | "secrets" => item.get("target").map_or(item.short_or("source"), Ok)?.text()?,
        "tmpfs" => item.text()?.split(':').next().unwrap_or_default(),
        _ if item.is_map() => item.require("target")?.text()?,
        _ => short_parts(item)?.1,
    };
    let folder = if key == "secrets" { "/run/secrets" } else { "/" };
    let path = paths::normalize(&Path::new(folder).join(written));
    if written.is_empty() || path.parent().is_none() {
        return Err(item.error(format!("cannot mount at \"{written}\""), "write an absolute path other than /"));
    }
    Ok(path.display().to_string())
}

/// The source, the target and the modes.
fn short_parts(item: &Node) -> Result<(Option<&str>, &str, &str)> {
    match Vec::from_iter(item.text()?.split(':'))[..] {
        [path] => Ok((None, path, "")),
        [source, path] if !source.is_empty() => Ok((Some(source), path, "")),
        [source, path, modes] if !source.is_empty() => Ok((Some(source), path, modes)),
        _ => Err(item.expected(SHORT_FORM)),
    }
}

fn short_syntax(item: &Node, context: &Context) -> Result<Mount> {
    let (source, _, modes) = short_parts(item)?;
    let content = match source {
        None => None,
        Some(path) if path.starts_with(['.', '/', '~']) => Some(copy_of(path, item, context)?),
        Some(name) => Some(volume(name, item, context)?),
    };
    Ok(Mount { content, read_only: is_read_only(modes, item, context), ..Mount::default() })
}

fn tmpfs(item: &Node, context: &Context) -> Result<Mount> {
    let modes = item.text()?.split_once(':').map_or("", |(_, modes)| modes);
    Ok(Mount { content: Some(Content::Tmpfs(true)), read_only: is_read_only(modes, item, context), ..Mount::default() })
}

/// Looks for `ro`, and notes the options that might have mattered.
fn is_read_only(modes: &str, place: &Node, context: &Context) -> bool {
    for mode in modes.split_terminator(',').filter(|mode| !MODES.contains(mode)) {
        context.notes.ignore(place, &format!("the mount option {mode}"));
    }
    modes.split(',').any(|mode| mode == "ro")
}

fn long_syntax(item: &Node, context: &Context) -> Result<Mount> {
    keys::MOUNT.check(item, context.notes)?;
    if let Some(options) = item.get("volume") {
        keys::VOLUME_OPTIONS.check(options, context.notes)?;
    }
    let kind = item.require("type")?;
    let content = match kind.text()? {
        "volume" => item.text_at("source")?.map(|name| volume(&name, item, context)).transpose()?,
        "bind" => Some(bind(item, context)?),
        "tmpfs" => Some(Content::Tmpfs(true)),
        _ => return Err(kind.expected("volume, bind or tmpfs")),
    };
    let subpath = item.get("volume").map(|options| options.text_at("subpath")).transpose()?.flatten();
    let (content, subpath) = match (content, subpath) {
        (Some(Content::Source(folder)), Some(part)) => (Some(Content::Source(format!("{folder}/{part}"))), None),
        other => other,
    };
    Ok(Mount { content, subpath, read_only: item.flag_at("read_only")? == Some(true), ..Mount::default() })
}

fn bind(item: &Node, context: &Context) -> Result<Content> {
    let path = item.require("source")?;
    if let Some(options) = item.get("bind") {
        keys::BIND_OPTIONS.check(options, context.notes)?;
        if options.flag_at("create_host_path")? == Some(false) {
            return existing_source(path, context);
        }
    }
    source(path, context)
}

fn source(path: &Node, context: &Context) -> Result<Content> {
    match path.text()? {
        "" => Err(path.expected("a path")),
        written => copy_of(written, path, context),
    }
}

fn copy_of(written: &str, place: &Node, context: &Context) -> Result<Content> {
    if let Some(device) = DEVICES.iter().find(|device| Path::new(device) == Path::new(written)) {
        return Ok(Content::Device(device.to_string()));
    }
    let source = context.paths.source(written, place)?;
    if source.is_none() {
        let what = format!("{written} is a socket, a device or a part of the kernel, and cannot be copied");
        context.notes.refuse(place, what, "remove the mount");
    }
    Ok(Content::Source(source.unwrap_or_default()))
}

fn existing_source(path: &Node, context: &Context) -> Result<Content> {
    let written = path.text()?;
    if !context.paths.resolve(written, path)?.exists() {
        return Err(path.error(format!("{written} does not exist"), "create it, or correct the path"));
    }
    source(path, context)
}

fn volume(name: &str, place: &Node, context: &Context) -> Result<Content> {
    if name.contains('/') {
        return Err(place.error(format!("{name} is not the name of a volume"), format!("for a path, write ./{name}")));
    }
    let definition = context.definition("volumes", name, place)?;
    keys::VOLUME.check(definition, context.notes)?;
    if is_external(definition)? {
        context.notes.add(definition, "an external volume starts empty");
    }
    if let Some(driver) = definition.text_at("driver")?.filter(|driver| driver != "local") {
        let what = format!("the volume driver {driver} is not supported");
        context.notes.refuse(definition.require("driver")?, what, keys::REMOVE);
    }
    if let Some(options) = definition.get("driver_opts") {
        let flags = options.text_at("o")?.unwrap_or_default();
        if flags.split(',').any(|flag| flag == "bind") {
            return source(options.require("device")?, context);
        }
        if options.text_at("type")?.is_some_and(|kind| kind != "tmpfs") {
            context.notes.refuse(options, format!("the file system of {name} is not supported"), "remove driver_opts");
        }
        context.notes.ignore(options, "volumes.driver_opts");
    }
    // Docker calls a volume without a `name` PROJECT_KEY.
    let name = definition.text_at("name")?.unwrap_or_else(|| name.to_owned());
    Ok(Content::Volume(name.strip_prefix(&format!("{}_", context.name)).unwrap_or(&name).to_owned()))
}

/// A config or a secret.
fn grant(item: &Node, section: &str, context: &Context) -> Result<Mount> {
    if item.is_map() {
        keys::GRANT.check(item, context.notes)?;
    }
    let name = item.short_or("source")?.text()?;
    let definition = context.definition(section, name, item)?;
    keys::CONTENT.check(definition, context.notes)?;
    if is_external(definition)? {
        let what = format!("{name} is external, which is not supported");
        context.notes.refuse(definition.require("external")?, what, "give its contents as a file");
        return Ok(Mount::default());
    }
    let is_secret = section == "secrets";
    let content = match ["file", "content", "environment"].map(|key| definition.get(key)) {
        [Some(file), None, None] => existing_source(file, context)?,
        [None, Some(content), None] => Content::Text(content.text()?.to_owned()),
        [None, None, Some(environment)] => {
            let variable = environment.text()?;
            let unset = || environment.error(format!("the variable {variable} is not set"), "set it, perhaps in .env");
            let lookup = if is_secret { Shell::secret } else { Shell::value };
            Content::Text(lookup(context.shell, &environment.source.defaults, variable).ok_or_else(unset)?)
        }
        _ => return Err(definition.error(format!("{name} needs one source"), "give file, content or environment")),
    };
    Ok(Mount { content: Some(content), read_only: true, is_secret, ..Mount::default() })
}

fn is_external(definition: &Node) -> Result<bool> {
    Ok(definition.get("external").is_some_and(Node::is_map) || definition.flag_at("external")? == Some(true))
}
