//! Handles Ctrl-C, SIGTERM and SIGHUP. If the command listens, the first requests a graceful shutdown. Any other
//! removes the temporary files and exits.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Once, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use tokio::signal::unix::{Signal, SignalKind, signal};

type Stop = Box<dyn Fn() + Send>;

/// The time within which a second `SIGTERM` counts as the same request. `timeout` sends one to the command, and then
/// another to its process group.
const REPEAT_WINDOW: Duration = Duration::from_secs(1);

/// The [`Interrupt`] that receives the signals, once a command listens.
static LISTENER: OnceLock<Interrupt> = OnceLock::new();

static IS_CTRL_C_FOR_CHILD: AtomicBool = AtomicBool::new(false);

/// Records whether the user requested a stop, and holds the callbacks to run when that happens.
#[derive(Clone, Default)]
pub struct Interrupt {
    requested: Arc<AtomicBool>,
    asked_at: Arc<OnceLock<Instant>>,
    stops: Arc<Mutex<Vec<Stop>>>,
}

impl Interrupt {
    /// Returns the `Interrupt` of this process. From now on, the first signal only requests a stop.
    pub fn listen() -> Self {
        let interrupt = LISTENER.get_or_init(Self::default).clone();
        handle_signals();
        interrupt
    }

    /// Registers a callback that runs when the user requests a stop.
    pub fn tell(&self, stop: impl Fn() + Send + 'static) {
        let mut stops = self.stops.lock().unwrap_or_else(PoisonError::into_inner);
        if self.is_asked() {
            stop();
        }
        stops.push(Box::new(stop));
    }

    /// Whether the user has requested a stop.
    pub fn is_asked(&self) -> bool {
        self.requested.load(Ordering::SeqCst)
    }

    /// Returns when the user requested a stop.
    pub(crate) fn asked_at(&self) -> Option<&Instant> {
        self.asked_at.get()
    }

    /// The cancellation flag, which is set when the user requests a stop.
    pub fn flag(&self) -> &AtomicBool {
        &self.requested
    }
}

/// Ignores Ctrl-C from now on, since it is meant for a child that has the terminal.
pub(crate) fn leave_ctrl_c_to_child() {
    IS_CTRL_C_FOR_CHILD.store(true, Ordering::SeqCst);
}

/// Starts the thread that handles signals, if it is not running yet, so that a signal leaves no temporary files.
pub(crate) fn handle_signals() {
    static STARTED: Once = Once::new();
    STARTED.call_once(|| {
        if let Err(error) = start_handler() {
            tracing::warn!("cannot handle Ctrl-C: {error}");
        }
    });
}

fn start_handler() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let entered = runtime.enter();
    // A shell starts a background job without Ctrl-C, and `nohup` starts one without SIGHUP.
    let [is_background, survives_hangup] = [SignalKind::interrupt(), SignalKind::hangup()].map(is_ignored);
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = if survives_hangup { None } else { Some(signal(SignalKind::hangup())?) };
    drop(entered);
    let handle = async move {
        loop {
            let kind = tokio::select! {
                _ = interrupt.recv() => SignalKind::interrupt(),
                _ = terminate.recv() => SignalKind::terminate(),
                () = next(&mut hangup) => SignalKind::hangup(),
            };
            let is_for_others = IS_CTRL_C_FOR_CHILD.load(Ordering::SeqCst) || is_background && LISTENER.get().is_none();
            if kind != SignalKind::interrupt() || !is_for_others {
                stop_or_exit(kind);
            }
        }
    };
    std::thread::Builder::new().name("signals".into()).spawn(move || runtime.block_on(handle)).map(drop)
}

async fn next(signal: &mut Option<Signal>) {
    match signal {
        Some(signal) => _ = signal.recv().await,
        None => std::future::pending().await,
    }
}

/// Whether this process was started with the signal ignored.
fn is_ignored(kind: SignalKind) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let Some(mask) = status.lines().find_map(|line| line.strip_prefix("SigIgn:")) else { return false };
    u64::from_str_radix(mask.trim(), 16).is_ok_and(|mask| mask & (1 << (kind.as_raw_value() - 1)) != 0)
}

/// Handles a signal: the first one asks a listening command to stop, and any other ends the process.
fn stop_or_exit(kind: SignalKind) {
    let Some(listener) = LISTENER.get() else { clean_up_and_exit(128 + kind.as_raw_value()) };
    let is_first = !listener.requested.swap(true, Ordering::SeqCst);
    if is_first {
        listener.asked_at.get_or_init(Instant::now);
        for stop in listener.stops.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            stop();
        }
        return;
    }
    let is_repeat =
        kind == SignalKind::terminate() && listener.asked_at().is_some_and(|at| at.elapsed() < REPEAT_WINDOW);
    if !is_repeat {
        clean_up_and_exit(130);
    }
}

fn clean_up_and_exit(code: i32) -> ! {
    rumormill_fs::temporary::remove_all(|| std::process::exit(code))
}
