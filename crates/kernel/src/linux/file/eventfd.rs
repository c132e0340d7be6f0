//! eventfd(2)

use super::Identity;
use crate::linux::prelude::*;

const VALUE_MAX: u64 = u64::MAX - 1;

pub struct EventFile;

#[derive(Clone)]
pub struct Counter {
    value: u64,
    is_semaphore: bool,
}

impl Operations for EventFile {
    fn read(&self, cx: &mut Context<'_>, file: File, length: usize, _: Option<usize>) -> Result<Vec<u8>> {
        ensure(length >= size_of::<u64>(), EINVAL)?;
        let counter = &mut cx.kernel.open.counters[file.id];
        if counter.value == 0 {
            return cx.block_on(file);
        }
        let taken = if counter.is_semaphore { 1 } else { counter.value };
        counter.value -= taken;
        cx.kernel.notify(file.id, Events::WRITABLE);
        Ok(bytes_of(&taken).into())
    }

    fn write(&self, cx: &mut Context<'_>, file: File, data: &[u8], _: Option<usize>) -> Result<usize> {
        let added: u64 = abi::parse(data)?;
        ensure(added <= VALUE_MAX, EINVAL)?;
        if added > VALUE_MAX - cx.kernel.open.counters[file.id].value {
            return cx.block_on(file);
        }
        cx.kernel.count_events(file.id, added);
        Ok(size_of::<u64>())
    }

    fn readiness(&self, cx: &Context<'_>, file: File) -> Option<Events> {
        let value = cx.kernel.open.counters[file.id].value;
        Some(Events::EPOLLIN.when(value > 0) | Events::EPOLLOUT.when(value < VALUE_MAX))
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        kernel.open.counters.remove(&file.id);
    }

    fn identity(&self, _: File) -> Identity {
        Identity::Anonymous("[eventfd]")
    }
}

impl Kernel {
    /// Adds to a counter, unless it has been closed.
    pub(super) fn count_events(&mut self, file: FileId, count: u64) {
        if let Some(counter) = self.open.counters.get_mut(&file) {
            counter.value = counter.value.saturating_add(count).min(VALUE_MAX);
            self.notify(file, Events::READABLE);
        }
    }
}

pub fn sys_eventfd(cx: &mut Context<'_>, value: u32) -> Result<Fd> {
    sys_eventfd2(cx, value, 0)
}

pub fn sys_eventfd2(cx: &mut Context<'_>, value: u32, flags: i32) -> Result<Fd> {
    let is_semaphore = flags & libc::EFD_SEMAPHORE != 0;
    let flags = OpenFlags::of_new_file(flags & !libc::EFD_SEMAPHORE)?;
    let file = cx.kernel.create_file(Kind::Event, flags | OpenFlags::O_RDWR, None);
    cx.kernel.open.counters.insert(file.id, Counter { value: value.into(), is_semaphore });
    cx.install(file.id, flags)
}
