//! Linux's asynchronous I/O: see io_submit(2). A request moves its bytes at once. It completes, and syncs if it should,
//! after the time that a disk takes, so requests can complete in any order.

use std::collections::VecDeque;

use super::io::{self, TransferFlags};
use super::{SyncJob, sync};
use crate::linux::abi::{AioEvent, AioRequest, Argument, Buffer, Timespec};
use crate::linux::prelude::*;
use crate::linux::{Call, Guest};

/// Linux's `fs.aio-max-nr`.
const EVENTS_MAX: u32 = 65_536;

const IOCB_CMD_PREAD: u16 = 0;
const IOCB_CMD_PWRITE: u16 = 1;
const IOCB_CMD_FSYNC: u16 = 2;
const IOCB_CMD_FDSYNC: u16 = 3;
const IOCB_CMD_POLL: u16 = 5;
const IOCB_CMD_PREADV: u16 = 7;
const IOCB_CMD_PWRITEV: u16 = 8;
const IOCB_FLAG_RESFD: u32 = 1;

#[derive(Clone)]
pub struct AioContext {
    capacity: usize,
    running: Vec<Running>,
    completed: VecDeque<AioEvent>,
}

#[derive(Clone)]
struct Running {
    due: u64,
    syncs: Vec<SyncJob>,
    event: AioEvent,
    event_file: Option<FileId>,
}

impl Kernel {
    pub(in crate::linux) fn aio_deadline(&self) -> Option<u64> {
        self.open.aio.values().flat_map(|context| &context.running).map(|request| request.due).min()
    }

    pub(in crate::linux) fn complete_aio(&mut self, guest: &mut dyn Guest) {
        let now = self.clocks.monotonic;
        for key @ (pid, _) in self.open.aio.keys_where(|context| !context.running.is_empty()) {
            let due: Vec<Running> = self.open.aio[key].running.extract_if(.., |request| request.due <= now).collect();
            for Running { syncs, mut event, event_file, .. } in due {
                if let Err(errno) = self.perform_syncs(guest, &syncs) {
                    event.result = -i64::from(errno);
                }
                self.open.aio[key].completed.push_back(event);
                self.wake(Channel::Aio(pid));
                if let Some(file) = event_file {
                    self.count_events(file, 1);
                }
            }
        }
    }

    pub(in crate::linux) fn destroy_aio_of(&mut self, pid: Pid) {
        self.open.aio.retain(|(owner, _), _| *owner != pid);
    }
}

fn context<'a>(cx: &'a mut Context<'_>, id: u64) -> Result<&'a mut AioContext> {
    Ok(cx.kernel.open.aio.get_mut(&(cx.pid, id)).ok_or(EINVAL)?)
}

pub fn sys_io_setup(cx: &mut Context<'_>, capacity: u32, result: Pointer<u64>) -> Result {
    /// Linux doubles the number, and rounds it up to whole pages.
    const EVENTS_PER_PAGE: usize = PAGE_BYTES / size_of::<AioEvent>();

    ensure(capacity > 0 && cx.read(result)? == 0, EINVAL)?;
    ensure(capacity <= EVENTS_MAX, EAGAIN)?;
    // The id is the address of a ring of events. Libraries that find no magic number there make the system call instead.
    let flags = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS) as u64;
    let id =
        cx.execute("Linux AIO", Call::new(libc::SYS_mmap, &[0, PAGE_BYTES as u64, libc::PROT_READ as u64, flags]))?;
    let capacity = (2 * capacity as usize).next_multiple_of(EVENTS_PER_PAGE);
    cx.kernel.open.aio.insert((cx.pid, id), AioContext { capacity, running: Vec::new(), completed: VecDeque::new() });
    cx.write(result, id)
}

/// io_destroy(2) waits for the requests that are running.
pub fn sys_io_destroy(cx: &mut Context<'_>, id: u64) -> Result {
    let context = cx.kernel.open.aio.remove(&(cx.pid, id)).ok_or(EINVAL)?;
    cx.syncs.extend(context.running.into_iter().flat_map(|request| request.syncs));
    cx.kernel.wake(Channel::Aio(cx.pid));
    cx.execute("Linux AIO", Call::new(libc::SYS_munmap, &[id, PAGE_BYTES as u64])).map(drop)
}

/// Performs a request. The outer error fails its submission, and the inner one goes into its event.
fn perform(cx: &mut Context<'_>, request: &AioRequest) -> Result<Result<usize>> {
    let file = TransferFlags::decode(request.transfer_flags.into())?.apply(cx.file(request.fd)?);
    let buffers = match request.operation {
        IOCB_CMD_FSYNC | IOCB_CMD_FDSYNC => return sync::sys_fsync(cx, request.fd).map(|()| Ok(0)),
        IOCB_CMD_POLL => return cx.decline("IOCB_CMD_POLL", EINVAL),
        IOCB_CMD_PREAD | IOCB_CMD_PWRITE => vec![Buffer { address: request.buffer, length: request.length }],
        IOCB_CMD_PREADV | IOCB_CMD_PWRITEV => cx.read_buffers(request.buffer.cast(), request.length)?,
        _ => return Err(EINVAL.into()),
    };
    if !matches!(file.kind, Kind::Regular(_)) {
        return refuse("Linux AIO on a file that is not regular");
    }
    let offset = Some(io::offset(request.offset)?);
    if [IOCB_CMD_PREAD, IOCB_CMD_PREADV].contains(&request.operation) {
        ensure(file.flags.reads(), EBADF)?;
        Ok(cx.read_file(file, &buffers, offset))
    } else {
        ensure(file.flags.writes(), EBADF)?;
        Ok(cx.write_file(file, &buffers, offset))
    }
}

fn submit(cx: &mut Context<'_>, id: u64, pointer: Pointer<AioRequest>) -> Result {
    let AioContext { capacity, running, completed } = context(cx, id)?;
    ensure(running.len() + completed.len() < *capacity, EAGAIN)?;
    let request = cx.read(pointer)?;
    let event_file = (request.flags & IOCB_FLAG_RESFD != 0).then(|| cx.file(request.event_fd)).transpose()?;
    ensure(event_file.is_none_or(|file| matches!(file.kind, Kind::Event)), EINVAL)?;
    let result = match perform(cx, &request)? {
        Ok(length) => length as i64,
        Err(Error::Errno(errno)) => -i64::from(errno),
        Err(error) => return Err(error),
    };
    let running = Running {
        due: cx.kernel.clocks.monotonic + cx.kernel.scheduler.draw_sync_time(),
        syncs: cx.kernel.screen_syncs(std::mem::take(&mut cx.syncs)),
        event: AioEvent { data: request.data, request: pointer.0, result, second_result: 0 },
        event_file: event_file.map(|file| file.id),
    };
    cx.kernel.scheduler.review_at(running.due);
    context(cx, id)?.running.push(running);
    Ok(())
}

pub fn sys_io_submit(
    cx: &mut Context<'_>,
    id: u64,
    count: i64,
    requests: Pointer<Pointer<AioRequest>>,
) -> Result<usize> {
    let count = io::offset(count)?;
    context(cx, id)?;
    for index in 0..count {
        match cx.read(requests.element(index)).and_then(|request| submit(cx, id, request)) {
            Err(Error::Errno(_)) if index > 0 => return Ok(index),
            result => result?,
        }
    }
    Ok(count)
}

pub fn sys_io_getevents(
    cx: &mut Context<'_>,
    id: u64,
    min: i64,
    max: i64,
    result: Pointer<AioEvent>,
    timeout: Pointer<Timespec>,
) -> Result<usize> {
    let (min, max) = (io::offset(min)?, io::offset(max)?);
    ensure(min <= max, EINVAL)?;
    let count = context(cx, id)?.completed.len().min(max);
    if count < min {
        let end = cx.wait(&[Channel::Aio(cx.pid)], cx.read_timeout(timeout)?)?;
        ensure(end == WaitEnd::TimedOut || count > 0, EINTR)?;
    }
    let events: Vec<AioEvent> = context(cx, id)?.completed.drain(..count).collect();
    cx.write_array(result, &events)?;
    Ok(count)
}

/// Linux cannot cancel a request on a file either.
pub fn sys_io_cancel(_: &mut Context<'_>) -> Result {
    Err(EINVAL.into())
}
