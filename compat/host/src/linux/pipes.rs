//! Pipes, including the standard input of a program.

use std::collections::VecDeque;
use std::sync::Arc;

use libc::{EAGAIN, EBADF, EPIPE, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, O_RDONLY, O_WRONLY};

use super::cell::Cell;
use super::descriptors::Object;
use super::memory::Buffer;
use super::{Kernel, Process, Result};

/// A pipe takes a whole write as long as it holds fewer bytes than this.
pub(super) const PIPE_BYTES: usize = 64 << 10;

pub(super) struct PipeEnd {
    /// The unread bytes, and the number of reads and writes.
    pipe: Arc<Cell<(VecDeque<u8>, u64)>>,
    is_writer: bool,
}

impl PipeEnd {
    /// Returns the reading and the writing end of a new pipe.
    pub fn pair() -> [Self; 2] {
        let pipe = Arc::default();
        [false, true].map(|is_writer| Self { pipe: Arc::clone(&pipe), is_writer })
    }

    fn is_alone(&self) -> bool {
        Arc::strong_count(&self.pipe) == 1
    }

    /// Returns the events for `poll`, and a count of the changes.
    pub fn events(&self) -> (i32, u64) {
        let (bytes, changes) = &*self.pipe.lock();
        let (is_ready, ready, closed) = if self.is_writer {
            (bytes.len() < PIPE_BYTES, EPOLLOUT, EPOLLERR)
        } else {
            (!bytes.is_empty(), EPOLLIN, EPOLLHUP)
        };
        ((i32::from(is_ready) * ready) | (i32::from(self.is_alone()) * closed), changes + u64::from(self.is_alone()))
    }

    pub fn unread(&self) -> usize {
        self.pipe.lock().0.len()
    }

    pub fn push(&self, data: &[u8]) {
        let (bytes, changes) = &mut *self.pipe.lock();
        bytes.extend(data);
        *changes += 1;
    }
}

impl Kernel {
    pub(super) fn pipe(&mut self, process: &mut dyn Process, result: u64, flags: i32) -> Result {
        let [reader, writer] = PipeEnd::pair();
        let reader = self.descriptors.add(Object::Pipe(reader), O_RDONLY | flags)?;
        let writer = self.descriptors.add(Object::Pipe(writer), O_WRONLY | flags)?;
        process.put_words(result, &[reader as u64 | (writer as u64) << 32])
    }

    pub(super) fn read_pipe(&mut self, process: &mut dyn Process, end: &PipeEnd, to: &[Buffer]) -> Result {
        let (bytes, changes) = &mut *end.pipe.lock();
        if end.is_writer || bytes.is_empty() && !end.is_alone() {
            return Err(if end.is_writer { EBADF } else { EAGAIN }.into());
        }
        let (was_full, length) = (bytes.len() >= PIPE_BYTES, process.scatter(to, bytes.make_contiguous())?);
        bytes.drain(..length as usize);
        (*changes, self.changes) = (*changes + u64::from(was_full), self.changes + u64::from(was_full));
        Ok(length)
    }

    pub(super) fn write_pipe(&mut self, process: &dyn Process, end: &PipeEnd, from: &[Buffer]) -> Result {
        match end.is_writer {
            false => Err(EBADF.into()),
            true if end.is_alone() => Err(EPIPE.into()),
            true if end.unread() >= PIPE_BYTES => Err(EAGAIN.into()),
            true => {
                let data = process.gather(from, usize::MAX)?;
                end.push(&data);
                self.changes += 1;
                Ok(data.len() as i64)
            }
        }
    }
}
