//! Replaces a process's program: see execve(2).

use libc::{ENOEXEC, ETXTBSY};
use rumormill_core::behaviour::Behaviour;

use super::{Life, Program};
use crate::fs::{FileType, ROOT};
use crate::linux::context::lower_of;
use crate::linux::prelude::*;
use crate::linux::time::TimerKey;
use crate::linux::vfs::{Access, Place};
use crate::linux::wait::{State, Then, Wait};
use crate::linux::{Completion, Executable};

/// The limits of execve(2) for one string, and for all with their pointers.
const STRING_BYTES_MAX: usize = 32 * PAGE_BYTES;
const STRINGS_BYTES_MAX: usize = 2 << 20;

/// Linux looks at this much of a script's first line, and follows this many interpreters.
const FIRST_LINE_BYTES: usize = 256;
const INTERPRETERS_MAX: usize = 5;

/// The start of an ELF file with 64 bits.
const ELF: &[u8] = b"\x7fELF";
const ELF_64: &[u8] = b"\x7fELF\x02";

/// The time that loading a program takes. Without it, a child would finish before the shortest timeout of its parent.
const LOAD_TIME: u64 = MILLISECOND;

pub fn sys_execve(
    cx: &mut Context<'_>,
    path: Text,
    arguments: Pointer<Text>,
    variables: Pointer<Text>,
) -> Result<State> {
    sys_execveat(cx, Fd::HERE, path, arguments, variables, AtFlags::empty())
}

pub fn sys_execveat(
    cx: &mut Context<'_>,
    directory: Fd,
    path: Text,
    arguments: Pointer<Text>,
    variables: Pointer<Text>,
    flags: AtFlags,
) -> Result<State> {
    cx.tracer("the system call execve")?;
    let mut path = cx.read_path(path)?;
    let place = cx.find(directory, &path, flags)?;
    if directory != Fd::HERE && !path.starts_with(b"/") {
        let separator = if path.is_empty() { "" } else { "/" };
        path = [format!("/dev/fd/{}{separator}", directory.0).as_bytes(), &path].concat();
    }
    let mut room = STRINGS_BYTES_MAX;
    let arguments = read_strings(cx, arguments, &mut room)?;
    let environment = read_strings(cx, variables, &mut room)?;
    cx.exec(place, &path, arguments, environment)?;
    let deadline = cx.kernel.clocks.monotonic + if cx.kernel.has(Behaviour::ExecTakesTime) { LOAD_TIME } else { 0 };
    let then = Then::Complete(Completion::Unchanged);
    Ok(State::Waiting(Wait { channels: Vec::new(), deadline: Some(deadline), then }))
}

fn read_strings(cx: &Context<'_>, array: Pointer<Text>, room: &mut usize) -> Result<Vec<Vec<u8>>> {
    let mut strings = Vec::new();
    while let Some(text) = cx.read_optional(array.element(strings.len()))?.filter(|text| !text.is_null()) {
        let text = cx.read_text(text, STRING_BYTES_MAX, E2BIG)?;
        *room = room.checked_sub(text.len() + 1 + size_of::<Text>()).ok_or(E2BIG)?;
        strings.push(text);
    }
    Ok(strings)
}

/// Returns the interpreter of a script and, as one word, the rest of its first line.
fn interpreter_of(start: &[u8]) -> Option<Vec<Vec<u8>>> {
    let line = start.strip_prefix(b"#!")?.split(|byte| b"\n\0".contains(byte)).next()?;
    // Linux takes a carriage return for a part of the last word.
    let trimmed =
        |word: &[u8]| if word.ends_with(b"\r") { word.trim_ascii_start() } else { word.trim_ascii() }.to_vec();
    let words = line.trim_ascii_start().splitn(2, |byte| b" \t".contains(byte));
    let words: Vec<Vec<u8>> = words.map(trimmed).filter(|word| !word.is_empty()).collect();
    (!words.is_empty()).then_some(words)
}

impl Kernel {
    /// Whether a file is open for writing. Linux does not count the descriptor that memfd_create(2) has returned.
    fn has_writer(&self, node: Node) -> bool {
        let inode = self.files.inode(node);
        let is_memory_file = inode.is_volatile && inode.links == 0;
        let mut descriptions = self.open.descriptions.values();
        !is_memory_file && descriptions.any(|it| it.place == Some(Place::Node(node)) && it.file.flags.writes())
    }

    /// open(2): nobody may write to a program that is running.
    pub(in crate::linux) fn check_not_running(&self, node: Node) -> Result {
        let mut living = self.processes.values().filter(|process| process.life != Life::Zombie);
        ensure(living.all(|process| process.program.file != Some(Place::Node(node))), ETXTBSY)
    }
}

impl Context<'_> {
    pub fn exec(
        &mut self,
        place: Place,
        path: &[u8],
        mut arguments: Vec<Vec<u8>>,
        environment: Vec<Vec<u8>>,
    ) -> Result {
        let start = lower_of(self.guest).start_of(path);
        if let Some((start, name)) = start.as_ref().zip(arguments.first_mut()) {
            name.clone_from(start);
        }
        let path = start.as_deref().unwrap_or(path);
        let node = self.find_executable(place, path, &mut arguments)?;
        // The real kernel would take the dynamic loader from the real root.
        let has_own_root = lower_of(self.guest).has_own_loaders() || self.process().root != Place::Node(ROOT);
        let (layout, loader) = has_own_root.then(|| self.read_layout(node)).transpose()?.unzip();
        let mut ids = self.credentials().clone();
        let may_gain = !self.process().settings.has_no_new_privileges;
        ids.execute(may_gain.then_some(&self.kernel.files.inode(node).attributes));
        let auxiliary = vec![
            (libc::AT_SECURE, (ids.effective() != ids.real()).into()),
            (libc::AT_UID, ids.user.real.into()),
            (libc::AT_EUID, ids.user.effective.into()),
            (libc::AT_GID, ids.group.real.into()),
            (libc::AT_EGID, ids.group.effective.into()),
        ];
        let random = self.kernel.random_bytes(16);
        let tid = self.tid;
        self.with_source(node, |tracer, source| {
            let environment = environment.clone();
            tracer
                .exec(tid, &Executable { source, layout, path: path.into(), arguments, environment, random, auxiliary })
        })?;
        for node in loader.flatten().into_iter().chain([node]) {
            self.kernel.drop_unused_memory(self.guest, node);
        }
        let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or(path);
        self.process_mut().credentials = ids;
        self.reset_for(Program { file: Some(Place::Node(node)), environment }, name);
        Ok(())
    }

    /// Follows the interpreters of scripts to an ELF file, and puts them before the arguments.
    fn find_executable(&mut self, mut place: Place, path: &[u8], arguments: &mut Vec<Vec<u8>>) -> Result<Node> {
        let mut path = path.to_vec();
        for _ in 0..=INTERPRETERS_MAX {
            let node =
                place.node().filter(|it| self.kernel.files.inode(*it).kind == FileType::Regular).ok_or(EACCES)?;
            self.check_access(node, Access::X_OK)?;
            ensure(!self.kernel.has_writer(node), ETXTBSY)?;
            let start = self.read_node(node, 0, FIRST_LINE_BYTES)?;
            if start.starts_with(ELF) {
                return if start.starts_with(ELF_64) { Ok(node) } else { refuse("a program of 32 bits") };
            }
            let mut words = interpreter_of(&start).ok_or(ENOEXEC)?;
            if let Some(interpreter) = lower_of(self.guest).start_of(&words[0]) {
                words[0] = interpreter;
            }
            let script = std::mem::replace(&mut path, words[0].clone());
            arguments.splice(..arguments.len().min(1), words.into_iter().chain([script]));
            place = self.find(Fd::HERE, &path, AtFlags::empty())?;
        }
        Err(ELOOP.into())
    }

    /// Gives up what execve(2) lists as not preserved.
    fn reset_for(&mut self, program: Program, name: &[u8]) {
        let pid = self.pid;
        let mut thread = self.thread().child(pid, 0);
        thread.name = abi::padded(name);
        thread.signals.pending = self.thread().signals.pending.clone();
        for tid in self.kernel.threads_of(pid) {
            self.kernel.remove_thread(tid);
        }
        self.kernel.threads.insert(pid, thread);
        self.tid = pid;

        self.kernel.leave_memory(self.guest, pid);
        self.kernel.close_descriptors(pid, |_, descriptor| descriptor.closes_on_exec);
        self.kernel.timers.retain(|key, _| !matches!(key, TimerKey::Posix(owner, _) if *owner == pid));
        if let Some(file) = &program.file {
            self.kernel.hold(file);
        }
        let process = self.process_mut();
        process.signals.reset_handlers();
        process.has_executed = true;
        process.exit_signal = libc::SIGCHLD;
        if let Some(old) = std::mem::replace(&mut process.program, program).file {
            self.kernel.let_go(&old);
        }
    }
}
