//! A service's variables, from `environment` and `env_file`.

use crate::env_file::{self, Variables};
use crate::error::Result;
use crate::node::Node;
use crate::project::Context;
use crate::secrets::RAW;
use crate::{files, keys};

/// Returns the variables, and the names that `environment` lists without a value. Docker removes those from the image's.
pub(crate) fn read(service: &Node, context: &Context) -> Result<(Variables, Vec<String>)> {
    let mut declared = Variables::new();
    let mut unset = Vec::new();
    for entry in service.pairs_at("environment", &['='])? {
        if entry.key.is_empty() {
            continue;
        }
        if !entry.is_null() {
            declared.insert(entry.key.clone(), entry.text()?.to_owned());
        } else if let Some(value) = context.shell.value(&entry.source.defaults, &entry.key) {
            declared.insert(entry.key, value);
        } else {
            unset.push(entry.key);
        }
    }
    let mut variables = Variables::new();
    for item in service.items_at("env_file") {
        add_file(item, &declared, &mut variables, context)?;
    }
    // By the specification, `environment` wins over the files even where it is empty or undefined.
    for name in &unset {
        variables.remove(name);
    }
    variables.extend(declared);
    unset.retain(|name| !variables.contains_key(name));
    Ok((variables, unset))
}

fn add_file(item: &Node, declared: &Variables, variables: &mut Variables, context: &Context) -> Result<()> {
    if item.is_map() {
        keys::ENV_FILE.check(item, context.notes)?;
    }
    let written = item.short_or("path")?.text()?;
    let path = context.paths.resolve(written, item)?;
    if !path.exists() {
        return match item.flag_at("required")? {
            Some(false) => Ok(()),
            _ => Err(item.error(format!("{written} does not exist"), "create it, or add required: false")),
        };
    }
    // The usual way to turn an env file off is `${FILE:-/dev/null}`.
    let text = if written == "/dev/null" { String::new() } else { files::read(&path)? };
    let outer = |name: &str| context.shell.value(&item.source.defaults, name).or_else(|| declared.get(name).cloned());
    let before = variables.clone();
    let parsed = match item.get("format") {
        None => env_file::parse(&text, &context.paths.short_name(&path), &outer, variables, context.notes),
        Some(format) if format.text()? == "raw" => env_file::parse_raw(&text, &outer, variables),
        Some(format) => return Err(format.expected("raw, or no format")),
    };
    parsed.map_err(|error| error.in_file(&path))?;
    let file = format!("{}{}", if item.get("format").is_some() { RAW } else { "" }, context.paths.relative(&path));
    for (name, value) in variables.iter_mut().filter(|(name, value)| before.get(*name) != Some(value)) {
        *value = context.shell.concealer.screen(name, std::mem::take(value), Some(&file));
    }
    Ok(())
}
