//! Packs a saved failure of hosts with all that they read: see [`packed`](super::packed) for the layout.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::path::{Path, PathBuf};

use rumormill_core::{Instant, Outcome};
use rumormill_experiment::{Problem, Problems, ProgramKind};
use rumormill_images::{Cache, Entry, Kind, write_image};
use rumormill_sim::Report;
use rumormill_supervisor::PROJECT;
use serde::Serialize;

use super::packed::{FORMAT, IMAGES, MANIFEST, Manifest, TOP, unpack};
use super::{Checked, Runnable, supervised};
use crate::{Order, Resolved, Workbench};

/// What a pack will have.
pub struct Packing {
    /// The machine's regular files.
    pub files: Vec<PackedFile>,
    /// The names of the containers' images.
    pub images: Vec<String>,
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

/// Returns the folder whose files are the project's. A home folder is none, even if it is a repository.
fn project_around(folder: &Path, home: Option<&Path>) -> PathBuf {
    let mut below_home = folder.ancestors().take_while(|above| Some(*above) != home);
    below_home.find(|above| above.join(".git").exists()).unwrap_or(folder).into()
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
    pub fn prepare_pack(&self, file: &str) -> Result<Packing, Problems> {
        let resolved = self.resolve_saved(file)?;
        let experiment = &resolved.experiment;
        let program =
            experiment.program().filter(|it| matches!(it.kind, ProgramKind::Servers | ProgramKind::Maelstrom));
        let Some((program, source)) = program.zip(experiment.source_beside_program()) else {
            let problem =
                Problem::new("only a saved failure of servers, a Compose file or Maelstrom nodes can be packed");
            return Err(problem.next("commit the files of any other failure with its code").in_file(file).into());
        };
        let (folder, home) = (program.folder.clone(), std::env::home_dir().and_then(|home| home.canonicalize().ok()));
        let recording = supervised::load_recording(program).map_err(Problem::new)?;
        let report = failing_report(&resolved, &*recording.protocol);
        let report = report.map_err(|problem| problem.next("search again, and pack that failure").in_file(file))?;
        for path in &recording.copied_paths {
            if !recording.installation.use_all(path).starts_with(TOP) {
                let problem = Problem::new(format!("{path} is copied or mounted from outside the project"));
                return Err(problem.next("give it a path from the experiment's folder, and search again").into());
            }
        }
        let entries = recording.installation.used_files();
        let project = project_around(&folder, home.as_deref());
        let describe = |entry: &Entry| {
            let Kind::File { size, contents } = &entry.kind else { return None };
            let is_of_project =
                contents.starts_with(&project) && Some(&project) != home.as_ref() || contents.parent() == Some(&folder);
            let is_in_home = home.as_ref().is_some_and(|home| home.parent().is_some() && contents.starts_with(home));
            Some(PackedFile {
                path: contents.clone(),
                bytes: *size,
                is_of_project,
                is_private: is_in_home && !is_of_project,
            })
        };
        let mut files = Vec::from_iter(entries.values().filter_map(describe));
        files.sort_by(|one, other| one.path.cmp(&other.path));
        files.dedup_by(|one, other| one.path == other.path);

        let failed = |error: io::Error| Problem::new(format!("the pack cannot be prepared: {error}"));
        let (images, digests): (_, Vec<String>) = recording.images.into_iter().unzip();
        let scratch = rumormill_fs::temporary::folder("pack").map_err(failed)?;
        let mut packing = Packing { files, images, entries, report, scratch };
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
        let manifest = Manifest { format: FORMAT, file: name, variables, python, images: digests };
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
        temporary.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o666));
        let partial = rumormill_fs::temporary::track(|| temporary.tempfile_in(rumormill_fs::parent(output)));
        let partial = partial.map_err(failed)?;
        write_image(&packing.entries, BufWriter::new(partial.as_file())).map_err(failed)?;

        let file = unpack(partial.path())?.to_string_lossy().into_owned();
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
