//! A service's mounts, from `volumes`, `tmpfs`, `configs` and `secrets`.

use std::path::Path;

use crate::error::Result;
use crate::host::{Content, Mount};
use crate::node::Node;
use crate::project::Context;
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

pub(crate) fn read(service: &Node, context: &Context) -> Result<Vec<Mount>> {
    let mut mounts: Vec<Mount> = Vec::new();
    for key in ["volumes", "tmpfs", "configs", "secrets"] {
        for item in service.items_at(key) {
            let mount = match key {
                "configs" => grant(item, key, "/", context),
                "secrets" => grant(item, key, "/run/secrets", context),
                "tmpfs" => tmpfs(item, context),
                _ if item.is_map() => long_syntax(item, context),
                _ => short_syntax(item, context),
            }?;
            // Compose keeps the last mount of a target.
            mounts.retain(|earlier| earlier.target != mount.target);
            mounts.push(mount);
        }
    }
    Ok(mounts)
}

fn target(written: impl AsRef<Path>, place: &Node) -> Result<String> {
    let path = paths::normalize(written.as_ref());
    if !path.has_root() || path.parent().is_none() {
        let what = format!("cannot mount at \"{}\"", written.as_ref().display());
        return Err(place.error(what, "write an absolute path other than /"));
    }
    Ok(path.display().to_string())
}

fn short_syntax(item: &Node, context: &Context) -> Result<Mount> {
    let (source, path, modes) = match Vec::from_iter(item.text()?.split(':'))[..] {
        [path] => (None, path, ""),
        [source, path] => (Some(source), path, ""),
        [source, path, modes] => (Some(source), path, modes),
        _ => return Err(item.expected(SHORT_FORM)),
    };
    let content = match source {
        None => None,
        Some("") => return Err(item.expected(SHORT_FORM)),
        Some(path) if path.starts_with(['.', '/', '~']) => Some(Content::Source(context.paths.source(path, item)?)),
        Some(name) => Some(volume(name, item, context)?),
    };
    Ok(Mount {
        target: target(path, item)?,
        content,
        read_only: is_read_only(modes, item, context),
        ..Mount::default()
    })
}

fn tmpfs(item: &Node, context: &Context) -> Result<Mount> {
    let text = item.text()?;
    let (path, modes) = text.split_once(':').unwrap_or((text, ""));
    let read_only = is_read_only(modes, item, context);
    Ok(Mount { target: target(path, item)?, content: Some(Content::Tmpfs(true)), read_only, ..Mount::default() })
}

/// Looks for `ro`, and notes the options that might have mattered.
fn is_read_only(modes: &str, place: &Node, context: &Context) -> bool {
    for mode in modes.split_terminator(',').filter(|mode| !MODES.contains(mode)) {
        context.notes.ignore(place.line, &format!("the mount option {mode}"));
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
    let path = item.require("target")?;
    Ok(Mount {
        target: target(path.text()?, path)?,
        content,
        read_only: item.flag_at("read_only")? == Some(true),
        ..Mount::default()
    })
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
        written => context.paths.source(written, path).map(Content::Source),
    }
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
    refuse_external(definition)?;
    if let Some(driver) = definition.get("driver")
        && driver.text()? != "local"
    {
        return Err(driver.expected("local, or no driver"));
    }
    if let Some(options) = definition.get("driver_opts") {
        let flags = options.text_at("o")?.unwrap_or_default();
        if flags.split(',').any(|flag| flag == "bind") {
            return source(options.require("device")?, context);
        }
        if options.text_at("type")?.is_some_and(|kind| kind != "tmpfs") {
            return Err(options.error(format!("the file system of {name} is not supported"), "remove driver_opts"));
        }
        context.notes.ignore(options.line, "volumes.driver_opts");
    }
    Ok(Content::Volume(definition.text_at("name")?.unwrap_or_else(|| name.to_owned())))
}

/// A config or a secret, whose target is in `folder` unless it is absolute.
fn grant(item: &Node, section: &str, folder: &str, context: &Context) -> Result<Mount> {
    if item.is_map() {
        keys::GRANT.check(item, context.notes)?;
    }
    let name = item.short_or("source")?.text()?;
    let definition = context.definition(section, name, item)?;
    keys::CONTENT.check(definition, context.notes)?;
    refuse_external(definition)?;
    let is_secret = section == "secrets" && context.concealer.is_active();
    let content = match ["file", "content", "environment"].map(|key| definition.get(key)) {
        [Some(file), None, None] => existing_source(file, context)?,
        [None, Some(content), None] => Content::Text(content.text()?.to_owned()),
        [None, None, Some(environment)] => {
            let variable = environment.text()?;
            let unset = || environment.error(format!("the variable {variable} is not set"), "set it, perhaps in .env");
            let lookup = if is_secret { context.lookup_secret } else { context.lookup };
            Content::Text(lookup(variable).ok_or_else(unset)?)
        }
        _ => return Err(definition.error(format!("{name} needs one source"), "give file, content or environment")),
    };
    let path = Path::new(folder).join(item.text_at("target")?.as_deref().unwrap_or(name));
    Ok(Mount { target: target(path, item)?, content: Some(content), read_only: true, is_secret })
}

fn refuse_external(definition: &Node) -> Result<()> {
    if let Some(external) = definition.get("external")
        && (external.is_map() || definition.flag_at("external")? == Some(true))
    {
        let what = format!("{} is external, which is not supported", definition.key);
        return Err(external.error(what, "remove external, or mount a copy of the contents by its path"));
    }
    Ok(())
}
