//! Takes a whole project through the stages: files, profiles, services, networks and dependencies.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rumormill_core::plan::HOSTS_MAX;

use crate::error::{Error, Result, suggest};
use crate::host::ServiceHost;
use crate::interpolation::{Interpolation, Lookup};
use crate::load::Loader;
use crate::node::Node;
use crate::notes::Notes;
use crate::obstacles::Obstacles;
use crate::options::{self, EXTENSION, Options, Selection};
use crate::paths::Paths;
use crate::secrets::{Literals, is_passed_on};
use crate::service::Service;
use crate::variables::{PROJECT_NAME, Shell};
use crate::{Stack, dependencies, discovery, har, networks};

/// What the services of a file have in common.
pub(crate) struct Context<'a> {
    root: &'a Node,
    pub name: &'a str,
    pub shell: &'a Shell<'a>,
    pub selection: &'a Selection,
    pub paths: &'a Paths,
    pub notes: &'a Notes,
}

impl Context<'_> {
    pub(crate) fn section(&self, section: &str) -> Result<&[Node]> {
        Ok(self.root.get(section).map(Node::entries).transpose()?.unwrap_or_default())
    }

    /// The entry of a top-level section to which `place` refers.
    pub(crate) fn definition(&self, section: &str, name: &str, place: &Node) -> Result<&Node> {
        let entries = self.section(section)?;
        entries.iter().find(|entry| entry.key == name).ok_or_else(|| {
            let known = entries.iter().map(|entry| entry.key.as_str());
            let advice = suggest(name, known, &format!("add it under the top-level key {section}"));
            place.error(format!("{name} is not one of the file's {section}"), advice)
        })
    }
}

pub(crate) fn read(file: &Path, folder: &Path, environment: Lookup, options: &Options) -> Result<Stack> {
    let paths = Paths::new(file, folder, environment("HOME"))?;
    let notes = Notes::default();
    let mut shell = Shell::new(environment);
    let mut options = options.clone();
    shell.concealer.add_literals(Literals::of_test_commands(&mut options.test_commands));
    let options = &options;
    let defaults = shell.defaults(None, &discovery::env_files(options, &paths, environment), &paths, &notes)?;

    let (overrides, override_note) = discovery::overrides(file, options, &|name| shell.plain_value(&defaults, name));
    let mut loader = Loader::new(&paths, &notes);
    let documents = loader.parse(&[vec![file.into()], overrides].concat(), &paths.project, &defaults, &shell)?;
    let name = project_name(&documents, &paths, &|name| shell.plain_value(&defaults, name), &notes)?;
    shell.project_name = Some(name.clone());
    let root = loader.combine(documents, &shell)?;
    let root = root.ok_or_else(|| Error::new(None, "the file is empty", "add the key services"))?;

    let selection = &Selection::new(&root, options)?;
    let context = Context { root: &root, name: &name, shell: &shell, selection, paths: &paths, notes: &notes };
    let profiles = chosen_profiles(&root, options, &|name| shell.plain_value(&defaults, name))?;
    let active = active_services(&profiles, &context)?;
    let mut hosts = hosts(&active, &context)?;
    let written_har = root.get(EXTENSION).map(|extension| extension.text_at("har")).transpose()?.flatten();
    if let Some(file) = options.har.clone().or(written_har.map(PathBuf::from)) {
        har::add(&file, &active, &mut hosts)?;
    }
    let mut hosts = Vec::from_iter(hosts.iter().map(|host| serde_json::json!(host)));
    let mut settings = options::settings(&root)?;
    let requests = settings.iter_mut().filter(|setting| is_passed_on(&[EXTENSION.into(), setting.name.clone()]));
    shell.concealer.replace_copies(&mut hosts, requests.map(|setting| &mut setting.value).collect());
    let Some(first) = hosts.first_mut() else {
        let advice = "add one, or name a profile with --profile or COMPOSE_PROFILES";
        return Err(root.require("services")?.error("no service would start", advice));
    };
    let mut warnings = notes.texts();
    warnings.extend(override_note);
    warnings.extend(shell.concealer.note());
    if !warnings.is_empty() {
        first["notes"] = warnings.into();
    }
    Ok(Stack { hosts, settings, variables: shell.used(), is_set: shell.asked() })
}

/// The variable, the last key `name` or the folder.
fn project_name(documents: &[Node], paths: &Paths, lookup: Lookup, notes: &Notes) -> Result<String> {
    let substituted = |name: &Node| {
        let text = Interpolation::new(&name.source.name, notes).text(name.text()?, name.line, lookup);
        text.map_err(|error| error.in_file(&name.source.path))
    };
    let written = documents.iter().rev().find_map(|document| document.get("name")).map(substituted).transpose()?;
    let folder = paths.project.file_name().map(|name| name.to_string_lossy().into_owned());
    let mut candidates = [lookup(PROJECT_NAME), written, folder].into_iter().flatten();
    Ok(candidates.find_map(|name| reduce(&name)).unwrap_or_default())
}

/// What Compose keeps of a project's name, if anything.
fn reduce(name: &str) -> Option<String> {
    let mut name = name.to_lowercase();
    name.retain(|next| next.is_ascii_alphanumeric() || "_-".contains(next));
    let name = name.trim_start_matches(['_', '-']);
    if name.is_empty() { None } else { Some(name.to_owned()) }
}

/// Those of the command line, of the variable, or of `x-rumormill`.
fn chosen_profiles(root: &Node, options: &Options, lookup: Lookup) -> Result<Vec<String>> {
    if !options.profiles.is_empty() {
        return Ok(options.profiles.clone());
    }
    let mut profiles = root.get(EXTENSION).map_or(Ok(Vec::new()), |extension| extension.texts_at("profile"))?;
    profiles.extend(lookup("COMPOSE_PROFILES").unwrap_or_default().split(',').map(|name| name.trim().to_owned()));
    Ok(profiles)
}

/// As with `docker compose run`, a service that is named as a test starts in any profile, and so do those that it needs.
fn active_services<'a>(chosen: &[String], context: &Context<'a>) -> Result<Vec<&'a Node>> {
    let all = context.root.require("services")?.entries()?;
    let mut pending = Vec::from_iter(all.iter().filter(|node| context.selection.has_test(&node.key)));
    let mut needed = BTreeSet::new();
    while let Some(node) = pending.pop() {
        if needed.insert(&node.key) {
            let dependencies = node.pairs_at("depends_on", &[])?;
            pending.extend(all.iter().filter(|other| dependencies.iter().any(|it| it.key == other.key)));
        }
    }
    let mut active = Vec::new();
    for node in all.iter().filter(|node| !context.selection.leaves_out(&node.key)) {
        let profiles = node.texts_at("profiles")?;
        let is_chosen = chosen.iter().any(|name| name == "*" || profiles.contains(name));
        if profiles.is_empty() || is_chosen || needed.contains(&node.key) {
            active.push(node);
        } else {
            let (name, profile) = (&node.key, &profiles[0]);
            let option = if name.contains("test") { format!("--test {name}") } else { format!("--profile {profile}") };
            context.notes.add(node, format!("{name} is in no active profile, and starts only with {option}"));
        }
    }
    Ok(active)
}

fn hosts<'a>(active: &[&'a Node], context: &Context<'a>) -> Result<Vec<ServiceHost>> {
    let mut services = read_all(active, context)?;
    dependencies::order(&mut services, context)?;
    let mut hosts: Vec<ServiceHost> = Vec::new();
    for service in &services {
        for host in service.hosts(context.name) {
            if hosts.iter().any(|earlier| earlier.name == host.name) {
                let what = format!("{} names both a service and a replica", host.name);
                return Err(service.node.error(what, "rename the service"));
            }
            hosts.push(host);
        }
    }
    Ok(hosts)
}

/// Fails with all that is wrong with any of them.
fn read_all<'a>(active: &[&'a Node], context: &Context<'a>) -> Result<Vec<Service<'a>>> {
    let mut obstacles = Obstacles::default();
    for error in context.notes.take_refusals() {
        obstacles.add_mistake(error);
    }
    let mut network = networks::Network::default();
    let mut services = Vec::new();
    let mut count = 0;
    for node in active {
        let service = Service::read(node, context).and_then(|service| network.connect(service, context));
        obstacles.add_refusals(&node.key, context.notes.take_refusals());
        count += service.as_ref().map_or(1, |service| service.replicas.max(1));
        if count > HOSTS_MAX {
            return Err(node.error(
                format!("there are more than {HOSTS_MAX} services and replicas"),
                "put some services in a profile",
            ));
        }
        match service {
            Ok(service) => services.push(service),
            Err(error) => obstacles.add_mistake(error),
        }
    }
    networks::drop_unless_separating(&mut services);
    dependencies::refuse_dependents(&services, &mut obstacles, context);
    obstacles.check(active.len()).map(|()| services)
}
