//! Reads and writes the structures of system calls in the program's memory.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use libc::{AF_INET, AF_INET6, EAFNOSUPPORT, EINVAL, ENAMETOOLONG, PATH_MAX};

use super::{Process, Result};
use crate::SECOND;

/// The number of words that are written at once.
const WORDS: usize = 4;

/// A buffer's address and length.
pub(super) type Buffer = (u64, usize);

impl dyn Process + '_ {
    pub(super) fn array<const N: usize>(&self, address: u64) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        self.read(address, &mut bytes)?;
        Ok(bytes)
    }

    pub(super) fn int(&self, address: u64) -> Result<i32> {
        self.array(address).map(i32::from_ne_bytes)
    }

    pub(super) fn word(&self, address: u64) -> Result<u64> {
        self.array(address).map(u64::from_ne_bytes)
    }

    pub(super) fn put_words(&mut self, address: u64, words: &[u64]) -> Result {
        for (address, words) in (address..).step_by(8 * WORDS).zip(words.chunks(WORDS)) {
            let mut bytes = [[0; 8]; WORDS];
            bytes.iter_mut().zip(words).for_each(|(bytes, word)| *bytes = word.to_ne_bytes());
            self.write(address, bytes[..words.len()].as_flattened())?;
        }
        Ok(0)
    }

    pub(super) fn path(&self, address: u64) -> Result<Vec<u8>> {
        let path = self.string(address, PATH_MAX as usize)?;
        if path.len() >= PATH_MAX as usize { Err(ENAMETOOLONG.into()) } else { Ok(path) }
    }

    /// Reads a `timespec` as nanoseconds, or a `timeval` if `unit` is 1000. A null pointer gives `None`.
    pub(super) fn duration(&self, address: u64, unit: u64) -> Result<Option<u64>> {
        let read = || {
            Ok(self.word(address)?.saturating_mul(SECOND).saturating_add(self.word(address + 8)?.saturating_mul(unit)))
        };
        (address != 0).then(read).transpose()
    }

    /// Reads an array of `iovec`.
    pub(super) fn buffers(&self, address: u64, count: u64) -> Result<Vec<Buffer>> {
        (0..u64::from(count as u32))
            .map(|index| address + 16 * index)
            .map(|at| Ok((self.word(at)?, self.word(at + 8)? as usize)))
            .collect()
    }

    /// Returns the first `limit` bytes of the buffers.
    pub(super) fn gather(&self, buffers: &[Buffer], limit: usize) -> Result<Vec<u8>> {
        let mut data = Vec::new();
        for &(address, length) in buffers.iter().filter(|buffer| buffer.1 > 0) {
            let start = data.len();
            data.resize(start + length.min(limit - start), 0);
            self.read(address, &mut data[start..])?;
        }
        Ok(data)
    }

    /// Fills the buffers, and returns the number of bytes that fitted.
    pub(super) fn scatter(&mut self, buffers: &[Buffer], data: &[u8]) -> Result {
        let mut rest = data;
        for &(address, length) in buffers.iter().filter(|buffer| buffer.1 > 0) {
            let part;
            (part, rest) = rest.split_at(length.min(rest.len()));
            self.write(address, part)?;
        }
        Ok((data.len() - rest.len()) as i64)
    }

    /// Reads a `sockaddr`. An IPv4-mapped address becomes an IPv4 one.
    pub(super) fn address(&self, address: u64, length: u64, is_v6: bool) -> Result<SocketAddr> {
        let [family, _, high, low, v4 @ ..] = self.array::<8>(address)?;
        let ip = match (i32::from(family), is_v6) {
            (AF_INET, false) if length >= 16 => IpAddr::from(Ipv4Addr::from(v4)),
            (AF_INET6, true) if length >= 24 => Ipv6Addr::from(self.array::<16>(address + 8)?).to_canonical(),
            (AF_INET6, false) => return Err(EAFNOSUPPORT.into()),
            _ => return Err(EINVAL.into()),
        };
        Ok((ip, u16::from_be_bytes([high, low])).into())
    }

    /// Writes a `sockaddr` and its length, unless the pointer is null.
    pub(super) fn put_address(&mut self, [address, length]: [u64; 2], value: SocketAddr, is_v6: bool) -> Result {
        let mut bytes = [0; 28];
        bytes[0] = if is_v6 { AF_INET6 } else { AF_INET } as u8;
        bytes[2..4].copy_from_slice(&value.port().to_be_bytes());
        match value.ip() {
            IpAddr::V4(ip) if is_v6 => bytes[8..24].copy_from_slice(&ip.to_ipv6_mapped().octets()),
            IpAddr::V4(ip) => bytes[4..8].copy_from_slice(&ip.octets()),
            IpAddr::V6(ip) => bytes[8..24].copy_from_slice(&ip.octets()),
        }
        if address == 0 { Ok(0) } else { self.put_sized([address, length], &bytes[..if is_v6 { 28 } else { 16 }]) }
    }

    /// Writes as much of a value as fits the `socklen_t` at `length`, and sets that to the value's size.
    pub(super) fn put_sized(&mut self, [address, length]: [u64; 2], value: &[u8]) -> Result {
        self.scatter(&[(address, self.int(length)? as usize)], value)?;
        self.write(length, &(value.len() as u32).to_ne_bytes())?;
        Ok(0)
    }
}
