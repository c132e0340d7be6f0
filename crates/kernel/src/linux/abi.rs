//! The types of the arguments of system calls, and the structures that they point to.

mod network;
mod structures;
#[cfg(test)]
mod tests;

use std::any::TypeId;
use std::marker::PhantomData;

use bytemuck::Pod;

use super::prelude::*;
pub use network::*;
pub use structures::*;

/// What kind of value an argument is.
#[derive(Clone, Copy)]
pub enum Shape {
    /// An integer, with the function that reads it from a register.
    Integer(fn(u64) -> i128),
    Descriptor,
    /// A pointer to this type.
    Pointer(TypeId),
    /// Flags, with the function that returns their names and the other bits.
    Flags(fn(u32) -> (Vec<&'static str>, u32)),
}

/// A value that a register can carry to a handler.
pub trait Argument: Sized {
    /// How a log of calls shows it.
    const SHAPE: Shape;

    fn decode(register: u64) -> Result<Self>;
}

macro_rules! integer_arguments {
    ($($integer:ty)*) => {$(
        impl Argument for $integer {
            const SHAPE: Shape = Shape::Integer(|register| register as Self as i128);

            /// As in C, a narrower type ignores the upper bits.
            fn decode(register: u64) -> Result<Self> {
                Ok(register as Self)
            }
        }
    )*};
}

integer_arguments!(i32 u32 i64 u64 usize);

/// A file descriptor.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Pod, Zeroable)]
#[repr(transparent)]
pub struct Fd(pub i32);

impl Fd {
    /// The working directory, as the `dirfd` of a call.
    pub const HERE: Self = Self(libc::AT_FDCWD);
}

impl Argument for Fd {
    const SHAPE: Shape = Shape::Descriptor;

    fn decode(register: u64) -> Result<Self> {
        i32::decode(register).map(Self)
    }
}

/// The address of a `T` in the caller's memory.
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(transparent)]
pub struct Pointer<T>(pub u64, PhantomData<T>);

/// The address of some bytes.
pub type Address = Pointer<u8>;

/// The address of a string that ends with a zero byte.
pub type Text = Pointer<libc::c_char>;

impl<T> Pointer<T> {
    pub const NULL: Self = Self::new(0);

    pub const fn new(address: u64) -> Self {
        Self(address, PhantomData)
    }

    pub fn is_null(&self) -> bool {
        self.0 == 0
    }

    pub fn cast<U>(self) -> Pointer<U> {
        Pointer::new(self.0)
    }

    /// Returns the address of an element of the array that starts here.
    pub fn element(self, index: usize) -> Self {
        Self::new(self.0.wrapping_add((index * size_of::<T>()) as u64))
    }
}

impl<T: 'static> Argument for Pointer<T> {
    const SHAPE: Shape = Shape::Pointer(TypeId::of::<T>());

    fn decode(register: u64) -> Result<Self> {
        Ok(Self::new(register))
    }
}

/// Defines a set of flags, whose values are libc's unless given. `unknown` says what Linux does with any other bit: fail
/// with this error number, or ignore it.
macro_rules! flags {
    ($(#[$doc:meta])* $name:ident, unknown: $errno:expr; $($flag:ident $(= $value:expr)?),* $(,)?) => {
        bitflags::bitflags! {
            $(#[$doc])*
            #[derive(Clone, Copy, PartialEq, Eq)]
            pub struct $name: u32 {
                $(const $flag = flags!(@value $flag $($value)?) as u32;)*
            }
        }

        impl $crate::linux::abi::Argument for $name {
            const SHAPE: $crate::linux::abi::Shape = $crate::linux::abi::Shape::Flags(|bits| {
                let mut names = Self::from_bits_retain(bits).iter_names();
                (names.by_ref().map(|(name, _)| name).collect(), names.remaining().bits())
            });

            fn decode(register: u64) -> Result<Self> {
                let flags = Self::from_bits_truncate(register as u32);
                let errno: Option<Errno> = $errno;
                errno.filter(|_| flags.bits() != register as u32).map_or(Ok(flags), |errno| Err(errno.into()))
            }
        }
    };
    (@value $flag:ident) => { libc::$flag };
    (@value $flag:ident $value:expr) => { $value };
}
pub(super) use flags;

flags! {
    /// The flags of open(2). `O_SYNC` includes `O_DSYNC`, and `O_TMPFILE` includes `O_DIRECTORY`.
    OpenFlags, unknown: None;
    O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_NOCTTY, O_TRUNC, O_APPEND, O_NONBLOCK, O_DSYNC, O_ASYNC, O_DIRECT,
    O_LARGEFILE = 0o100_000, O_DIRECTORY, O_NOFOLLOW, O_NOATIME, O_CLOEXEC, O_SYNC, O_PATH, O_TMPFILE,
}

impl OpenFlags {
    pub const O_RDONLY: Self = Self::empty();

    pub fn reads(self) -> bool {
        !self.intersects(Self::O_WRONLY | Self::O_PATH)
    }

    pub fn writes(self) -> bool {
        self.contains(Self::O_WRONLY) != self.contains(Self::O_RDWR)
    }

    /// Decodes the flags of a call such as `pipe2` or `accept4`, whose two flags have the values of these.
    pub fn of_new_file(bits: i32) -> Result<Self> {
        ensure(bits & !(libc::O_CLOEXEC | libc::O_NONBLOCK) == 0, EINVAL)?;
        Ok(Self::from_bits_truncate(bits.cast_unsigned()))
    }
}

flags! {
    /// The flags of the calls that take a directory and a path.
    AtFlags, unknown: Some(EINVAL);
    AT_SYMLINK_NOFOLLOW, AT_REMOVEDIR, AT_EACCESS, AT_SYMLINK_FOLLOW, AT_NO_AUTOMOUNT, AT_EMPTY_PATH,
    AT_STATX_SYNC_TYPE = 0x6000,
}

flags! {
    /// The events of epoll(7), of which those of poll(2) are the lower 16 bits.
    Events, unknown: None;
    EPOLLIN, EPOLLPRI, EPOLLOUT, EPOLLERR, EPOLLHUP, POLLNVAL, EPOLLRDNORM, EPOLLRDBAND, EPOLLWRNORM, EPOLLWRBAND,
    EPOLLRDHUP, EPOLLEXCLUSIVE, EPOLLONESHOT, EPOLLET,
}

impl Events {
    pub const READABLE: Self = Self::EPOLLIN.union(Self::EPOLLRDNORM);
    pub const WRITABLE: Self = Self::EPOLLOUT.union(Self::EPOLLWRNORM);
    /// These are reported whether or not they were asked for.
    pub const ALWAYS: Self = Self::EPOLLERR.union(Self::EPOLLHUP);

    pub fn when(self, condition: bool) -> Self {
        if condition { self } else { Self::empty() }
    }
}

/// Reads a value from the start of some bytes.
pub fn parse<T: Pod>(bytes: &[u8]) -> Result<T> {
    Ok(bytemuck::pod_read_unaligned(bytes.get(..size_of::<T>()).ok_or(EINVAL)?))
}

/// Returns a text as a field of fixed size, cut so that it ends with a zero byte.
pub fn padded<const N: usize>(text: &[u8]) -> [u8; N] {
    std::array::from_fn(|index| text.get(index).filter(|_| index + 1 < N).copied().unwrap_or(0))
}

/// Returns the bytes before the first zero.
pub fn unpadded(field: &[u8]) -> &[u8] {
    field.split(|byte| *byte == 0).next().unwrap_or(field)
}
