//! Moves bytes between the caller's buffers and any kind of file: see read(2), write(2) and readv(2).

use crate::linux::abi::Buffer;
use crate::linux::prelude::*;

/// The most that one call moves: see the notes of write(2).
const TRANSFER_BYTES_MAX: usize = 0x7fff_f000;

/// How much of a long write to a stream is fetched from the program's memory at a time.
pub const CHUNK_BYTES: usize = 256 << 10;

/// The alignment that `O_DIRECT` needs.
const SECTOR_BYTES: usize = 512;

flags! { TransferFlags, unknown: Some(EOPNOTSUPP); RWF_HIPRI, RWF_DSYNC, RWF_SYNC, RWF_NOWAIT, RWF_APPEND }

impl TransferFlags {
    pub fn apply(self, file: File) -> File {
        file.with(OpenFlags::O_DSYNC, self.intersects(Self::RWF_DSYNC | Self::RWF_SYNC))
            .with(OpenFlags::O_NONBLOCK, self.contains(Self::RWF_NOWAIT))
            .with(OpenFlags::O_APPEND, self.contains(Self::RWF_APPEND))
    }
}

/// Checks an offset or a size that a program has given.
pub fn offset(value: i64) -> Result<usize> {
    Ok(usize::try_from(value).or(Err(EINVAL))?)
}

pub fn total_length(buffers: &[Buffer]) -> usize {
    buffers.iter().map(|buffer| buffer.length).fold(0, usize::saturating_add).min(TRANSFER_BYTES_MAX)
}

/// Returns the parts of the buffers that hold `length` bytes after the first `skipped`.
fn parts(buffers: &[Buffer], mut skipped: usize, mut length: usize) -> impl Iterator<Item = Buffer> {
    buffers.iter().map(move |buffer| {
        let start = skipped.min(buffer.length);
        let part = Buffer { address: buffer.address.element(start), length: length.min(buffer.length - start) };
        skipped -= start;
        length -= part.length;
        part
    })
}

impl Context<'_> {
    pub fn read_buffers(&self, vector: Pointer<Buffer>, count: usize) -> Result<Vec<Buffer>> {
        ensure(count <= libc::UIO_MAXIOV as usize, EINVAL)?;
        let buffers = self.read_array(vector, count)?;
        ensure(buffers.iter().all(|buffer| isize::try_from(buffer.length).is_ok()), EINVAL)?;
        Ok(buffers)
    }

    pub(super) fn gather(&self, buffers: &[Buffer], skipped: usize, length: usize) -> Result<Vec<u8>> {
        let mut data = vec![0; length];
        let mut start = 0;
        for part in parts(buffers, skipped, length) {
            self.read_into(part.address, &mut data[start..][..part.length])?;
            start += part.length;
        }
        Ok(data)
    }

    /// Fills the buffers after their first `skipped` bytes, and returns the number of bytes that fitted.
    pub fn scatter(&mut self, buffers: &[Buffer], skipped: usize, data: &[u8]) -> Result<usize> {
        let mut start = 0;
        for part in parts(buffers, skipped, data.len()) {
            self.write_bytes(part.address, &data[start..][..part.length])?;
            start += part.length;
        }
        Ok(start)
    }

    /// Turns an error into the count of what the call has moved before it, if that is anything.
    pub fn or_transferred(&self, error: Error) -> Result<usize> {
        match error {
            Error::Errno(_) | Error::Interrupted if self.progress.transferred > 0 => Ok(self.progress.transferred),
            error => Err(error),
        }
    }

    /// Hands the buffers to `send`: at once, or to a stream in pieces until it has taken all.
    pub fn send_buffers(
        &mut self,
        file: File,
        buffers: &[Buffer],
        send: &dyn Fn(&mut Self, &[u8]) -> Result<usize>,
    ) -> Result<usize> {
        let total = total_length(buffers);
        if !file.operations().is_stream() {
            return send(self, &self.gather(buffers, 0, total)?);
        }
        loop {
            let sent = self.progress.transferred;
            match self.gather(buffers, sent, CHUNK_BYTES.min(total - sent)).and_then(|data| send(self, &data)) {
                Ok(length) if sent + length == total => return Ok(total),
                Ok(length) => self.progress.transferred += length,
                Err(error) => return self.or_transferred(error),
            }
        }
    }

    /// Checks what the position and `O_DIRECT` demand of a transfer.
    fn check_transfer(&mut self, file: File, buffers: &[Buffer], offset: Option<usize>, is_allowed: bool) -> Result {
        if offset.is_some() {
            file.operations().seek(self, file, 0, libc::SEEK_CUR)?;
        }
        ensure(is_allowed, EBADF)?;
        if file.flags.contains(OpenFlags::O_DIRECT)
            && let Kind::Regular(regular) = file.kind
        {
            let start = self.kernel.start_of(file, offset);
            // A read at the end of the file gives nothing, however it is aligned.
            let is_at_end = !file.flags.writes() && start >= self.kernel.size_of(regular.0);
            let mut numbers = buffers.iter().flat_map(|it| [it.address.0 as usize, it.length]).chain([start]);
            ensure(is_at_end || total_length(buffers) == 0 || numbers.all(|it| it % SECTOR_BYTES == 0), EINVAL)?;
        }
        Ok(())
    }

    pub(super) fn read_file(&mut self, file: File, buffers: &[Buffer], offset: Option<usize>) -> Result<usize> {
        self.check_transfer(file, buffers, offset, file.flags.reads())?;
        let data = file.operations().read(self, file, total_length(buffers), offset)?;
        self.scatter(buffers, 0, &data)
    }

    pub(super) fn write_file(&mut self, file: File, buffers: &[Buffer], offset: Option<usize>) -> Result<usize> {
        self.check_transfer(file, buffers, offset, file.flags.writes())?;
        self.send_buffers(file, buffers, &|cx, data| file.operations().write(cx, file, data, offset))
    }
}

pub fn sys_read(cx: &mut Context<'_>, fd: Fd, address: Address, length: usize) -> Result<usize> {
    let file = cx.file(fd)?;
    cx.read_file(file, &[Buffer { address, length }], None)
}

pub fn sys_write(cx: &mut Context<'_>, fd: Fd, address: Address, length: usize) -> Result<usize> {
    let file = cx.file(fd)?;
    cx.write_file(file, &[Buffer { address, length }], None)
}

pub fn sys_pread64(cx: &mut Context<'_>, fd: Fd, address: Address, length: usize, start: i64) -> Result<usize> {
    let start = offset(start)?;
    let file = cx.file(fd)?;
    cx.read_file(file, &[Buffer { address, length }], Some(start))
}

pub fn sys_pwrite64(cx: &mut Context<'_>, fd: Fd, address: Address, length: usize, start: i64) -> Result<usize> {
    let start = offset(start)?;
    let file = cx.file(fd)?;
    cx.write_file(file, &[Buffer { address, length }], Some(start))
}

/// The offset of `preadv2` and `pwritev2` that stands for the file's position.
const AT_POSITION: i64 = -1;

pub fn sys_readv(cx: &mut Context<'_>, fd: Fd, vector: Pointer<Buffer>, count: u32) -> Result<usize> {
    sys_preadv2(cx, fd, vector, count, AT_POSITION, 0, TransferFlags::empty())
}

pub fn sys_writev(cx: &mut Context<'_>, fd: Fd, vector: Pointer<Buffer>, count: u32) -> Result<usize> {
    sys_pwritev2(cx, fd, vector, count, AT_POSITION, 0, TransferFlags::empty())
}

pub fn sys_preadv(cx: &mut Context<'_>, fd: Fd, vector: Pointer<Buffer>, count: u32, start: i64) -> Result<usize> {
    offset(start)?;
    sys_preadv2(cx, fd, vector, count, start, 0, TransferFlags::empty())
}

pub fn sys_pwritev(cx: &mut Context<'_>, fd: Fd, vector: Pointer<Buffer>, count: u32, start: i64) -> Result<usize> {
    offset(start)?;
    sys_pwritev2(cx, fd, vector, count, start, 0, TransferFlags::empty())
}

pub fn sys_preadv2(
    cx: &mut Context<'_>,
    fd: Fd,
    vector: Pointer<Buffer>,
    count: u32,
    start: i64,
    _start_on_32_bits: u64,
    flags: TransferFlags,
) -> Result<usize> {
    let start = (start != AT_POSITION).then(|| offset(start)).transpose()?;
    let file = flags.apply(cx.file(fd)?);
    cx.read_file(file, &cx.read_buffers(vector, count as usize)?, start)
}

pub fn sys_pwritev2(
    cx: &mut Context<'_>,
    fd: Fd,
    vector: Pointer<Buffer>,
    count: u32,
    start: i64,
    _start_on_32_bits: u64,
    flags: TransferFlags,
) -> Result<usize> {
    let start = (start != AT_POSITION).then(|| offset(start)).transpose()?;
    let file = flags.apply(cx.file(fd)?);
    cx.write_file(file, &cx.read_buffers(vector, count as usize)?, start)
}

pub fn sys_lseek(cx: &mut Context<'_>, fd: Fd, offset: i64, whence: i32) -> Result<usize> {
    let file = cx.file(fd)?;
    ensure((libc::SEEK_SET..=libc::SEEK_HOLE).contains(&whence), EINVAL)?;
    file.operations().seek(cx, file, offset, whence)
}
