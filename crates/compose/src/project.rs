//! Takes a whole file through the stages: variables, profiles, services, networks and dependencies.

use std::path::Path;

use crate::env_file::{self, Variables};
use crate::error::{Result, suggest};
use crate::host::ServiceHost;
use crate::interpolation::{Interpolation, Lookup};
use crate::node::Node;
use crate::notes::Notes;
use crate::paths::Paths;
use crate::secrets::Concealer;
use crate::service::Service;
use crate::{dependencies, files, indentation, keys, networks, yaml};

/// A file with more services and replicas is refused.
pub(crate) const HOSTS_MAX: usize = 256;
const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";
pub(crate) const DOT_ENV: &str = ".env";

/// What the services of a file have in common.
pub(crate) struct Context<'a> {
    root: &'a Node,
    pub name: &'a str,
    /// Gives references in place of credentials.
    pub lookup: Lookup<'a>,
    /// Gives one in any case.
    pub lookup_secret: Lookup<'a>,
    pub concealer: &'a Concealer,
    pub paths: &'a Paths,
    pub notes: &'a Notes,
}

impl Context<'_> {
    /// The entry of a top-level section to which `place` refers.
    pub(crate) fn definition(&self, section: &str, name: &str, place: &Node) -> Result<&Node> {
        let entries = self.root.get(section).map(Node::entries).transpose()?.unwrap_or_default();
        entries.iter().find(|entry| entry.key == name).ok_or_else(|| {
            let known = entries.iter().map(|entry| entry.key.as_str());
            let advice = suggest(name, known, &format!("add it under the top-level key {section}"));
            place.error(format!("{name} is not one of the file's {section}"), advice)
        })
    }
}

pub(crate) fn read(file: &Path, folder: &Path, variables: Lookup, concealer: Concealer) -> Result<Vec<ServiceHost>> {
    let mut root = yaml::parse(&indentation::repair(files::read(file)?))?;
    let paths = Paths::new(file, folder, variables("HOME"))?;
    let (defaults, default_notes) = dot_env(&file.with_file_name(DOT_ENV), variables)?;
    let defaults_path = paths.relative(&paths.project.join(DOT_ENV));
    let find = |variable: &str| match variables(variable) {
        Some(value) => Some((value, None)),
        None => Some((defaults.get(variable)?.clone(), Some(&*defaults_path))),
    };
    let lookup = |name: &str| find(name).map(|(value, file)| concealer.screen(name, value, file, &defaults));
    let lookup_secret = &|name: &str| find(name).map(|(value, file)| concealer.hide(name, value, file));

    let notes = Notes::default();
    let name = project_name(&root, &paths, &lookup, &notes)?;
    let lookup = |variable: &str| if variable == PROJECT_NAME { Some(name.clone()) } else { lookup(variable) };
    Interpolation::new(&notes).tree(&mut root, &lookup)?;
    keys::TOP.check(&root, &notes)?;

    let mut hosts = hosts(&Context {
        root: &root,
        name: &name,
        lookup: &lookup,
        lookup_secret,
        concealer: &concealer,
        paths: &paths,
        notes: &notes,
    })?;
    let Some(first) = hosts.first_mut() else {
        let advice = "add one, or name a profile in COMPOSE_PROFILES";
        return Err(root.require("services")?.error("no service would start", advice));
    };
    first.notes = default_notes;
    first.notes.extend(notes.into_texts(&file.file_name().unwrap_or_default().to_string_lossy()));
    first.notes.extend(override_note(file));
    first.notes.extend(concealer.note());
    Ok(hosts)
}

/// The variables of `.env`, and the notes about it.
fn dot_env(path: &Path, outer: Lookup) -> Result<(Variables, Vec<String>)> {
    let mut variables = Variables::new();
    let notes = Notes::default();
    // A folder of this name is usually a virtual environment of Python.
    if path.is_file() {
        env_file::parse(&files::read(path)?, outer, &mut variables, &notes).map_err(|error| error.in_file(path))?;
    }
    Ok((variables, notes.into_texts(DOT_ENV)))
}

/// The variable, the key `name` or the folder.
fn project_name(root: &Node, paths: &Paths, lookup: Lookup, notes: &Notes) -> Result<String> {
    let written = root.get("name").map(|name| Interpolation::new(notes).text(name.text()?, name.line, lookup));
    let folder = paths.project.file_name().map(|name| name.to_string_lossy().into_owned());
    let mut candidates = [lookup(PROJECT_NAME), written.transpose()?, folder].into_iter().flatten();
    Ok(candidates.find_map(|name| reduce(&name)).unwrap_or_default())
}

/// What Compose keeps of a project's name, if anything.
fn reduce(name: &str) -> Option<String> {
    let mut name = name.to_lowercase();
    name.retain(|next| next.is_ascii_alphanumeric() || "_-".contains(next));
    let name = name.trim_start_matches(['_', '-']);
    (!name.is_empty()).then(|| name.to_owned())
}

fn hosts(context: &Context) -> Result<Vec<ServiceHost>> {
    let mut services = active_services(context)?;
    networks::connect(&mut services, context)?;
    dependencies::order(&mut services, context)?;
    let mut hosts: Vec<ServiceHost> = Vec::new();
    for service in &services {
        for host in service.hosts() {
            if hosts.iter().any(|earlier| earlier.name == host.name) {
                let what = format!("{} names both a service and a replica", host.name);
                return Err(service.node.error(what, "rename the service"));
            }
            hosts.push(host);
        }
    }
    Ok(hosts)
}

fn active_services<'a>(context: &Context<'a>) -> Result<Vec<Service<'a>>> {
    let chosen = (context.lookup)("COMPOSE_PROFILES").unwrap_or_default();
    let is_chosen = |profile: &String| chosen.split(',').map(str::trim).any(|name| name == "*" || name == profile);
    let mut services = Vec::new();
    let mut count = 0;
    for node in context.root.require("services")?.entries()? {
        let profiles = node.texts_at("profiles")?;
        if !profiles.is_empty() && !profiles.iter().any(is_chosen) {
            context.notes.add(node.line, "a service is left out, as COMPOSE_PROFILES names none of its profiles");
            continue;
        }
        let service = Service::read(node, context)?;
        count += service.replicas.max(1);
        if count > HOSTS_MAX {
            return Err(node.error(format!("there are more than {HOSTS_MAX} hosts"), "put some services in a profile"));
        }
        services.push(service);
    }
    Ok(services)
}

/// Compose merges an override file unasked, so its users may have forgotten that they have one.
fn override_note(file: &Path) -> Option<String> {
    let stem = file.file_stem()?.to_str()?;
    let standard = ["compose", "docker-compose"];
    let stems = if standard.contains(&stem) { &standard[..] } else { &[stem] };
    let mut names = stems.iter().flat_map(|stem| ["yaml", "yml"].map(|ending| format!("{stem}.override.{ending}")));
    let name = names.find(|name| file.with_file_name(name).is_file())?;
    Some(format!("{name} is not read; {}", keys::FLATTEN))
}
