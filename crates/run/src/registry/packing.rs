//! Writes a pack: one archive with a saved failure, and the files and images that its hosts read.
//!
//! [`packed`](super::packed) describes the layout, and unpacks it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::path::{Path, PathBuf};

use rumormill_core::{Instant, Outcome};
use rumormill_experiment::{Experiment, Problem, Problems, Program, Secrets};
use rumormill_images::{Cache, Entry, Kind, write_image};
use rumormill_sim::Report;
use rumormill_supervisor::{PROJECT, Use};
use serde::Serialize;

use super::packed::{FORMAT, IMAGES, MANIFEST, Manifest, NeededFile, TOP, unpack};
use super::supervised::{self, Recording};
use super::{Checked, Runnable};
use crate::{Resolved, Workbench};

/// The names of the folders in which a project keeps third-party packages.
pub(super) const PACKAGES: [&str; 2] = ["site-packages", "node_modules"];

/// The contents of a pack that has yet to be written, so that the user can review them.
pub struct Packing {
    /// The regular files of this machine whose contents are packed.
    pub files: Vec<PackedFile>,
    /// The names of the containers' images.
    pub images: Vec<String>,
    /// The secrets that are written in the Compose file or the experiment file, each as `NAME in FILE`. These are
    /// always packed.
    pub literals: Vec<String>,
    /// The environment variables from which the hosts get secrets. Their values are packed only on request.
    pub secret_variables: Vec<String>,
    /// The credential files that the hosts read, relative to the receiver's folder. These are packed only on request.
    pub credential_files: Vec<PathBuf>,
    pub(super) includes_secrets: bool,
    /// The experiment's folder.
    folder: PathBuf,
    /// The entries of the archive, by their paths in a host.
    entries: BTreeMap<Vec<u8>, Entry>,
    /// The report of the failing run, which a replay from the pack must match.
    report: Report,
    /// The folder for the files that are made for the pack, such as its manifest.
    scratch: tempfile::TempDir,
}

/// A file of this machine in a pack.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct PackedFile {
    /// The file's path on this machine.
    pub path: PathBuf,
    /// The file's length.
    pub bytes: u64,
    /// Whether the file is in the experiment's folder, or in the Git repository around that.
    pub is_of_project: bool,
    /// Whether the file is in the user's home folder, and outside the project.
    pub is_private: bool,
}

impl Workbench {
    /// Runs the experiment file of a saved failure, to learn which files its hosts read.
    ///
    /// # Errors
    /// When it has no hosts that run programs, or does not fail.
    pub fn prepare_pack(&self, file: &str, includes_secrets: bool) -> Result<Packing, Problems> {
        let resolved = self.resolve_saved(file)?;
        let experiment = &resolved.experiment;
        let (Some(program), Some(source)) = (packable_program(experiment), experiment.source_beside_program()) else {
            let problem =
                Problem::new("only a saved failure of servers, a Compose file or Maelstrom nodes can be packed");
            return Err(problem.next("commit the files of any other failure with its code").in_file(file).into());
        };
        let folder = program.folder.clone();
        let recording = supervised::load_recording(program, &self.registry.given_secrets).map_err(Problem::from)?;
        let report = failing_report(&resolved, &*recording.protocol)
            .map_err(|problem| problem.next("search again, and pack that failure").in_file(file))?;
        for (path, path_in_host) in recording.programs.record_sources() {
            if !path_in_host.starts_with(TOP) {
                let problem = Problem::new(format!("{path} is copied or mounted from outside the project"));
                return Err(problem.next("give it a path from the experiment's folder, and search again").into());
            }
        }
        let json = fs::read_to_string(Path::new(file).with_extension("json")).ok();
        let failure = FailureFiles { stem: &experiment.name, source: &source, json };
        match Packing::collect(&failure, recording, report, folder, includes_secrets) {
            Ok(packing) => Ok(packing),
            Err(error) => Err(Problem::new(format!("the pack cannot be prepared: {error}")).into()),
        }
    }

    /// Writes a pack, after a replay from it has failed in the same way. Returns whether that was the very same run.
    ///
    /// # Errors
    /// When it cannot be written, or that replay does not fail.
    pub fn write_pack(&self, packing: &Packing, output: &Path) -> Result<bool, Problems> {
        let mut builder = tempfile::Builder::new();
        let mode = if packing.includes_secrets { 0o600 } else { 0o666 };
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(mode));
        let partial = rumormill_fs::temporary::track(|| builder.tempfile_in(rumormill_fs::parent(output)))
            .map_err(|error| unwritable(output, &error))?;
        write_image(&packing.entries, BufWriter::new(partial.as_file())).map_err(|error| unwritable(output, &error))?;

        let replayed = self.replay_pack(partial.path(), &packing.folder)?;
        if !fail_alike(&replayed, &packing.report) {
            return Err(Problem::new("the packed failure does not replay: it fails in another way").into());
        }
        rumormill_fs::temporary::publish(partial, |partial| Ok(partial.persist(output)?))
            .map_err(|error| unwritable(output, &error))?;
        Ok(replayed.digest == packing.report.digest)
    }

    /// Unpacks a pack and runs its failure, as a receiver in the folder `supplier` would.
    fn replay_pack(&self, pack: &Path, supplier: &Path) -> Result<Report, Problems> {
        let file = unpack(pack, supplier)?.to_string_lossy().into_owned();
        let workbench = self.clone().open(&file)?;
        let resolved = workbench.resolve_saved(&file)?;
        let protocol = workbench.protocol_of(&resolved.experiment)?;
        failing_report(&resolved, &*protocol)
            .map_err(|why| Problem::new(format!("the packed failure does not replay: {why}")).into())
    }
}

/// Returns an experiment's program, if that runs on simulated hosts.
fn packable_program(experiment: &Experiment) -> Option<Program> {
    experiment.program().filter(Program::has_hosts)
}

/// Runs a saved failure and returns its report. A run that passes is an error.
fn failing_report(resolved: &Resolved, protocol: &dyn Runnable) -> Result<Report, Problem> {
    let names = resolved.checks(&protocol.properties())?;
    let checked = Checked { names: &names, exactly_from: None };
    let mut run = protocol
        .simulate_checked(&resolved.setup.parameters, resolved.settings(), None, checked)
        .map_err(|error| Problem::new(error.to_string()))?;
    run.run_until(Instant::MAX);
    let report = run.report();
    if let Some(why) = report.refusal() {
        return Err(Problem::new(why));
    }
    if report.outcome == Outcome::Completed {
        return Err(Problem::new("the saved run no longer fails"));
    }
    Ok(report)
}

/// Whether two runs have the same outcome, and first violate the same property.
fn fail_alike(one: &Report, other: &Report) -> bool {
    one.outcome == other.outcome && violated_property(one) == violated_property(other)
}

fn violated_property(report: &Report) -> Option<&str> {
    Some(&report.violations.first()?.property)
}

fn unwritable(output: &Path, error: &io::Error) -> Problem {
    Problem::new(format!("{} cannot be written: {error}", output.display()))
}

/// The files of the saved failure itself.
struct FailureFiles<'a> {
    /// The name of both files, without an extension.
    stem: &'a str,
    /// The experiment file, rewritten to lie in its program's folder.
    source: &'a str,
    json: Option<String>,
}

impl Packing {
    /// Collects the contents of a pack: the failure, what its hosts have used during `recording`, and the manifest.
    fn collect(
        failure: &FailureFiles<'_>,
        recording: Recording,
        report: Report,
        folder: PathBuf,
        includes_secrets: bool,
    ) -> io::Result<Self> {
        let mut packing = Self {
            files: Vec::new(),
            images: recording.images.keys().cloned().collect(),
            literals: Vec::new(),
            secret_variables: Vec::new(),
            credential_files: Vec::new(),
            includes_secrets,
            folder,
            entries: BTreeMap::new(),
            report,
            scratch: rumormill_fs::temporary::folder("pack")?,
        };
        let needed_files = packing.add_used_files(recording.installation.used_files(), &recording.secrets);
        let secrets = packing.choose_secrets(recording.secrets);
        let needed_variables = if includes_secrets { Vec::new() } else { packing.secret_variables.clone() };

        let experiment_file = format!("{}.star", failure.stem);
        packing.add_text(&format!("{PROJECT}/{experiment_file}"), failure.source)?;
        if let Some(json) = &failure.json {
            packing.add_text(&format!("{PROJECT}/{}.json", failure.stem), json)?;
        }
        for (number, digest) in recording.images.values().enumerate() {
            packing.add(&format!("{IMAGES}/{number}"), |file| export_image(digest, file))?;
        }
        let manifest = Manifest {
            format: FORMAT,
            file: experiment_file,
            variables: recording.installation.variables,
            python: recording.installation.python,
            images: recording.images.into_values().collect(),
            secrets,
            needed_variables,
            needed_files,
        };
        packing.add(MANIFEST, |file| Ok(serde_json::to_writer(file, &manifest)?))?;
        Ok(packing)
    }

    /// Adds what the hosts have used. A file that they have read keeps its contents, and one that they have only seen
    /// keeps its name and its length. Returns the credential files that were left out.
    fn add_used_files(&mut self, used: BTreeMap<Vec<u8>, (Entry, Use)>, secrets: &Secrets) -> Vec<NeededFile> {
        let folders = UserFolders::around(&self.folder);
        let mut needed = Vec::new();
        for (path_in_host, (mut entry, usage)) in used {
            let Kind::File { size, contents: real_path } = &mut entry.kind else {
                self.entries.insert(path_in_host, entry);
                continue;
            };
            let file = folders.describe(real_path, *size);
            let is_own = file.is_of_project && !is_in_package(real_path);
            match usage {
                Use::Listed if secrets.are_in_file(real_path, is_own) => continue,
                // The image is padded with zeros to the file's length.
                Use::Listed | Use::Described => *real_path = "/dev/null".into(),
                Use::Read if secrets.are_in_file(real_path, is_own) => {
                    let name = folders.path_for_receiver(real_path);
                    self.credential_files.push(name.clone());
                    if !self.includes_secrets {
                        let path = String::from_utf8_lossy(&path_in_host).into();
                        needed.push(NeededFile { path, name, mode: entry.mode });
                        continue;
                    }
                    self.files.push(file);
                }
                Use::Read => self.files.push(file),
            }
            self.entries.insert(path_in_host, entry);
        }
        self.files.sort_by(|one, other| one.path.cmp(&other.path));
        self.files.dedup_by(|one, other| one.path == other.path);
        self.credential_files.sort();
        self.credential_files.dedup();
        needed
    }

    /// Lists each secret as a literal or as a variable. Returns the values that are to be packed, by their references.
    fn choose_secrets(&mut self, secrets: Secrets) -> BTreeMap<String, String> {
        let mut chosen = BTreeMap::new();
        for (reference, secret) in secrets.values {
            if let Some(file) = &secret.written_in {
                self.literals.push(format!("{} in {file}", secret.name));
            } else if !self.secret_variables.contains(&secret.name) {
                self.secret_variables.push(secret.name);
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

    /// Adds a file at `path` in the pack, with the contents that `write` produces.
    fn add(&mut self, path: &str, write: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
        let (mut file, contents) = tempfile::NamedTempFile::new_in(&self.scratch)?.keep()?;
        write(&mut file)?;
        let kind = Kind::File { size: file.metadata()?.len(), contents };
        self.entries.insert(path.into(), Entry { kind, mode: 0o644, user: 0, group: 0, modified: 0 });
        Ok(())
    }
}

fn export_image(digest: &str, file: &mut File) -> io::Result<()> {
    let cache = Cache::of_user().map_err(io::Error::other)?;
    cache.export(digest, file).map_err(io::Error::other)
}

/// Whether a path lies in one of the [`PACKAGES`] folders.
fn is_in_package(path: &Path) -> bool {
    PACKAGES.iter().any(|folder| path.iter().any(|name| name == *folder))
}

/// The folders that decide whether a file belongs to the project, to the user or to the system.
struct UserFolders {
    experiment: PathBuf,
    /// The Git repository or Cargo workspace around the experiment's folder, or else that folder.
    project: PathBuf,
    home: Option<PathBuf>,
}

impl UserFolders {
    fn around(experiment: &Path) -> Self {
        let home = std::env::home_dir().and_then(|home| home.canonicalize().ok());
        Self { experiment: experiment.into(), project: rumormill_fs::project_around(experiment).into(), home }
    }

    fn describe(&self, path: &Path, bytes: u64) -> PackedFile {
        // A home folder is not a project, even if it is a repository.
        let is_in_project = path.starts_with(&self.project) && Some(&self.project) != self.home.as_ref();
        let is_of_project = is_in_project || path.parent() == Some(&self.experiment);
        // A home folder of `/` would make every file private.
        let is_in_home = self.home.as_ref().is_some_and(|home| home.parent().is_some() && path.starts_with(home));
        PackedFile { path: path.into(), bytes, is_of_project, is_private: is_in_home && !is_of_project }
    }

    /// Returns where the receiver is to put a credential file: at its path from the experiment's folder or, if it lies
    /// elsewhere, under its bare name.
    fn path_for_receiver(&self, path: &Path) -> PathBuf {
        match path.strip_prefix(&self.experiment) {
            Ok(relative) => relative.into(),
            Err(_) => path.file_name().unwrap_or_default().into(),
        }
    }
}
