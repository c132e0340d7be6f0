//! The files without a state: those of null(4), full(4) and random(4), and the host's output.

use super::Identity;
use crate::linux::prelude::*;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Device {
    Null,
    Zero,
    Full,
    Random,
    /// The standard output (1) or error (2), which looks like a pipe that is never full.
    Output(u8),
}

impl Operations for Device {
    fn read(&self, cx: &mut Context<'_>, file: File, length: usize, _: Option<usize>) -> Result<Vec<u8>> {
        match self {
            Self::Null => Ok(Vec::new()),
            Self::Zero | Self::Full => Ok(vec![0; length]),
            Self::Random => Ok(cx.kernel.random_bytes(length)),
            Self::Output(_) => cx.block_on(file),
        }
    }

    fn write(&self, cx: &mut Context<'_>, _: File, data: &[u8], _: Option<usize>) -> Result<usize> {
        match self {
            Self::Null | Self::Zero | Self::Random => {}
            Self::Full => return Err(ENOSPC.into()),
            Self::Output(stream) => {
                cx.kernel.scheduler.written_bytes += data.len() as u64;
                cx.guest.output(*stream, data);
            }
        }
        Ok(data.len())
    }

    fn is_stream(&self) -> bool {
        true
    }

    fn seek(&self, _: &mut Context<'_>, _: File, _: i64, _: i32) -> Result<usize> {
        if matches!(self, Self::Output(_)) { Err(ESPIPE.into()) } else { Ok(0) }
    }

    fn readiness(&self, _: &Context<'_>, _: File) -> Option<Events> {
        match self {
            Self::Output(_) => Some(Events::WRITABLE),
            Self::Null | Self::Zero | Self::Full | Self::Random => None,
        }
    }

    fn identity(&self, file: File) -> Identity {
        Identity::Pipe(file.id.0)
    }
}
