//! What a host has at one moment: its processes, sockets and files, as the lab and `rumormill debug` show them.

use std::ops::Range;

use serde::Serialize;

/// A host at one moment.
#[derive(Clone, Debug, Default, Serialize)]
pub struct HostState {
    /// Whether it is up. If not, it has no processes or sockets, and its files are those with which it went down.
    pub is_up: bool,
    /// Its processes, by ascending id.
    pub processes: Vec<ProcessState>,
    /// Its TCP and UDP sockets.
    pub sockets: Vec<SocketState>,
    /// The files of its own layer, by ascending path.
    pub files: Vec<FileState>,
}

impl HostState {
    /// Returns what is left once the host is down.
    #[must_use]
    pub fn down(self) -> Self {
        Self { files: self.files, ..Self::default() }
    }
}

/// A process that has not ended.
#[derive(Clone, Debug, Serialize)]
pub struct ProcessState {
    /// Its id on the host.
    pub pid: u32,
    /// Its parent's id.
    pub parent: u32,
    /// The words with which it was executed.
    pub command: Vec<String>,
    /// Its threads.
    pub threads: Vec<ThreadState>,
}

/// A thread.
#[derive(Clone, Debug, Serialize)]
pub struct ThreadState {
    /// Its id on the host.
    pub tid: u32,
    /// The system call in which it waits.
    pub call: Option<String>,
}

/// A socket, as ss(8) lists it.
#[derive(Clone, Debug, Serialize)]
pub struct SocketState {
    /// `tcp` or `udp`.
    pub protocol: &'static str,
    /// Its state, such as `LISTEN`.
    pub state: &'static str,
    /// Its address and port.
    pub local: String,
    /// Those of the other end, if it is connected.
    pub remote: Option<String>,
    /// The bytes that have arrived, and that the program has not read.
    pub unread: usize,
    /// The bytes that the program has written, and that the other end has not acknowledged.
    pub unacknowledged: usize,
}

/// A regular file.
#[derive(Clone, Debug, Serialize)]
pub struct FileState {
    /// Its absolute path.
    pub path: String,
    /// Its length as programs see it. `None` if it has been removed, but a power cut can bring it back.
    pub size: Option<usize>,
    /// Its length after a power cut that loses all that it can. `None` if it is then gone.
    pub durable_size: Option<usize>,
    /// The bytes that have been written and not synced, in ascending order.
    pub unsynced: Vec<Range<usize>>,
}
