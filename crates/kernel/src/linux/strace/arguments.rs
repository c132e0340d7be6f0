//! Writes the arguments of a system call in strace's notation. Other structures than these appear as addresses.

#![allow(non_upper_case_globals, reason = "the names are libc's")]

use std::any::TypeId;
use std::net::{Ipv4Addr, Ipv6Addr};

use libc::{
    SYS_bind, SYS_chmod, SYS_clock_gettime, SYS_connect, SYS_creat, SYS_fchmod, SYS_fchmodat, SYS_getcwd,
    SYS_getrandom, SYS_mkdir, SYS_mkdirat, SYS_open, SYS_openat, SYS_pread64, SYS_preadv, SYS_preadv2, SYS_pwrite64,
    SYS_read, SYS_readlink, SYS_readlinkat, SYS_readv, SYS_recvfrom, SYS_recvmsg, SYS_sendto, SYS_umask, SYS_write,
};
use rumormill_core::secrets::Masks;

use crate::linux::Call;
use crate::linux::abi::{AddressV4, AddressV6, Buffer, MessageHeader, Shape, Timespec};
use crate::linux::prelude::*;
use crate::linux::vfs::Place;

/// As with `strace -s`: the most bytes of a buffer, and elements of an array.
const BYTES_MAX: usize = 128;

/// How much of a buffer is searched for secrets.
const MASKED_BYTES_MAX: usize = 16 << 10;
const ELEMENTS_MAX: usize = 16;

/// Returns the index of the argument that a call fills. It and those after it are shown when the call returns.
fn filled_by(call: Call) -> Option<usize> {
    match call.0 {
        SYS_getcwd | SYS_getrandom => Some(0),
        SYS_read | SYS_pread64 | SYS_readv | SYS_preadv | SYS_preadv2 | SYS_recvfrom | SYS_recvmsg => Some(1),
        SYS_readlink | SYS_clock_gettime => Some(1),
        SYS_readlinkat => Some(2),
        _ => None,
    }
}

pub fn at_entry(cx: &Context<'_>, call: Call, masks: &Masks) -> String {
    let Some(shapes) = call.shapes() else { return "...".into() };
    let arguments = Arguments { cx, call, masks, bytes: usize::MAX };
    let known = shapes.iter().enumerate().take(filled_by(call).unwrap_or(usize::MAX));
    let mut texts: Vec<String> = known.filter_map(|(index, shape)| arguments.show(index, *shape)).collect();
    texts.extend(filled_by(call).map(|_| String::new()));
    texts.join(", ")
}

/// `result` is `None` if the call has failed.
pub fn at_exit(cx: &Context<'_>, call: Call, result: Option<u64>, masks: &Masks) -> String {
    let Some((shapes, filled)) = call.shapes().zip(filled_by(call)) else { return String::new() };
    let arguments = Arguments { cx, call, masks, bytes: result.unwrap_or(0) as usize };
    let show = |(index, shape): (usize, &Shape)| match result {
        None if index == filled => Some(address(call.1[index])),
        _ => arguments.show(index, *shape),
    };
    shapes.iter().enumerate().skip(filled).filter_map(show).collect::<Vec<_>>().join(", ")
}

/// Large numbers are addresses or masks.
pub fn number(value: i128) -> String {
    if value >> 40 > 0 { format!("{value:#x}") } else { value.to_string() }
}

fn address(value: u64) -> String {
    if value == 0 { "NULL".into() } else { format!("{value:#x}") }
}

fn escaped(bytes: &[u8]) -> String {
    let escape = |(index, &byte): (usize, &u8)| match byte {
        b'"' | b'\\' | b'\n' | b'\r' | b'\t' => byte.escape_ascii().to_string(),
        b' '..=b'~' => char::from(byte).into(),
        _ if matches!(bytes.get(index + 1), Some(b'0'..=b'7')) => format!("\\{byte:03o}"),
        _ => format!("\\{byte:o}"),
    };
    bytes.iter().enumerate().map(escape).collect()
}

fn array(mut elements: Vec<String>) -> String {
    if elements.len() > ELEMENTS_MAX {
        elements.splice(ELEMENTS_MAX.., ["...".into()]);
    }
    format!("[{}]", elements.join(", "))
}

struct Arguments<'a, 'b> {
    cx: &'a Context<'b>,
    call: Call,
    masks: &'a Masks,
    /// How many bytes of the call's buffers are valid.
    bytes: usize,
}

impl Arguments<'_, '_> {
    /// Returns `None` for an argument that has no meaning in this call.
    fn show(&self, index: usize, shape: Shape) -> Option<String> {
        let Call(call, registers) = self.call;
        let value = registers[index];
        Some(match (shape, (call, index)) {
            (_, (SYS_open, 2) | (SYS_openat, 3)) if registers[index - 1] as i32 & libc::O_CREAT == 0 => return None,
            (_, (SYS_umask, 0) | (SYS_mkdir | SYS_chmod | SYS_fchmod | SYS_creat, 1))
            | (_, (SYS_open | SYS_mkdirat | SYS_fchmodat, 2) | (SYS_openat, 3)) => format!("0{:02o}", value as u32),
            (Shape::Integer(read), _) => number(read(value)),
            (Shape::Descriptor, _) => self.descriptor(Fd(value as i32)),
            (Shape::Pointer(target), _) => self.pointer(index, target).unwrap_or_else(|_| address(value)),
            (Shape::Flags(split), place) => {
                let (names, rest) = split(value as u32);
                let only_reads =
                    matches!(place, (SYS_open, 1) | (SYS_openat, 2)) && value as i32 & libc::O_ACCMODE == 0;
                let mut names: Vec<String> =
                    only_reads.then_some("O_RDONLY").into_iter().chain(names).map(String::from).collect();
                names.extend((rest != 0).then(|| format!("{rest:#x}")));
                if names.is_empty() { "0".into() } else { names.join("|") }
            }
        })
    }

    fn descriptor(&self, fd: Fd) -> String {
        match self.cx.any_file(fd) {
            _ if fd == Fd::HERE => "AT_FDCWD".into(),
            Ok(file) => {
                let place = self.cx.kernel.open.descriptions[file.id].place.clone().unwrap_or(Place::Open(file.id));
                format!("{}<{}>", fd.0, escaped(&self.cx.kernel.path_of(&place)))
            }
            Err(_) => fd.0.to_string(),
        }
    }

    fn pointer(&self, index: usize, target: TypeId) -> Result<String> {
        let pointer = Address::new(self.call.1[index]);
        let length = self.call.1.get(index + 1).map_or(0, |next| *next as u32 as usize);
        ensure(!pointer.is_null(), EFAULT)?;
        match (self.call.0, index) {
            (SYS_bind | SYS_connect, 1) | (SYS_sendto, 4) => self.socket_address(pointer, length),
            (SYS_write | SYS_pwrite64 | SYS_sendto, 1) => self.data(pointer, length),
            _ if target == TypeId::of::<u8>() && filled_by(self.call) == Some(index) => {
                self.data(pointer, length.min(self.bytes))
            }
            _ if target == TypeId::of::<libc::c_char>() => self.text(pointer.cast()),
            (libc::SYS_execve, 1) => self.texts(pointer.cast()),
            _ if target == TypeId::of::<Buffer>() => self.buffers(pointer.cast(), length),
            _ if target == TypeId::of::<MessageHeader>() => {
                let MessageHeader { buffers, buffer_count, .. } = self.cx.read(pointer.cast())?;
                Ok(format!("{{msg_iov={}, msg_iovlen={buffer_count}, ...}}", self.buffers(buffers, buffer_count)?))
            }
            _ if target == TypeId::of::<Timespec>() => {
                let Timespec { seconds, nanoseconds } = self.cx.read(pointer.cast())?;
                Ok(format!("{{tv_sec={seconds}, tv_nsec={nanoseconds}}}"))
            }
            _ => Ok(address(pointer.0)),
        }
    }

    fn data(&self, address: Address, length: usize) -> Result<String> {
        // A secret is masked before the cut, which would leave its beginning.
        let bytes = self.cx.read_array(address, length.min(MASKED_BYTES_MAX))?;
        let bytes = self.masks.mask_bytes(&bytes);
        let shown = &bytes[..bytes.len().min(BYTES_MAX)];
        Ok(format!("\"{}\"{}", escaped(shown), if bytes.len() > BYTES_MAX { "..." } else { "" }))
    }

    fn text(&self, text: Text) -> Result<String> {
        Ok(format!("\"{}\"", escaped(&self.masks.mask_bytes(&self.cx.read_path(text)?))))
    }

    fn texts(&self, texts: Pointer<Text>) -> Result<String> {
        let pointers = (0..=ELEMENTS_MAX).map_while(|index| self.cx.read(texts.element(index)).ok());
        Ok(array(pointers.take_while(|text| !text.is_null()).map(|text| self.text(text)).collect::<Result<_>>()?))
    }

    fn buffers(&self, vector: Pointer<Buffer>, count: usize) -> Result<String> {
        let mut bytes_left = self.bytes;
        let mut elements = Vec::new();
        for Buffer { address, length } in self.cx.read_array(vector, count.min(ELEMENTS_MAX + 1))? {
            elements.push(format!("{{iov_base={}, iov_len={length}}}", self.data(address, length.min(bytes_left))?));
            bytes_left = bytes_left.saturating_sub(length);
        }
        Ok(array(elements))
    }

    fn socket_address(&self, pointer: Address, length: usize) -> Result<String> {
        let bytes = self.cx.read_array(pointer, length.min(BYTES_MAX))?;
        Ok(match i32::from(abi::parse::<u16>(&bytes)?) {
            libc::AF_INET => {
                let AddressV4 { port, address, .. } = abi::parse(&bytes)?;
                let (port, address) = (u16::from_be_bytes(port), Ipv4Addr::from(address));
                format!("{{sa_family=AF_INET, sin_port=htons({port}), sin_addr=inet_addr(\"{address}\")}}")
            }
            libc::AF_INET6 => {
                let AddressV6 { port, address, .. } = abi::parse(&bytes)?;
                let (port, address) = (u16::from_be_bytes(port), Ipv6Addr::from(address));
                format!(
                    "{{sa_family=AF_INET6, sin6_port=htons({port}), inet_pton(AF_INET6, \"{address}\", &sin6_addr)}}"
                )
            }
            libc::AF_UNIX => {
                format!("{{sa_family=AF_UNIX, sun_path=\"{}\"}}", escaped(abi::unpadded(&bytes[size_of::<u16>()..])))
            }
            family => format!("{{sa_family={family}, ...}}"),
        })
    }
}
