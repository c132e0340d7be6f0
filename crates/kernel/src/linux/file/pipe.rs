//! Pipes and FIFOs, including the standard input of a program: see pipe(7) and fifo(7).

use std::collections::VecDeque;

use super::Identity;
use crate::linux::prelude::*;
use crate::linux::vfs::Place;

const DEFAULT_PAGES: usize = 16;

/// Linux's `fs.pipe-max-size`.
const CAPACITY_MAX: usize = 1 << 20;

/// Stands for the descriptor of a FIFO whose `open` waits for the other end.
const BEING_OPENED: Fd = Fd(i32::MIN);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PipeId {
    Unnamed(u64),
    Fifo(Node),
}

/// As in Linux, the capacity counts pages, so it depends on the sizes of the writes.
#[derive(Clone)]
pub struct Pipe {
    pages: VecDeque<Vec<u8>>,
    /// How much of the first page has been read.
    consumed: usize,
    pages_max: usize,
    readers: Vec<FileId>,
    writers: Vec<FileId>,
    /// The latest ends, even if they are closed. Numbers grow, so an end can tell whether a partner came after it.
    last_reader: FileId,
    last_writer: FileId,
}

#[derive(Clone, Copy)]
pub struct PipeEnd {
    pub pipe: PipeId,
    /// Whether there was a writer when it was opened. A reader of a FIFO sees no hang-up before its first writer.
    had_writer: bool,
}

impl Pipe {
    fn is_full(&self) -> bool {
        self.pages.len() >= self.pages_max
    }

    fn unread(&self) -> usize {
        self.pages.iter().map(Vec::len).sum::<usize>() - self.consumed
    }

    /// Takes what fits. The part beyond whole pages joins the last page if all of it fits there, which keeps a write of
    /// up to `PIPE_BUF` bytes atomic.
    fn push(&mut self, data: &[u8], pages_max: usize) -> usize {
        let mut taken = 0;
        if let Some(last) = self.pages.back_mut().filter(|last| last.len() + data.len() % PAGE_BYTES <= PAGE_BYTES) {
            taken = data.len() % PAGE_BYTES;
            last.extend(&data[..taken]);
        }
        for page in data[taken..].chunks(PAGE_BYTES).take(pages_max.saturating_sub(self.pages.len())) {
            self.pages.push_back(page.into());
            taken += page.len();
        }
        taken
    }
}

impl PipeEnd {
    /// Returns bytes without taking them, or blocks if there are none yet.
    pub fn peek(self, cx: &Context<'_>, file: File, length: usize) -> Result<Vec<u8>> {
        let pipe = &cx.kernel.open.pipes[self.pipe];
        if length > 0 && pipe.pages.is_empty() && !pipe.writers.is_empty() {
            return cx.block_on(file);
        }
        let mut data = Vec::new();
        for (index, page) in pipe.pages.iter().enumerate() {
            let unread = &page[if index == 0 { pipe.consumed } else { 0 }..];
            data.extend(&unread[..unread.len().min(length - data.len())]);
            if data.len() == length {
                break;
            }
        }
        Ok(data)
    }

    pub fn consume(self, kernel: &mut Kernel, length: usize) {
        let pipe = &mut kernel.open.pipes[self.pipe];
        let was_full = pipe.is_full();
        pipe.consumed += length;
        while let Some(page) = pipe.pages.pop_front_if(|page| page.len() <= pipe.consumed) {
            pipe.consumed -= page.len();
        }
        if was_full && !pipe.is_full() {
            self.notify_writers(kernel, Events::WRITABLE);
        }
    }

    /// Returns how much it surely takes, or blocks if that is nothing.
    pub fn await_room(self, cx: &mut Context<'_>, file: File) -> Result<usize> {
        self.check_readers(cx)?;
        let pipe = &cx.kernel.open.pipes[self.pipe];
        if pipe.is_full() { cx.block_on(file) } else { Ok((pipe.pages_max - pipe.pages.len()) * PAGE_BYTES) }
    }

    fn check_readers(self, cx: &mut Context<'_>) -> Result {
        if cx.kernel.open.pipes[self.pipe].readers.is_empty() {
            cx.raise(libc::SIGPIPE);
            return Err(EPIPE.into());
        }
        Ok(())
    }

    pub fn capacity(self, kernel: &Kernel) -> usize {
        kernel.open.pipes[self.pipe].pages_max * PAGE_BYTES
    }

    /// `F_SETPIPE_SZ`
    pub fn set_capacity(self, kernel: &mut Kernel, bytes: usize) -> Result<usize> {
        ensure(bytes <= 1 << 31, EINVAL)?;
        ensure(bytes <= CAPACITY_MAX, EPERM)?;
        let pages = bytes.div_ceil(PAGE_BYTES).next_power_of_two();
        ensure(pages >= kernel.open.pipes[self.pipe].pages.len(), EBUSY)?;
        kernel.open.pipes[self.pipe].pages_max = pages;
        self.notify_writers(kernel, Events::WRITABLE);
        Ok(self.capacity(kernel))
    }

    fn notify_readers(self, kernel: &mut Kernel, events: Events) {
        for reader in kernel.open.pipes[self.pipe].readers.clone() {
            kernel.notify(reader, events);
        }
    }

    fn notify_writers(self, kernel: &mut Kernel, events: Events) {
        for writer in kernel.open.pipes[self.pipe].writers.clone() {
            kernel.notify(writer, events);
        }
    }
}

impl Operations for PipeEnd {
    fn read(&self, cx: &mut Context<'_>, file: File, length: usize, _: Option<usize>) -> Result<Vec<u8>> {
        let data = self.peek(cx, file, length)?;
        self.consume(cx.kernel, data.len());
        Ok(data)
    }

    fn write(&self, cx: &mut Context<'_>, file: File, data: &[u8], _: Option<usize>) -> Result<usize> {
        if data.is_empty() {
            return Ok(0);
        }
        self.check_readers(cx)?;
        let pipe = &mut cx.kernel.open.pipes[self.pipe];
        // Only the start of a write may join a page.
        let taken = if pipe.is_full() && cx.progress.transferred > 0 { 0 } else { pipe.push(data, pipe.pages_max) };
        if taken == 0 {
            return cx.block_on(file);
        }
        self.notify_readers(cx.kernel, Events::READABLE);
        Ok(taken)
    }

    fn is_stream(&self) -> bool {
        true
    }

    fn readiness(&self, cx: &Context<'_>, file: File) -> Option<Events> {
        let pipe = &cx.kernel.open.pipes[self.pipe];
        let has_hung_up = pipe.writers.is_empty() && (self.had_writer || pipe.last_writer > file.id);
        let of_reader = Events::READABLE.when(!pipe.pages.is_empty()) | Events::EPOLLHUP.when(has_hung_up);
        let of_writer = Events::WRITABLE.when(!pipe.is_full()) | Events::EPOLLERR.when(pipe.readers.is_empty());
        Some(of_reader.when(file.flags.reads()) | of_writer.when(file.flags.writes()))
    }

    fn unread(&self, kernel: &Kernel, _: File) -> Result<usize> {
        Ok(kernel.open.pipes[self.pipe].unread())
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        let pipe = &mut kernel.open.pipes[self.pipe];
        pipe.readers.retain(|end| *end != file.id);
        pipe.writers.retain(|end| *end != file.id);
        match (pipe.readers.is_empty(), pipe.writers.is_empty()) {
            (true, true) => _ = kernel.open.pipes.remove(&self.pipe),
            (true, false) => self.notify_writers(kernel, Events::EPOLLERR),
            (false, true) => self.notify_readers(kernel, Events::READABLE | Events::EPOLLHUP),
            (false, false) => {}
        }
    }

    fn identity(&self, _: File) -> Identity {
        let (PipeId::Unnamed(inode) | PipeId::Fifo(inode)) = self.pipe;
        Identity::Pipe(inode)
    }
}

impl Kernel {
    /// Opens an end of a pipe, and creates that if necessary.
    pub(in crate::linux) fn open_pipe(&mut self, id: PipeId, flags: OpenFlags) -> File {
        let pipe = self.open.pipes.entry(id).or_insert_with(|| Pipe {
            pages: VecDeque::new(),
            consumed: 0,
            pages_max: DEFAULT_PAGES,
            readers: Vec::new(),
            writers: Vec::new(),
            last_reader: FileId(0),
            last_writer: FileId(0),
        });
        let place = if let PipeId::Fifo(node) = id { Some(Place::Node(node)) } else { None };
        let end = PipeEnd { pipe: id, had_writer: place.is_none() || !pipe.writers.is_empty() };
        let file = self.create_file(Kind::Pipe(end), flags, place);
        // This wakes those who wait in `open`.
        end.notify_readers(self, Events::empty());
        end.notify_writers(self, Events::empty());
        let pipe = &mut self.open.pipes[id];
        if flags.reads() {
            pipe.readers.push(file.id);
            pipe.last_reader = file.id;
        }
        if flags.writes() {
            pipe.writers.push(file.id);
            pipe.last_writer = file.id;
        }
        file
    }

    fn create_pipe(&mut self, flags: OpenFlags) -> [File; 2] {
        let id = PipeId::Unnamed(self.open.last_id.0 + 1);
        [OpenFlags::O_RDONLY, OpenFlags::O_WRONLY].map(|access| self.open_pipe(id, flags | access))
    }

    /// Returns the reading end of a new standard input.
    pub(super) fn open_input(&mut self) -> File {
        let [reader, writer] = self.create_pipe(OpenFlags::empty());
        if let Some(old) = self.open.input.replace(writer) {
            self.release_file(old.id);
        }
        reader
    }

    /// The simulator cannot wait, so this ignores the capacity. The caller bounds [`Kernel::unread_input`].
    pub(in crate::linux) fn add_input(&mut self, data: &[u8]) {
        if let Some(File { kind: Kind::Pipe(end), .. }) = self.open.input {
            self.open.pipes[end.pipe].push(data, usize::MAX);
            end.notify_readers(self, Events::READABLE);
        }
    }

    /// Returns the number of bytes that the program has yet to read from its standard input.
    #[must_use]
    pub fn unread_input(&self) -> usize {
        self.open.input.and_then(|file| file.operations().unread(self, file).ok()).unwrap_or(0)
    }
}

impl Context<'_> {
    /// fifo(7): an end waits for the other. Without blocking, a reader goes ahead and a writer fails.
    pub fn open_fifo(&mut self, node: Node, flags: OpenFlags) -> Result<File> {
        self.kernel.check_not_foreign(node)?;
        let file = self.kernel.open_pipe(PipeId::Fifo(node), flags);
        self.await_partner(file)
    }

    /// Goes on with the `open` of a FIFO, if the call is one that has waited.
    pub fn resume_fifo(&mut self) -> Option<Result<File>> {
        let file = self.remembered_file(BEING_OPENED)?;
        self.kernel.retain_file(file.id);
        Some(self.await_partner(file))
    }

    /// Takes a reference to the file, and returns it once the other end has been opened.
    fn await_partner(&mut self, file: File) -> Result<File> {
        let Kind::Pipe(end) = file.kind else { return Ok(file) };
        let pipe = &self.kernel.open.pipes[end.pipe];
        let has_reader = !pipe.readers.is_empty() || pipe.last_reader > file.id;
        let has_writer = !pipe.writers.is_empty() || pipe.last_writer > file.id;
        let result = match file.is_blocking() {
            _ if has_reader && has_writer => return Ok(file),
            false if has_reader => return Ok(file),
            false => Err(ENXIO.into()),
            true => self.block_on(file),
        };
        if let Err(Error::Blocked(_)) = result {
            // The blocked call takes its own reference, so this one goes without closing the file.
            self.progress.files = [Some((BEING_OPENED, file.id)), None];
            self.kernel.open.descriptions[file.id].references -= 1;
        } else {
            self.kernel.release_file(file.id);
        }
        result
    }
}

pub fn sys_pipe(cx: &mut Context<'_>, result: Pointer<[Fd; 2]>) -> Result {
    sys_pipe2(cx, result, 0)
}

pub fn sys_pipe2(cx: &mut Context<'_>, result: Pointer<[Fd; 2]>, flags: i32) -> Result {
    if flags & libc::O_DIRECT != 0 {
        return refuse("a pipe with O_DIRECT");
    }
    let flags = OpenFlags::of_new_file(flags)?;
    let ends = cx.kernel.create_pipe(flags);
    cx.install_pair(ends, flags, result)
}
