//! What `rumormill debug` asks about a host at one moment of a run, and the answer.

use std::path::PathBuf;

use rumormill_core::Instant;
use rumormill_kernel::state::HostState;
use rumormill_sim::Report;

/// Takes what a command prints, and whether that is to its standard error.
pub type Output = fn(bool, &[u8]);

/// A question about a host at a moment.
pub struct Inquiry {
    /// The host's name or number.
    pub host: String,
    /// The moment, or `None` for the end of the run.
    pub at: Option<Instant>,
    /// What is wanted besides the host's state.
    pub question: Question,
}

/// What can be wanted of a host.
#[derive(Clone)]
pub enum Question {
    /// Nothing more.
    State,
    /// Its files, in the new folders `seen` and `durable` within this one.
    Files(PathBuf),
    /// Its system calls until the moment, in strace's notation.
    Calls {
        /// The time of the first.
        from: Instant,
        /// Takes each line.
        print: fn(&str),
    },
    /// A core file.
    Core {
        /// The process. By default it is the one that has failed, or else the server.
        pid: Option<u32>,
        /// Where to write it.
        folder: PathBuf,
    },
    /// The output of a command that runs there.
    Command(Vec<String>, Output),
}

/// The answer to an [`Inquiry`].
pub struct Answer {
    /// The host's name.
    pub host: String,
    /// The moment.
    pub time: Instant,
    /// The run's report, if the moment is its end.
    pub report: Option<Report>,
    /// What the host has then.
    pub state: HostState,
    /// For [`Question::Core`].
    pub core: Option<Core>,
    /// For [`Question::Command`].
    pub exit_code: Option<i32>,
}

/// A core file: see core(5).
pub struct Core {
    /// The process.
    pub pid: u32,
    /// Its program.
    pub executable: PathBuf,
    /// For a host with an image, a folder that has its libraries.
    pub sysroot: Option<PathBuf>,
    /// The file.
    pub file: PathBuf,
}
