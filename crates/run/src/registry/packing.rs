//! Packs a saved failure of hosts with what they read: see [`packed`](super::packed) for the layout.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::path::{Path, PathBuf};

use rumormill_core::{Instant, Outcome};
use rumormill_experiment::{Problem, Problems, ProgramKind, Secrets};
use rumormill_images::{Cache, Entry, Kind, write_image};
use rumormill_sim::Report;
use rumormill_supervisor::{PROJECT, Use};
use serde::Serialize;

use super::packed::{FORMAT, IMAGES, MANIFEST, Manifest, NeededFile, TOP, unpack};
use super::{Checked, Runnable, supervised};
use crate::{Order, Resolved, Workbench};

/// The folders of a project that have other people's code.
pub const PACKAGES: [&str; 2] = ["site-packages", "node_modules"];

/// What a pack will have.
pub struct Packing {
    /// The machine's regular files.
    pub files: Vec<PackedFile>,
    /// The names of the containers' images.
    pub images: Vec<String>,
    /// The secrets that are written in the Compose file or the experiment file, each as `NAME in FILE`. A pack has them.
    pub literals: Vec<String>,
    /// The variables whose secrets the hosts get. A pack has them only if it is to include secrets.
    pub secret_variables: Vec<String>,
    /// The same for the credential files that they read, by their paths from the receiver's folder.
    pub credential_files: Vec<PathBuf>,
    includes_secrets: bool,
    /// The experiment's folder.
    folder: PathBuf,
    entries: BTreeMap<Vec<u8>, Entry>,
    report: Report,
    /// Has the files that are made for the pack.
    scratch: tempfile::TempDir,
}

/// A file of this machine in a pack.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct PackedFile {
    /// Its real path.
    pub path: PathBuf,
    /// Its length.
    pub bytes: u64,
    /// Whether it is the project's: in the experiment's folder, or in the Git repository around that.
    pub is_of_project: bool,
    /// Whether it is in the user's home folder, and not the project's.
    pub is_private: bool,
}

/// Runs a saved failure, and fails unless that does.
fn failing_report(resolved: &Resolved, protocol: &dyn Runnable) -> Result<Report, Problem> {
    let names = resolved.checks(&protocol.properties())?;
    let checked = Checked { names: &names, exactly_from: None };
    let run = protocol.simulate_checked(&resolved.setup.parameters, resolved.settings(), None, checked);
    let mut run = run.map_err(|error| Problem::new(error.to_string()))?;
    run.run_until(Instant::MAX);
    let report = run.report();
    match report.refusal() {
        Some(why) => Err(Problem::new(why)),
        None if report.outcome == Outcome::Completed => Err(Problem::new("its run passes")),
        None => Ok(report),
    }
}

/// The folders that decide whose a file is.
struct Owners {
    experiment: PathBuf,
    /// The folder whose files are the project's. A home folder is none, even if it is a repository.
    project: PathBuf,
    home: Option<PathBuf>,
}

impl Owners {
    fn around(experiment: &Path) -> Self {
        let home = std::env::home_dir().and_then(|home| home.canonicalize().ok());
        Self { experiment: experiment.into(), project: rumormill_fs::project_around(experiment).into(), home }
    }

    fn describe(&self, path: &Path, bytes: u64) -> PackedFile {
        let is_in_project = path.starts_with(&self.project) && Some(&self.project) != self.home.as_ref();
        let is_of_project = is_in_project || path.parent() == Some(&self.experiment);
        let is_in_home = self.home.as_ref().is_some_and(|home| home.parent().is_some() && path.starts_with(home));
        PackedFile { path: path.into(), bytes, is_of_project, is_private: is_in_home && !is_of_project }
    }

    /// Returns where the receiver is to put a file: at its path from the experiment's folder, or else under its name.
    fn supplied_name(&self, path: &Path) -> PathBuf {
        path.strip_prefix(&self.experiment).unwrap_or(path.file_name().unwrap_or_default().as_ref()).into()
    }
}

impl Workbench {
    fn resolve_saved(&self, file: &str) -> Result<Resolved, Problems> {
        let mut order = Order::new(file);
        order.seed = self.gallery.find(file)?.seed().unwrap_or(order.seed);
        self.resolve(order)
    }

    /// Runs the experiment file of a saved failure, to learn which files its hosts read.
    ///
    /// # Errors
    /// When it has no hosts that run programs, or does not fail.
    pub fn prepare_pack(&self, file: &str, includes_secrets: bool) -> Result<Packing, Problems> {
        let resolved = self.resolve_saved(file)?;
        let experiment = &resolved.experiment;
        let program =
            experiment.program().filter(|it| matches!(it.kind, ProgramKind::Servers | ProgramKind::Maelstrom));
        let Some((program, source)) = program.zip(experiment.source_beside_program()) else {
            let problem =
                Problem::new("only a saved failure of servers, a Compose file or Maelstrom nodes can be packed");
            return Err(problem.next("commit the files of any other failure with its code").in_file(file).into());
        };
        let folder = program.folder.clone();
        let recording = supervised::load_recording(program).map_err(Problem::new)?;
        let report = failing_report(&resolved, &*recording.protocol);
        let report = report.map_err(|problem| problem.next("search again, and pack that failure").in_file(file))?;
        for (path, in_host) in recording.programs.record_sources() {
            if !in_host.starts_with(TOP) {
                let problem = Problem::new(format!("{path} is copied or mounted from outside the project"));
                return Err(problem.next("give it a path from the experiment's folder, and search again").into());
            }
        }
        let failed = |error: io::Error| Problem::new(format!("the pack cannot be prepared: {error}"));
        let (images, digests): (_, Vec<String>) = recording.images.into_iter().unzip();
        let mut packing = Packing {
            files: Vec::new(),
            images,
            literals: Vec::new(),
            secret_variables: Vec::new(),
            credential_files: Vec::new(),
            includes_secrets,
            folder,
            entries: BTreeMap::new(),
            report,
            scratch: rumormill_fs::temporary::folder("pack").map_err(failed)?,
        };
        let needed_files = packing.add_used_files(recording.installation.used_files(), &recording.secrets);
        let secrets = packing.choose_secrets(recording.secrets);
        let needed_variables = if includes_secrets { Vec::new() } else { packing.secret_variables.clone() };
        let name = format!("{}.star", experiment.name);
        packing.add_text(&format!("{PROJECT}/{name}"), &source).map_err(failed)?;
        if let Ok(json) = fs::read_to_string(Path::new(file).with_extension("json")) {
            packing.add_text(&format!("{PROJECT}/{}.json", experiment.name), &json).map_err(failed)?;
        }
        for (number, digest) in digests.iter().enumerate() {
            let export =
                |file: &mut File| Cache::of_user().and_then(|it| it.export(digest, file)).map_err(io::Error::other);
            packing.add(&format!("{IMAGES}/{number}"), export).map_err(failed)?;
        }
        let (variables, python) = (recording.installation.variables, recording.installation.python);
        let manifest = Manifest {
            format: FORMAT,
            file: name,
            variables,
            python,
            images: digests,
            secrets,
            needed_variables,
            needed_files,
        };
        packing.add(MANIFEST, |file| Ok(serde_json::to_writer(file, &manifest)?)).map_err(failed)?;
        Ok(packing)
    }

    /// Writes a pack, after a replay from it has failed in the same way. Returns whether that was the very same run.
    ///
    /// # Errors
    /// When it cannot be written, or that replay does not fail.
    pub fn write_pack(&self, packing: &Packing, output: &Path) -> Result<bool, Problems> {
        let failed = |error: io::Error| Problem::new(format!("{} cannot be written: {error}", output.display()));
        let mut temporary = tempfile::Builder::new();
        let mode = if packing.includes_secrets { 0o600 } else { 0o666 };
        temporary.permissions(std::os::unix::fs::PermissionsExt::from_mode(mode));
        let partial = rumormill_fs::temporary::track(|| temporary.tempfile_in(rumormill_fs::parent(output)));
        let partial = partial.map_err(failed)?;
        write_image(&packing.entries, BufWriter::new(partial.as_file())).map_err(failed)?;

        let file = unpack(partial.path(), &packing.folder)?.to_string_lossy().into_owned();
        let workbench = self.clone().open(&file)?;
        let resolved = workbench.resolve_saved(&file)?;
        let property = |report: &Report| (report.outcome, report.violations.first().map(|it| it.property.clone()));
        let report = failing_report(&resolved, &*workbench.protocol_of(&resolved.experiment)?);
        let report = report.map_err(|why| Problem::new(format!("the packed failure does not replay: {why}")))?;
        if property(&report) != property(&packing.report) {
            return Err(Problem::new("the packed failure does not replay: it fails in another way").into());
        }
        rumormill_fs::temporary::publish(partial, |partial| Ok(partial.persist(output)?)).map_err(failed)?;
        Ok(report.digest == packing.report.digest)
    }
}

impl Packing {
    /// Takes the contents of the files that the hosts have read, and the name and the length of those that they have only
    /// seen. Returns the credential files that it leaves out.
    fn add_used_files(&mut self, used: BTreeMap<Vec<u8>, (Entry, Use)>, secrets: &Secrets) -> Vec<NeededFile> {
        let owners = Owners::around(&self.folder);
        let mut needed = Vec::new();
        for (path, (mut entry, how)) in used {
            if let Kind::File { size, contents } = &mut entry.kind {
                let file = owners.describe(contents, *size);
                let is_own = file.is_of_project && !contents.iter().any(|name| PACKAGES.iter().any(|it| name == *it));
                match how {
                    Use::Listed if secrets.are_in_file(contents, is_own) => continue,
                    // The image is padded with zeros to the file's length.
                    Use::Listed | Use::Described => *contents = "/dev/null".into(),
                    Use::Read if secrets.are_in_file(contents, is_own) => {
                        let name = owners.supplied_name(contents);
                        self.credential_files.push(name.clone());
                        if !self.includes_secrets {
                            needed.push(NeededFile {
                                path: String::from_utf8_lossy(&path).into(),
                                name,
                                mode: entry.mode,
                            });
                            continue;
                        }
                        self.files.push(file);
                    }
                    Use::Read => self.files.push(file),
                }
            }
            self.entries.insert(path, entry);
        }
        self.files.sort_by(|one, other| one.path.cmp(&other.path));
        self.files.dedup_by(|one, other| one.path == other.path);
        self.credential_files.sort();
        self.credential_files.dedup();
        needed
    }

    /// Returns the values that the pack will have, by their references.
    fn choose_secrets(&mut self, secrets: Secrets) -> BTreeMap<String, String> {
        let mut chosen = BTreeMap::new();
        for (reference, secret) in secrets.values {
            match &secret.written_in {
                Some(file) => self.literals.push(format!("{} in {file}", secret.name)),
                None if self.secret_variables.contains(&secret.name) => {}
                None => self.secret_variables.push(secret.name),
            }
            if self.includes_secrets || secret.written_in.is_some() {
                chosen.insert(reference, secret.value);
            }
        }
        chosen
    }

    fn add_text(&mut self, path: &str, text: &str) -> io::Result<()> {
        self.add(path, |file| io::Write::write_all(file, text.as_bytes()))
    }

    fn add(&mut self, path: &str, write: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
        let (mut file, contents) = tempfile::NamedTempFile::new_in(&self.scratch)?.keep()?;
        write(&mut file)?;
        let kind = Kind::File { size: file.metadata()?.len(), contents };
        self.entries.insert(path.into(), Entry { kind, mode: 0o644, user: 0, group: 0, modified: 0 });
        Ok(())
    }
}
