//! Answers an [`Inquiry`], by simulating its run again until the moment.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, symlink};
use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use nix::errno::Errno;
use nix::sys::signal::Signal;
use rumormill_core::Instant;
use rumormill_core::plan::words::span;
use rumormill_core::secrets::Masks;
use rumormill_kernel::driver::Clocks;
use rumormill_kernel::fs::{FileSystem, FileType, Listed};
use rumormill_kernel::linux::{Exit, Kernel, Names, Pid, Tid};
use rumormill_kernel::state::HostState;
use rumormill_sim::{Checks, Settings, Simulation};

use crate::deployment::HostSpec;
use crate::inquiry::{Answer, Core, Inquiry, Question};
use crate::machine::Machine;
use crate::tracer::Tracees;
use crate::{Config, Supervised, lock};

/// The programs that usually only start a server.
const WRAPPERS: [&str; 8] = ["sh", "bash", "dash", "sleep", "su", "tail", "tee", "cat"];

/// Collects, while a host runs, what cannot be found out afterwards.
pub(crate) struct Watch {
    question: Question,
    masks: Masks,
    /// The core file of the process that has failed in the host's latest life.
    core: Mutex<Option<Result<Core, String>>>,
    /// The monotonic time of the latest system calls. A host that runs again repeats earlier ones.
    printed_until: AtomicU64,
}

impl Watch {
    pub fn begin(&self, kernel: &mut Kernel) {
        *lock(&self.core) = None;
        if let Question::Calls { .. } = self.question {
            let names = Names {
                of_error: |errno| format!("{:?} ({})", Errno::from_raw(errno), Errno::from_raw(errno).desc()),
                of_signal: |signal| {
                    Signal::try_from(signal).map_or(format!("SIG{signal}"), |signal| signal.to_string())
                },
            };
            kernel.log_calls(names, self.masks.clone());
        }
    }

    pub fn pass_on_calls(&self, kernel: &mut Kernel, clocks: Clocks) {
        let lines = kernel.take_logged_calls();
        if let Question::Calls { from, print } = self.question
            && clocks.monotonic >= from.as_nanos()
            && clocks.monotonic >= self.printed_until.fetch_max(clocks.monotonic, Relaxed)
        {
            lines.iter().for_each(|line| print(line));
        }
    }

    pub fn ending(&self, exit: Exit, tracees: &mut Tracees, thread: Tid) {
        let Question::Core { pid, folder } = &self.question else { return };
        let mut core = lock(&self.core);
        // After a crash, a shell or a master that exits has nothing to show.
        let has_failed = exit.crash_signal().is_some() || exit.fails_the_command() && core.is_none();
        if pid.map_or(has_failed, |pid| pid == exit.pid()) {
            *core = Some(tracees.write_core(exit.pid(), thread, exit.signal(), folder));
        }
    }
}

fn find_host<'a>(hosts: &'a [HostSpec], name: &str) -> Result<&'a HostSpec, String> {
    hosts.iter().find(|host| host.name == name || host.number.to_string() == name).ok_or_else(|| {
        let names: Vec<&str> = hosts.iter().map(|host| &*host.name).collect();
        format!("the run has no host {name:?}; choose one of {}", names.join(", "))
    })
}

/// Answers a question about the run with this configuration, these settings and these checks.
///
/// # Errors
/// When the host, the moment or the process does not exist, or the run cannot be simulated.
pub fn inquire(
    mut config: Config,
    settings: Settings,
    checks: &Checks<Supervised>,
    inquiry: Inquiry,
) -> Result<Answer, String> {
    let Inquiry { host, at, mut question } = inquiry;
    let host = find_host(&config.hosts, &host)?.clone();
    if let Question::Command(words, _) = &mut question {
        *words = config.deployment.command(&host, words)?;
    }
    let masks = config.masks().clone();
    let watch = Arc::new(Watch {
        question: question.clone(),
        masks: masks.clone(),
        core: Mutex::default(),
        printed_until: AtomicU64::new(0),
    });
    config.watch = Some((host.number, Arc::clone(&watch)));
    let mut run =
        Simulation::<Supervised>::checked_only(config, settings, checks).map_err(|error| error.to_string())?;
    let report = run.run_until(at.unwrap_or(Instant::MAX)).map(|_| run.report());
    let time = report.as_ref().map_or(run.now(), |report| Instant::ZERO + report.virtual_time);
    let peer = run.state(host.number).ok_or("the run has too few peers")?;
    let is_up = run.is_up(host.number);
    let state = peer.state()?;
    let about_host = |why: String| format!("at {}, {} {why}", span(time.since(Instant::ZERO)), host.name);
    let mut core = None;
    let mut exit_code = None;
    match question {
        Question::State | Question::Calls { .. } => {}
        Question::Files(folder) => {
            let files = peer.visit(Machine::files).map_err(about_host)?;
            for (name, files) in [("durable", files.durable()), ("seen", files)] {
                export(&files, &host.root, &folder.join(name))
                    .map_err(|error| format!("{}: {error}", folder.join(name).display()))?;
            }
        }
        Question::Core { pid, folder } => {
            let failed =
                lock(&watch.core).take().filter(|_| peer.has_failed() || state.processes.is_empty() || pid.is_some());
            let of_living = || {
                let pid = choose_process(&state, pid)?;
                peer.visit(move |machine| machine.write_core(pid, &folder))?
            };
            core = Some(failed.unwrap_or_else(of_living).map_err(about_host)?);
        }
        Question::Command(words, output) => {
            let ended = peer.visit(move |machine| machine.run_alone(words, is_up, output, &masks));
            exit_code = Some(ended.flatten().map_err(about_host)?);
        }
    }
    Ok(Answer { host: host.name, time, report, state: if is_up { state } else { state.down() }, core, exit_code })
}

fn choose_process(state: &HostState, wanted: Option<Pid>) -> Result<Pid, String> {
    let is_wrapper = |command: &[String]| {
        command.first().and_then(|path| path.rsplit('/').next()).is_some_and(|name| WRAPPERS.contains(&name))
    };
    let candidates = state.processes.iter().filter(|process| wanted.is_none_or(|pid| pid == process.pid));
    candidates.min_by_key(|process| is_wrapper(&process.command)).map(|process| process.pid).ok_or_else(|| match state
        .processes
        .iter()
        .map(|process| process.pid.to_string())
        .collect::<Vec<_>>()
        .join(", ")
    {
        ids if ids.is_empty() => "has no process; choose another moment with --at".into(),
        ids => format!("has no such process; choose one of {ids}"),
    })
}

/// Each path is new, and below directories that are created here. So no link of the host's is ever followed.
fn export(files: &FileSystem, root: &crate::deployment::root::Root, folder: &Path) -> io::Result<()> {
    fs::create_dir(folder)?;
    for Listed { path, kind, contents, origin, .. } in files.listing() {
        let path = folder.join(OsStr::from_bytes(&path[1..]));
        match (kind, origin) {
            (FileType::Directory, _) => fs::create_dir(path)?,
            (FileType::SymbolicLink, _) => symlink(OsStr::from_bytes(&contents.read(0, usize::MAX)), path)?,
            (FileType::Regular, Some(origin)) => {
                let real = root.real_path(&origin).ok_or(io::ErrorKind::NotFound)?;
                io::copy(&mut File::open(real)?, &mut File::create_new(path)?)?;
            }
            (FileType::Regular, None) => {
                let file = File::create_new(path)?;
                contents.chunks().try_for_each(|(offset, bytes)| file.write_all_at(bytes, offset as u64))?;
                file.set_len(contents.size() as u64)?;
            }
            (FileType::Fifo | FileType::Socket | FileType::Device, _) => {}
        }
    }
    Ok(())
}
