//! The layout of a real process's memory: see proc_pid_smaps(5) and proc_pid_pagemap(5).

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use nix::libc;
use rumormill_core::coverage::hash;
use rumormill_kernel::fs::Node;

use super::memory::PAGE_BYTES;
use super::{RealId, mirrors};
use crate::deployment::root::Root;

/// The bits of an entry in `pagemap` for a page that is present or swapped out, and for one that belongs to a file.
const IS_USED: u64 = 0b11 << 62;
const IS_OF_FILE: u64 = 1 << 61;

#[derive(Default)]
pub struct Region {
    pub range: Range<u64>,
    /// As in `rw-p`.
    pub access: String,
    pub offset: u64,
    pub inode: u64,
    pub path: String,
    /// Only `smaps` has the rest.
    flags: String,
    pub used_bytes: usize,
    /// What is in no file.
    pub own_bytes: usize,
}

impl Region {
    fn parse(line: &str) -> Option<Self> {
        let [range, access, offset, _, inode, path] = line.splitn(6, ' ').collect::<Vec<_>>()[..] else { return None };
        let number = |text| u64::from_str_radix(text, 16).ok();
        let (start, end) = range.split_once('-')?;
        Some(Self {
            range: number(start)?..number(end)?,
            access: access.into(),
            offset: number(offset)?,
            inode: inode.parse().ok()?,
            path: path.trim_start().into(),
            ..Self::default()
        })
    }

    fn add_field(&mut self, name: &str, value: &str) {
        let bytes = || value.trim_end_matches("kB").trim().parse::<usize>().unwrap_or(0) << 10;
        match name {
            "VmFlags" => self.flags = value.into(),
            "Rss" => self.used_bytes += bytes(),
            "Anonymous" => self.own_bytes += bytes(),
            "Swap" => {
                self.used_bytes += bytes();
                self.own_bytes += bytes();
            }
            _ => {}
        }
    }

    pub fn length(&self) -> u64 {
        self.range.end - self.range.start
    }

    pub fn has_flag(&self, flag: &str) -> bool {
        self.flags.contains(flag)
    }

    pub fn protection(&self) -> u32 {
        let rights = [('r', libc::PROT_READ), ('w', libc::PROT_WRITE), ('x', libc::PROT_EXEC)];
        rights.iter().filter(|(letter, _)| self.access.contains(*letter)).map(|(_, bit)| bit.cast_unsigned()).sum()
    }

    /// Returns the addresses of the pages that are in use.
    pub fn used_pages(&self, process: RealId) -> io::Result<Vec<u64>> {
        self.pages(process, self.used_bytes, |entry| entry & IS_USED != 0)
    }

    /// Returns the addresses of the pages of which the process has a private copy.
    pub fn own_pages(&self, process: RealId) -> io::Result<Vec<u64>> {
        self.pages(process, self.own_bytes, |entry| entry & IS_USED != 0 && entry & IS_OF_FILE == 0)
    }

    fn pages(&self, process: RealId, expected_bytes: usize, is_wanted: fn(u64) -> bool) -> io::Result<Vec<u64>> {
        const ENTRIES: usize = 4096;
        let mut addresses = Vec::new();
        if expected_bytes > 0 {
            let page_map = File::open(format!("/proc/{process}/pagemap"))?;
            let pages = self.range.start / PAGE_BYTES..self.range.end / PAGE_BYTES;
            for first in pages.clone().step_by(ENTRIES) {
                let mut entries = vec![[0; size_of::<u64>()]; ENTRIES.min((pages.end - first) as usize)];
                page_map.read_exact_at(entries.as_flattened_mut(), first * size_of::<u64>() as u64)?;
                let wanted = (first..).zip(entries).filter(|(_, entry)| is_wanted(u64::from_ne_bytes(*entry)));
                addresses.extend(wanted.map(|(page, _)| page * PAGE_BYTES));
            }
        }
        Ok(addresses)
    }

    fn continues(&self, earlier: &Self) -> bool {
        (self.range.start, &self.access, &self.path) == (earlier.range.end, &earlier.access, &earlier.path)
            && (self.inode == 0 || self.offset == earlier.offset + earlier.length())
    }
}

/// Reads `maps` or `smaps`.
pub fn read(process: RealId, file: &str) -> io::Result<Vec<Region>> {
    let mut regions: Vec<Region> = Vec::new();
    for line in String::from_utf8_lossy(&std::fs::read(format!("/proc/{process}/{file}"))?).lines() {
        if !line.starts_with(|first: char| first.is_ascii_uppercase()) {
            regions.push(Region::parse(line).ok_or(io::ErrorKind::InvalidData)?);
        } else if let Some((region, (name, value))) = regions.last_mut().zip(line.split_once(':')) {
            region.add_field(name, value);
        }
    }
    Ok(regions)
}

/// Returns `/proc/PID/maps` without what differs between runs: the real devices and inodes, and the borders between like
/// regions, which Linux no longer merges after a `fork`.
pub fn describe(process: RealId, root: &Root, name: &dyn Fn(Node) -> String) -> String {
    let mut regions = read(process, "maps").unwrap_or_default();
    regions.dedup_by(|later, earlier| later.continues(earlier).then(|| earlier.range.end = later.range.end).is_some());
    let line = |Region { range: Range { start, end }, access, offset, inode, path, .. }| {
        let path = mirrors::node_named(&path).map_or_else(|| root.path_in_host(&path), name);
        let file = if inode == 0 { "00:00 0".into() } else { format!("08:01 {}", hash(&path) >> 40) };
        format!("{start:08x}-{end:08x} {access} {offset:08x} {file} {path}\n")
    };
    regions.into_iter().map(line).collect()
}
