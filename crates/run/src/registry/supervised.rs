//! Unmodified programs in virtual time, which an experiment names with `servers(..)` or `maelstrom(..)`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use rumormill_check::{RUNTIME_PROPERTIES, TraceChecker};
use rumormill_core::chart::Chart;
use rumormill_core::plan::{Fault, FileSystemModel, FinalReads, Plan, SharedStart};
use rumormill_core::property::Property;
use rumormill_core::trace::Sink;
use rumormill_core::{Duration, ParameterError, Parameters, Wire};
use rumormill_experiment::{Program, ProgramKind, Secrets};
use rumormill_images::{Cache, Image};
use rumormill_net::{Assignment, PeerError};
use rumormill_programs::inquiry::{Answer, Inquiry};
use rumormill_programs::lock_step::{TIMEOUT, intern};
use rumormill_sim::search::{Subject, shell_word};
use rumormill_sim::tree::Tree;
use rumormill_sim::{Checks, Settings, SettingsError, Simulation};
use rumormill_supervisor::{
    Config, Deployment, Environment, Installation, Message, Supervised, await_last_entry, await_ready, inquire,
    share_start,
};
use serde_json::{Map, Value, json};

use super::packed::Packed;
use super::{BoxedSink, Checked, INHERITED, PropertyLine, Runnable, SimulateError, Simulated, checks};
use crate::rewind::{Rewind, rerunning};

/// The argument in which a saved failure has the hashes of its executables.
const HASHES: &str = "hashes";

/// The argument that says that its hosts have fixed paths. Those of release 0.1.3 and earlier saw the real ones.
const FIXED_PATHS: &str = "fixed_paths";

/// What the name of an image begins with among the hashes.
const IMAGE: &str = "the image ";

/// The approximate memory use of a small program.
const STATE_BYTES: usize = 10 << 20;

struct Entry {
    /// The program as a failure is saved with it.
    program: Program,
    programs: Arc<Deployment>,
    /// How the executables and the environment differ from the saved ones.
    changes: Vec<String>,
    warnings: Vec<String>,
}

/// What a saved failure has recorded of its programs.
struct Saved {
    hashes: Value,
    variables: Option<Environment>,
    has_real_paths: bool,
}

impl Saved {
    fn take_from(program: &mut Program) -> Result<Self, String> {
        let hashes = program.arguments.remove(HASHES).unwrap_or_default();
        let variables = program.arguments.remove(INHERITED).map(serde_json::from_value).transpose();
        let has_real_paths = program.arguments.remove(FIXED_PATHS).is_none() && !hashes.is_null();
        Ok(Self { hashes, variables: variables.map_err(|error| format!("{INHERITED}: {error}"))?, has_real_paths })
    }
}

/// Reads the programs of an experiment, and opens each of their images once.
struct Loader<'a> {
    saved: &'a Saved,
    packed: Option<&'a Packed>,
    /// Those of the programs that were last read.
    secrets: Secrets,
    images: BTreeMap<(String, PathBuf), Result<Arc<Image>, String>>,
    snapshot_memory: usize,
    note: fn(&str),
}

impl<'a> Loader<'a> {
    fn new(saved: &'a Saved, packed: Option<&'a Packed>, snapshot_memory: usize, note: fn(&str)) -> Self {
        Self { saved, packed, secrets: Secrets::default(), images: BTreeMap::new(), snapshot_memory, note }
    }

    fn open(&mut self, reference: &str, folder: &Path) -> Result<Arc<Image>, String> {
        let note = self.note;
        let digest = self.saved.hashes[format!("{IMAGE}{reference}")].as_str();
        let open = || match self.packed.zip(digest) {
            Some((packed, digest)) => packed.images.open(digest, folder, &mut |_| {}),
            // A saved failure needs no archive while the cache has its image.
            None => Cache::of_user()?.open(reference, folder, &mut |progress| note(progress)).or_else(|why| {
                let saved = digest.and_then(|digest| Cache::of_user().ok()?.open(digest, folder, &mut |_| {}).ok());
                saved
                    .inspect(|_| note(&format!("using the saved failure's image from the cache, because {why}")))
                    .ok_or(why)
            }),
        };
        self.images.entry((reference.into(), folder.into())).or_insert_with(open).clone()
    }

    fn read(&mut self, program: &Program, installation: &Installation) -> Result<Arc<Deployment>, String> {
        let (folder, timeout) = (&program.folder, program.timeout.unwrap_or(TIMEOUT));
        let (arguments, secrets) = match self.packed {
            Some(packed) => program.arguments_with_secrets(&packed.supplier, &packed.secrets)?,
            None => program.arguments_with_secrets(folder, &BTreeMap::new())?,
        };
        self.secrets = secrets;
        let mut programs = match program.kind {
            ProgramKind::Servers => {
                let open = &mut |reference: &str, folder: &Path| self.open(reference, folder);
                Deployment::servers_on(installation.clone(), arguments, folder, timeout, open)
            }
            _ => rumormill_programs::maelstrom::deploy(program.command.clone(), arguments, folder, timeout),
        }?;
        if let Some(programs) = Arc::get_mut(&mut programs) {
            programs.install(installation.clone());
            programs.set_snapshot_memory(self.snapshot_memory);
        }
        Ok(programs)
    }
}

pub(super) fn load(mut program: Program, snapshot_memory: usize, note: fn(&str)) -> Result<Arc<dyn Runnable>, String> {
    let saved = Saved::take_from(&mut program)?;
    let packed = Packed::around(&program.folder)?;
    let mut loader = Loader::new(&saved, packed.as_ref(), snapshot_memory, note);
    let mut installation = match &packed {
        Some(packed) => packed.installation.clone(),
        None if saved.has_real_paths => Installation::with_real_paths(&program.folder, Environment::current()),
        None => Installation::new(&program.folder, &Environment::current()),
    };
    let mut programs = loader.read(&program, &installation)?;
    // A saved failure has all that its release has learned from trials.
    while programs.needs_trial() && saved.hashes.is_null() {
        let learned = try_out(&program, &programs, note)?;
        program.arguments.extend(learned);
        programs = loader.read(&program, &installation)?;
    }
    let mut warnings = programs.warnings();
    let mut hashes = programs.hashes();
    // The saved PATH repeats such a run exactly. But if the current one leads to other programs, those may be the fix.
    let with_saved_path = saved.variables.as_ref().map(|saved| installation.variables.clone().with_path_of(saved));
    if let Some(restored) = with_saved_path.filter(|it| saved.has_real_paths && *it != installation.variables)
        && let restored = Installation::with_real_paths(&program.folder, restored)
        && let candidate = loader.read(&program, &restored)?
        && candidate.hashes() == hashes
    {
        warnings.push(
            "PATH has changed since this failure was saved; both find the same programs, so the saved one is used"
                .into(),
        );
        (installation, programs) = (restored, candidate);
    }
    let variables = if programs.inherits() { installation.variables } else { Environment::default() };
    let mut changes = Vec::new();
    for (name, hash) in saved.hashes.as_object().into_iter().flatten() {
        // A pack has only a part of each mount, and cannot change.
        if packed.is_none() && hashes.get(name).map(String::as_str) != hash.as_str() {
            changes.push(format!("{name} has changed"));
        }
    }
    // A password can be guessed from its hash.
    hashes.retain(|name, _| !loader.secrets.are_in_file(&program.folder.join(name), false));
    warnings.extend(changes.iter().map(|it| format!("{it} since this failure was saved, so the run may differ")));
    for change in saved.variables.iter().flat_map(|saved| variables.changes_since(saved)) {
        warnings.push(format!("{change} now, so the run may differ from the saved one"));
        changes.push(change);
    }
    program.arguments.extend([(HASHES.into(), json!(hashes)), (INHERITED.into(), json!(variables))]);
    program.arguments.extend((!saved.has_real_paths).then(|| (FIXED_PATHS.into(), true.into())));
    Ok(Arc::new(Entry { program, programs, changes, warnings }))
}

/// The programs of a saved failure, with a record of the files that they use.
pub(super) struct Recording {
    pub protocol: Arc<dyn Runnable>,
    pub installation: Installation,
    pub programs: Arc<Deployment>,
    pub secrets: Secrets,
    /// The digests of the containers' images, by their names.
    pub images: BTreeMap<String, String>,
}

pub(super) fn load_recording(mut program: Program) -> Result<Recording, String> {
    let saved = Saved::take_from(&mut program)?;
    let installation = Installation::new(&program.folder, &Environment::current()).recording();
    let mut loader = Loader::new(&saved, None, 0, |_| {});
    let programs = loader.read(&program, &installation)?;
    let mut images = BTreeMap::new();
    for (name, hash) in programs.hashes() {
        let Some(image) = name.strip_prefix(IMAGE) else { continue };
        if saved.hashes[&name] != *hash {
            return Err(format!(
                "{name} has changed since this failure was saved; search again, and pack that failure"
            ));
        }
        images.insert(image.into(), hash);
    }
    let protocol =
        Arc::new(Entry { program, programs: Arc::clone(&programs), changes: Vec::new(), warnings: Vec::new() });
    Ok(Recording { protocol, installation, programs, secrets: loader.secrets, images })
}

/// The arguments that a trial fills in.
type Learned = Result<Map<String, Value>, String>;

/// A command loads its experiment several times. The trial runs again only if the services or their files have changed.
fn try_out(program: &Program, programs: &Arc<Deployment>, note: fn(&str)) -> Learned {
    static TRIALS: Mutex<BTreeMap<String, Learned>> = Mutex::new(BTreeMap::new());
    // A mutant must be judged by what the original does.
    let arguments = Vec::from_iter(program.arguments.iter().filter(|(name, _)| *name != super::lookup::MUTANT));
    let inputs = json!([arguments, programs.hashes()]).to_string();
    let mut trials = TRIALS.lock().unwrap_or_else(PoisonError::into_inner);
    let run = || {
        note(programs.purpose_of_trial());
        programs.arguments_from_trial()
    };
    trials.entry(inputs).or_insert_with(run).clone()
}

/// A program shows its state only through its output.
fn no_fields(_: &dyn std::any::Any) -> Option<Tree> {
    Some(Tree::Map { entries: Vec::new(), more: 0 })
}

impl Entry {
    fn chosen(&self, names: &[String]) -> Vec<Property<Supervised>> {
        checks::chosen(checks::all(self.programs.properties()), names)
    }

    /// Checks that the final reads of a Maelstrom workload follow the nemesis, and are the only ones.
    fn check_own_final_reads(&self, plan: &Plan) -> Result<(), SettingsError> {
        let Some(time) = self.programs.final_reads_at() else { return Ok(()) };
        let why = plan.faults.iter().find_map(|timed| match &timed.fault {
            Fault::Nemesis(nemesis) if timed.at + nemesis.duration > time => {
                Some(format!("final_reads_at must follow the nemesis, which ends at {:?}", timed.at + nemesis.duration))
            }
            Fault::FinalReads(_) => Some("this workload has its own final reads; set final_reads_at instead".into()),
            _ => None,
        });
        why.map_or(Ok(()), |why| Err(SettingsError::Value { field: "plan".into(), why }))
    }

    /// Forces one thread, since the programs of a run take turns.
    fn settings(&self, parameters: &Parameters, settings: Settings) -> Settings {
        let community = intern(&self.program.name).unwrap_or("program");
        Settings { community, parameters: parameters.clone(), threads: 1, ..settings }
    }
}

impl Runnable for Entry {
    fn check(&self, parameters: &Parameters) -> Result<(), ParameterError> {
        self.programs.config(parameters).map(drop)
    }

    fn aim(&self, plan: &mut Plan) {
        // A host's kernel models the disk's latency and its losses.
        plan.disk.latency = Duration::ZERO;
        self.programs.aim(plan);
    }

    fn services(&self, parameters: &Parameters) -> crate::Services {
        crate::Services {
            rows: self.programs.rows(parameters),
            has_harness: !self.programs.is_plain(),
            is_spared_crashes: self.programs.is_spared_crashes(),
            start_allowance: self.programs.start_allowance(),
            basis: self.programs.basis(parameters),
        }
    }

    fn is_eventual(&self) -> bool {
        self.programs.is_eventual()
    }

    fn add_defaults(&self, plan: &mut Plan) {
        let recovery_time = self.programs.needs_final_reads().then_some(FinalReads::WITHIN);
        plan.add_machine_defaults(FileSystemModel::Default, recovery_time);
        share_start(plan);
        // The faults alone tell the seeds of such services apart.
        if self.programs.is_plain() && plan.shared_start(0).is_none() {
            let fault = Fault::SharedStart { until: Duration::ZERO, seeds: SharedStart::SEEDS };
            *plan = std::mem::take(plan).with_fault(Duration::ZERO, fault);
        }
        if self.programs.has_readiness() {
            plan.mix_first_starts();
            await_ready(plan, self.program.host_names().len() as u32);
        }
        await_last_entry(plan);
    }

    fn inquire(&self, settings: Settings, checks: &[String], inquiry: Inquiry) -> Result<Answer, String> {
        let config = self.programs.config(&settings.parameters).map_err(|error| error.to_string())?;
        inquire(
            config,
            self.settings(&settings.parameters.clone(), settings),
            &Checks::new(self.chosen(checks)),
            inquiry,
        )
    }

    fn may_have_machines(&self) -> bool {
        true
    }

    fn hides_breakpoints(&self) -> bool {
        rumormill_supervisor::has_protection_keys()
    }

    fn changes_since_saved(&self) -> &[String] {
        &self.changes
    }

    fn chart(&self) -> Option<Chart> {
        None
    }

    fn state_bytes(&self) -> usize {
        STATE_BYTES
    }

    fn check_settings(&self, settings: &Settings) -> Result<(), SettingsError> {
        self.check_own_final_reads(&settings.plan)?;
        match self.programs.config(&settings.parameters) {
            Ok(config) => {
                let checked = config.check_actions(&settings.plan.faults);
                checked.map_err(|why| SettingsError::Value { field: "plan".into(), why })?;
                settings.validate_against::<Supervised>(&config)
            }
            Err(_) => settings.validate(),
        }
    }

    fn rewind(&self, parameters: &Parameters, settings: Settings) -> Result<Box<dyn Rewind>, SimulateError> {
        let programs = Arc::clone(&self.programs);
        rerunning::<Supervised>(move |it| programs.config(it).map(Config::reusing), self.settings(parameters, settings))
    }

    fn decode(&self, bytes: &[u8]) -> Option<String> {
        Message::decode(bytes).ok().map(|message| format!("{message:?}"))
    }

    fn simulate(
        &self,
        parameters: &Parameters,
        settings: Settings,
        sink: Option<Box<dyn Sink + Send>>,
    ) -> Result<Box<dyn Simulated>, SimulateError> {
        self.simulate_checked(parameters, settings, sink, Checked { names: &[], exactly_from: None })
    }

    fn simulate_checked(
        &self,
        parameters: &Parameters,
        settings: Settings,
        sink: Option<Box<dyn Sink + Send>>,
        checked: Checked<'_>,
    ) -> Result<Box<dyn Simulated>, SimulateError> {
        let checks = Checks { exactly_from: checked.exactly_from, ..Checks::new(self.chosen(checked.names)) };
        let (config, settings) = (self.programs.config(parameters)?, self.settings(parameters, settings));
        Ok(match sink {
            None => Box::new(Simulation::<Supervised>::checked_only(config, settings, &checks)?),
            Some(sink) => Box::new(Simulation::<Supervised, _>::checked(config, settings, &checks, BoxedSink(sink))?),
        })
    }

    fn properties(&self) -> Vec<PropertyLine> {
        checks::lines(checks::all(self.programs.properties()))
    }

    fn subject(&self, names: &[String]) -> Option<Subject> {
        let [warm, cold, home] = [&self.programs; 3].map(Arc::clone);
        let subject = Subject::new(self.chosen(names))
            .configured_by(move |it| warm.config(it).map(Config::reusing), &self.programs.properties())
            .with_derived_coverage(self.programs.coverage())
            .audited_by::<Supervised>(move |it| cold.config(it))
            .with_home(move |job| home.on_supervisor(job));
        let subject = subject.sampling(&RUNTIME_PROPERTIES).in_own_processes(no_fields).hiding_idle_steps();
        let subject = subject.with_gauge(|host| host.as_any().downcast_ref().map_or(0, Supervised::work));
        let subject = subject.with_code_guidance(self.programs.code_guidance());
        Some(subject.with_waits(|host| host.downcast_ref::<Supervised>()?.waits()))
    }

    fn program(&self) -> Option<&Program> {
        Some(&self.program)
    }

    fn warnings(&self) -> &[String] {
        &self.warnings
    }

    fn snapshot_obstacles(&self) -> Vec<String> {
        self.programs.snapshot_obstacles()
    }

    fn code_reached(&self) -> rumormill_sim::search::CodeReached {
        self.programs.code_reached()
    }

    fn mutants(&self) -> Vec<String> {
        self.programs.mutants()
    }

    fn mutant(&self) -> Option<String> {
        self.programs.mutant()
    }

    fn test_line(&self, file: &Path) -> Option<String> {
        Some(format!("rumormill verify {}", shell_word(&format!("{}.star", file.display()))))
    }

    fn trace_checker(&self, names: &[String]) -> TraceChecker {
        TraceChecker::new(&self.chosen(names))
    }

    fn peer(&self, assignment: Assignment) -> Result<(), PeerError> {
        let refuse =
            |_: &Parameters| Err(ParameterError::Range { name: "as".into(), why: "it runs only as sim".into() });
        rumormill_net::peer_main_with::<rumormill_programs::lock_step::Remote>(assignment, refuse)
    }
}
