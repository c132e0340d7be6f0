//! Makes one tree of a project's files: substitutes their variables, follows `include` and `extends`, and merges them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use crate::error::{Result, suggest};
use crate::interpolation::Interpolation;
use crate::merge::{self, Level};
use crate::node::{Node, Source, Value};
use crate::notes::Notes;
use crate::paths::Paths;
use crate::secrets::{Literals, is_passed_on};
use crate::variables::{DOT_ENV, Defaults, Shell};
use crate::yaml::{self, Budget};
use crate::{files, keys, options};

/// A longer chain of `include` or of `extends` is refused.
const CHAIN_MAX: usize = 32;
/// A project that reads more files is refused. Each file can include another twice.
const FILES_MAX: usize = 1000;

/// What an included file contributes.
const SECTIONS: [&str; 5] = ["services", "networks", "volumes", "configs", "secrets"];

pub(crate) struct Loader<'a> {
    paths: &'a Paths,
    notes: &'a Notes,
    budget: Budget,
    files_read: usize,
    /// The files whose `include` is being followed.
    including: Vec<PathBuf>,
    /// The services of the files that an `extends` of the current document has named.
    bases: BTreeMap<PathBuf, Rc<Node>>,
}

impl<'a> Loader<'a> {
    pub(crate) fn new(paths: &'a Paths, notes: &'a Notes) -> Self {
        Self { paths, notes, budget: Budget::default(), files_read: 0, including: Vec::new(), bases: BTreeMap::new() }
    }

    /// Returns the YAML documents of files whose relative paths start at `folder`.
    pub(crate) fn parse(
        &mut self,
        files: &[PathBuf],
        folder: &Path,
        defaults: &Rc<Defaults>,
        shell: &Shell,
    ) -> Result<Vec<Node>> {
        let mut documents = Vec::new();
        for path in files {
            self.files_read += 1;
            let name = self.paths.short_name(path);
            let source = Source { path: path.clone(), name, folder: folder.into(), defaults: Rc::clone(defaults) };
            let mut parsed = parse_file(source, &mut self.budget)?;
            let file = self.paths.relative(&self.paths.absolute(path));
            shell.concealer.add_literals(Literals::of_compose(&mut parsed, &file));
            documents.extend(parsed);
        }
        Ok(documents)
    }

    /// Merges each document into those before it. Returns `None` if there is none.
    pub(crate) fn combine(&mut self, documents: Vec<Node>, shell: &Shell) -> Result<Option<Node>> {
        let mut root = None;
        for mut document in documents {
            self.substitute(&mut document, shell)?;
            keys::TOP.check(&document, self.notes)?;
            options::respell(&mut document);
            let mut document = self.include(document, shell)?;
            self.extend_all(&mut document, shell)?;
            root = Some(append(root, document)?);
        }
        Ok(root)
    }

    fn substitute(&self, document: &mut Node, shell: &Shell) -> Result<()> {
        let source = Rc::clone(&document.source);
        let lookup = |path: &[String], name: &str| match is_passed_on(path) {
            true => shell.value(&source.defaults, name),
            false => shell.plain_value(&source.defaults, name),
        };
        let mut interpolation = Interpolation::new(&source.name, self.notes);
        interpolation.tree(document, &mut Vec::new(), &lookup).map_err(|error| error.in_file(&source.path))
    }

    /// Returns the path of a file that `place` names.
    fn file_at(&self, place: &Node) -> Result<PathBuf> {
        let written = place.text()?;
        let path = self.paths.resolve(written, place)?;
        if written.contains("://") || written.starts_with("git@") {
            Err(place.error(format!("{written} is not a local file"), "download it, and write the path of the copy"))
        } else if !path.is_file() {
            Err(place.error(format!("{written} does not exist"), "correct the path"))
        } else if self.files_read >= FILES_MAX {
            Err(place.error(format!("the project reads more than {FILES_MAX} files"), "name each file only once"))
        } else {
            Ok(path)
        }
    }

    /// As in Compose, the document's own definitions are merged into those that it includes.
    fn include(&mut self, document: Node, shell: &Shell) -> Result<Node> {
        let mut included = None;
        self.including.push(self.paths.absolute(&document.source.path));
        for item in document.items_at("include") {
            let Some(project) = self.project_of(item, shell)? else { continue };
            let mut sections = project.into_entries()?;
            sections.retain(|section| SECTIONS.contains(&section.key.as_str()));
            included = Some(append(included, document.with_value(Value::Map(sections)))?);
        }
        self.including.pop();
        match included {
            Some(included) => merge::mappings(included, document, Level::Top),
            None => Ok(document),
        }
    }

    /// An included project has a folder and env files of its own.
    fn project_of(&mut self, item: &Node, shell: &Shell) -> Result<Option<Node>> {
        if item.is_map() {
            keys::INCLUDE.check(item, self.notes)?;
        }
        let files = item.short_or("path")?.items().iter().map(|path| self.file_at(path)).collect::<Result<Vec<_>>>()?;
        if files.iter().any(|file| self.including.contains(file)) {
            return Err(item.error("the file includes itself, perhaps through others", "remove this entry"));
        } else if self.including.len() > CHAIN_MAX {
            return Err(item.error(format!("include is nested more than {CHAIN_MAX} deep"), "flatten the files"));
        }
        let folder = match (item.get("project_directory"), files.first().and_then(|file| file.parent())) {
            (Some(folder), _) => self.paths.resolve(folder.text()?, folder)?,
            (None, Some(folder)) => folder.into(),
            (None, None) => return Ok(None),
        };
        let named = item.items_at("env_file").iter().filter(|path| path.text().ok() != Some("/dev/null"));
        let mut env_files = named.map(|path| self.file_at(path)).collect::<Result<Vec<_>>>()?;
        if item.items_at("env_file").is_empty() {
            env_files.extend(Some(folder.join(DOT_ENV)).filter(|path| path.is_file()));
        }
        let defaults = shell.defaults(Some(&item.source.defaults), &env_files, self.paths, self.notes)?;
        let documents = self.parse(&files, &folder, &defaults, shell)?;
        self.combine(documents, shell)
    }

    fn extend_all(&mut self, document: &mut Node, shell: &Shell) -> Result<()> {
        let Some(services) = document.get_mut("services") else { return Ok(()) };
        let written = Rc::new(services.clone());
        for service in services.children_mut().iter_mut().filter(|service| service.get("extends").is_some()) {
            *service = self.extended(service, &written, 0, shell)?;
        }
        self.bases.clear();
        Ok(())
    }

    /// Returns one of `services`, merged into the service that it extends.
    fn extended(&mut self, service: &Node, services: &Rc<Node>, depth: usize, shell: &Shell) -> Result<Node> {
        self.budget.charge_copy(service, 0, service.line).map_err(|error| error.in_file(&service.source.path))?;
        let mut own = service.clone();
        let Some(extends) = own.remove("extends").filter(|extends| !extends.is_null()) else { return Ok(own) };
        if depth >= CHAIN_MAX {
            let what = format!("extends leads in a circle, or through more than {CHAIN_MAX} services");
            return Err(extends.error(what, "remove one of them"));
        }
        if extends.is_map() {
            keys::EXTENDS.check(&extends, self.notes)?;
        }
        let services = match extends.get("file") {
            Some(file) => self.services_in(file, shell)?,
            None => Rc::clone(services),
        };
        let name = extends.short_or("service")?.text()?;
        let Some(base) = services.entries()?.iter().find(|other| other.key == name) else {
            let known = services.entries()?.iter().map(|other| other.key.as_str());
            let what = format!("{} has no service {name}", services.source.name);
            return Err(extends.error(what, suggest(name, known, "name its file with the key file")));
        };
        let mut base = self.extended(base, &services, depth + 1, shell)?;
        merge::settle(&mut base);
        merge::mappings(base, own, Level::Service)
    }

    /// The relative paths of such a file start at its own folder, but it has no `.env`.
    fn services_in(&mut self, file: &Node, shell: &Shell) -> Result<Rc<Node>> {
        let path = self.file_at(file)?;
        if let Some(services) = self.bases.get(&path) {
            return Ok(Rc::clone(services));
        }
        let mut root = None;
        let folder = path.parent().unwrap_or(&path);
        for mut document in self.parse(std::slice::from_ref(&path), folder, &file.source.defaults, shell)? {
            self.substitute(&mut document, shell)?;
            // The tags of a service have yet to act on the one that it extends.
            root = Some(match root {
                Some(earlier) => merge::mappings(earlier, document, Level::Top)?,
                None => document,
            });
        }
        let Some(services) = root.and_then(|mut root| root.remove("services")) else {
            return Err(file.error(format!("{} has no services", file.text()?), "correct the path"));
        };
        Ok(Rc::clone(self.bases.entry(path).or_insert(Rc::new(services))))
    }
}

fn parse_file(source: Source, budget: &mut Budget) -> Result<Vec<Node>> {
    let path = source.path.clone();
    let text = files::read(&path)?;
    yaml::parse(&text, Rc::new(source), budget).map_err(|error| error.in_file(&path))
}

/// Returns the secrets that are written in one Compose file. An unreadable file has none.
pub(crate) fn literals_of(path: &Path) -> Literals {
    let source = Source { path: path.into(), name: String::new(), folder: PathBuf::new(), defaults: Rc::default() };
    Literals::of_compose(&mut parse_file(source, &mut Budget::default()).unwrap_or_default(), "")
}

fn append(root: Option<Node>, document: Node) -> Result<Node> {
    let mut root = match root {
        Some(earlier) => merge::mappings(earlier, document, Level::Top)?,
        None => document,
    };
    merge::settle(&mut root);
    Ok(root)
}
