//! The calls that move bytes from one file to another: sendfile(2), splice(2), tee(2) and copy_file_range(2).

use super::io::{self, CHUNK_BYTES};
use crate::linux::abi::Buffer;
use crate::linux::prelude::*;

flags! { SpliceFlags, unknown: Some(EINVAL); SPLICE_F_MOVE, SPLICE_F_NONBLOCK, SPLICE_F_MORE, SPLICE_F_GIFT }

/// One side of a transfer. Unless the pointer is null, it has the offset that replaces the file's position.
#[derive(Clone, Copy)]
struct Side {
    file: File,
    pointer: Pointer<i64>,
}

impl Side {
    fn offset(self, cx: &mut Context<'_>) -> Result<Option<usize>> {
        let Some(offset) = cx.read_optional(self.pointer)? else { return Ok(None) };
        self.file.operations().seek(cx, self.file, 0, libc::SEEK_CUR)?;
        io::offset(offset).map(Some)
    }

    fn is_pipe(self) -> bool {
        matches!(self.file.kind, Kind::Pipe(_))
    }

    fn with(self, flags: SpliceFlags) -> Self {
        let is_non_blocking = self.is_pipe() && flags.contains(SpliceFlags::SPLICE_F_NONBLOCK);
        Self { file: self.file.with(OpenFlags::O_NONBLOCK, is_non_blocking), ..self }
    }

    fn write(self, cx: &mut Context<'_>, data: &[u8]) -> Result<usize> {
        if data.is_empty() {
            return Ok(0);
        }
        let offset = self.offset(cx)?;
        let length = self.file.operations().write(cx, self.file, data, offset)?;
        cx.write_optional(self.pointer, (offset.unwrap_or(0) + length) as i64)?;
        Ok(length)
    }
}

fn sides(cx: &mut Context<'_>, source: (Fd, Pointer<i64>), target: (Fd, Pointer<i64>)) -> Result<(Side, Side)> {
    let source = Side { file: cx.file(source.0)?, pointer: source.1 };
    let target = Side { file: cx.file(target.0)?, pointer: target.1 };
    ensure(source.file.flags.reads() && target.file.flags.writes(), EBADF)?;
    Ok((source, target))
}

/// Moves some bytes, and takes from the source only what the target has taken.
fn move_some(cx: &mut Context<'_>, source: Side, target: Side, length: usize) -> Result<usize> {
    let (file, length) = (source.file, length.min(CHUNK_BYTES));
    let offset = source.offset(cx)?;
    match (file.kind, target.file.kind) {
        (Kind::Pipe(end), _) => {
            let moved = target.write(cx, &end.peek(cx, file, length)?)?;
            end.consume(cx.kernel, moved);
            Ok(moved)
        }
        (Kind::Socket(_), Kind::Pipe(end)) => {
            let room = end.await_room(cx, target.file)?;
            let data = file.operations().read(cx, file, length.min(room), None)?;
            target.write(cx, &data)
        }
        (Kind::Regular(_) | Kind::Generated | Kind::Device(_), _) => {
            let start = cx.kernel.start_of(file, offset);
            let data = file.operations().read(cx, file, length, Some(start))?;
            let moved = target.write(cx, &data)?;
            cx.kernel.advance(file, offset, start + moved);
            cx.write_optional(source.pointer, (start + moved) as i64)?;
            Ok(moved)
        }
        _ => Err(EINVAL.into()),
    }
}

fn move_all(cx: &mut Context<'_>, source: Side, target: Side, length: usize) -> Result<usize> {
    let length = io::total_length(&[Buffer { address: Pointer::NULL, length }]);
    loop {
        match move_some(cx, source, target, length - cx.progress.transferred) {
            Ok(0) => return Ok(cx.progress.transferred),
            Ok(moved) => cx.progress.transferred += moved,
            Err(error) => return cx.or_transferred(error),
        }
    }
}

pub fn sys_sendfile(cx: &mut Context<'_>, to: Fd, from: Fd, offset: Pointer<i64>, length: usize) -> Result<usize> {
    let (source, target) = sides(cx, (from, offset), (to, Pointer::NULL))?;
    source.offset(cx)?;
    ensure(!source.is_pipe(), EINVAL)?;
    if target.is_pipe() {
        return move_some(cx, source, target, length);
    }
    ensure(!target.file.flags.contains(OpenFlags::O_APPEND), EINVAL)?;
    move_all(cx, source, target, length)
}

pub fn sys_splice(
    cx: &mut Context<'_>,
    from: Fd,
    from_offset: Pointer<i64>,
    to: Fd,
    to_offset: Pointer<i64>,
    length: usize,
    flags: SpliceFlags,
) -> Result<usize> {
    let (source, target) = sides(cx, (from, from_offset), (to, to_offset))?;
    ensure(target.is_pipe() || source.is_pipe() && !target.file.flags.contains(OpenFlags::O_APPEND), EINVAL)?;
    move_some(cx, source.with(flags), target.with(flags), length)
}

pub fn sys_tee(cx: &mut Context<'_>, from: Fd, to: Fd, length: usize, flags: SpliceFlags) -> Result<usize> {
    let (source, target) = sides(cx, (from, Pointer::NULL), (to, Pointer::NULL))?;
    let (Kind::Pipe(reader), Kind::Pipe(writer)) = (source.file.kind, target.file.kind) else {
        return Err(EINVAL.into());
    };
    ensure(reader.pipe != writer.pipe, EINVAL)?;
    target.with(flags).write(cx, &reader.peek(cx, source.with(flags).file, length)?)
}

/// This copies the bytes. Linux may share the pages instead.
pub fn sys_vmsplice(
    cx: &mut Context<'_>,
    fd: Fd,
    vector: Pointer<Buffer>,
    count: usize,
    flags: SpliceFlags,
) -> Result<usize> {
    let side = Side { file: cx.file(fd)?, pointer: Pointer::NULL }.with(flags);
    ensure(side.is_pipe(), EBADF)?;
    let buffers = cx.read_buffers(vector, count)?;
    if side.file.flags.writes() {
        // Unlike write(2), it takes only what fits.
        let data = cx.gather(&buffers, 0, io::total_length(&buffers).min(CHUNK_BYTES))?;
        side.write(cx, &data)
    } else {
        cx.read_file(side.file, &buffers, None)
    }
}

pub fn sys_copy_file_range(
    cx: &mut Context<'_>,
    from: Fd,
    from_offset: Pointer<i64>,
    to: Fd,
    to_offset: Pointer<i64>,
    length: usize,
    flags: u32,
) -> Result<usize> {
    ensure(flags == 0, EINVAL)?;
    let (source, target) = sides(cx, (from, from_offset), (to, to_offset))?;
    ensure(!matches!(source.file.kind, Kind::Directory), EISDIR)?;
    let (source_node, target_node) = (source.file.regular(EINVAL)?, target.file.regular(EINVAL)?);
    ensure(!target.file.flags.contains(OpenFlags::O_APPEND), EBADF)?;
    let mut start_of = |side: Side| side.offset(cx).map(|offset| cx.kernel.start_of(side.file, offset));
    let (source_start, target_start) = (start_of(source)?, start_of(target)?);
    let length = length.min(cx.kernel.size_of(source_node).saturating_sub(source_start));
    ensure(source_node != target_node || source_start.abs_diff(target_start) >= length, EINVAL)?;
    move_all(cx, source, target, length)
}
