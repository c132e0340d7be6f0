//! Writes a process as a core file, with its simulated ids: see core(5), elf(5) and `<sys/procfs.h>`.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use nix::libc::{self, user_regs_struct as Registers};
use rumormill_kernel::linux::{Pid, Tid, Tracer};

use super::memory::{PAGE_BYTES, bytes_of};
use super::regions::{self, Region};
use super::{Process, Tracees};
use crate::deployment::root::join;
use crate::inquiry::Core;

/// 64 bits, little-endian, version 1.
const IDENTIFICATION: [u8; 16] = *b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0";
const HEADER_BYTES: u16 = size_of::<libc::Elf64_Ehdr>() as u16;
const SEGMENT_BYTES: u16 = size_of::<libc::Elf64_Phdr>() as u16;

/// The note that lists the mapped files.
const NT_FILE: i32 = 0x4649_4c45;

/// The size of `elf_prstatus`, and the offsets of `pr_cursig`, `pr_pid` and `pr_reg`.
const STATUS_BYTES: usize = 336;
const STATUS_SIGNAL: usize = 12;
const STATUS_ID: usize = 32;
const STATUS_REGISTERS: usize = 112;

/// The size of `elf_prpsinfo`, and the offsets of `pr_pid` and `pr_psargs`.
const INFO_BYTES: usize = 136;
const INFO_ID: usize = 24;
const INFO_COMMAND: usize = 56;

/// A program header.
struct Segment {
    kind: u32,
    flags: u32,
    offset: u64,
    address: u64,
    file_bytes: u64,
    memory_bytes: u64,
}

impl Segment {
    fn bytes(&self) -> Vec<u8> {
        let physical_address = 0;
        let alignment = 1;
        let words = [self.offset, self.address, physical_address, self.file_bytes, self.memory_bytes, alignment];
        [[self.kind, self.flags].map(u32::to_le_bytes).as_flattened(), &bytes_of(&words)].concat()
    }
}

fn header(segments: u16) -> Vec<u8> {
    let entry = 0;
    let sections_offset = 0;
    let flags = 0_u32;
    [
        &IDENTIFICATION[..],
        [libc::ET_CORE, libc::EM_X86_64].map(u16::to_le_bytes).as_flattened(),
        &libc::EV_CURRENT.to_le_bytes(),
        &bytes_of(&[entry, HEADER_BYTES.into(), sections_offset]),
        &flags.to_le_bytes(),
        // The last three are about sections, of which there are none.
        [HEADER_BYTES, SEGMENT_BYTES, segments, 0, 0, 0].map(u16::to_le_bytes).as_flattened(),
    ]
    .concat()
}

fn note(kind: i32, data: &[u8]) -> Vec<u8> {
    let head = [c"CORE".to_bytes_with_nul().len() as i32, data.len() as i32, kind].map(i32::to_le_bytes);
    let mut note = [head.as_flattened(), b"CORE\0\0\0\0", data].concat();
    note.resize(note.len().next_multiple_of(size_of::<u32>()), 0);
    note
}

/// Returns a structure of this size whose other fields are zero.
fn structure(size: usize, fields: &[(usize, &[u8])]) -> Vec<u8> {
    let mut bytes = vec![0; size];
    fields.iter().for_each(|(offset, field)| bytes[*offset..][..field.len()].copy_from_slice(field));
    bytes
}

fn thread_note(id: Tid, signal: i32, it: &Registers) -> Vec<u8> {
    let general = [it.r15, it.r14, it.r13, it.r12, it.rbp, it.rbx, it.r11, it.r10, it.r9, it.r8];
    let of_call = [it.rax, it.rcx, it.rdx, it.rsi, it.rdi, it.orig_rax];
    let others = [it.rip, it.cs, it.eflags, it.rsp, it.ss, it.fs_base, it.gs_base, it.ds, it.es, it.fs, it.gs];
    let registers = bytes_of(&[&general[..], &of_call, &others].concat());
    let fields =
        [(STATUS_SIGNAL, &signal.to_le_bytes()[..]), (STATUS_ID, &id.to_le_bytes()), (STATUS_REGISTERS, &registers)];
    note(libc::NT_PRSTATUS, &structure(STATUS_BYTES, &fields))
}

/// A debugger cannot open the others, which are the host's own files.
fn maps_real_file(region: &Region) -> bool {
    region.inode != 0 && !region.path.ends_with("(deleted)")
}

fn files_note(regions: &[Region]) -> Vec<u8> {
    let files: Vec<&Region> = regions.iter().filter(|region| maps_real_file(region)).collect();
    let mut data = bytes_of(&[files.len() as u64, PAGE_BYTES]);
    data.extend(files.iter().flat_map(|file| bytes_of(&[file.range.start, file.range.end, file.offset / PAGE_BYTES])));
    data.extend(files.iter().flat_map(|file| file.path.bytes().chain([0])));
    note(NT_FILE, &data)
}

/// Returns the pages that a debugger cannot get elsewhere, and the length of the part of the region that has them.
fn saved_pages(process: &Process, region: &Region) -> io::Result<(Vec<u64>, u64)> {
    let length = match region.own_bytes {
        // A library's first page has its build id.
        0 if maps_real_file(region) && region.offset == 0 => PAGE_BYTES,
        0 if maps_real_file(region) || region.protection() == 0 => 0,
        _ if region.inode == 0 => return Ok((region.used_pages(process.real)?, region.length())),
        _ => region.length(),
    };
    Ok(((region.range.start..region.range.start + length).step_by(PAGE_BYTES as usize).collect(), length))
}

/// Pages of zeros become holes.
fn write(process: &Process, mut notes: Vec<u8>, path: &Path) -> io::Result<()> {
    let regions = regions::read(process.real, "smaps")?;
    notes.extend(files_note(&regions));
    let count = u16::try_from(regions.len() + 1).map_err(io::Error::other)?;
    let offset = u64::from(HEADER_BYTES) + u64::from(count) * u64::from(SEGMENT_BYTES);
    let file_bytes = notes.len() as u64;
    let mut head = header(count);
    head.extend(Segment { kind: libc::PT_NOTE, flags: 0, offset, address: 0, file_bytes, memory_bytes: 0 }.bytes());

    let file = File::create(path)?;
    let memory = File::open(format!("/proc/{}/mem", process.real))?;
    let mut offset = (offset + file_bytes).next_multiple_of(PAGE_BYTES);
    let mut page = [0; PAGE_BYTES as usize];
    for region in &regions {
        let (pages, file_bytes) = saved_pages(process, region)?;
        for address in pages {
            // A mapping can reach beyond its file.
            if memory.read_exact_at(&mut page, address).is_ok() && page != [0; PAGE_BYTES as usize] {
                file.write_all_at(&page, offset + (address - region.range.start))?;
            }
        }
        let rights = [('r', libc::PF_R), ('w', libc::PF_W), ('x', libc::PF_X)];
        let flags = rights.iter().filter(|(letter, _)| region.access.contains(*letter)).map(|(_, flag)| flag).sum();
        let address = region.range.start;
        let memory_bytes = region.length();
        head.extend(Segment { kind: libc::PT_LOAD, flags, offset, address, file_bytes, memory_bytes }.bytes());
        offset += file_bytes;
    }
    file.write_all_at(&[head, notes].concat(), 0)?;
    file.set_len(offset)
}

impl Tracees {
    /// A debugger looks for libraries under the names that the loader has used, which are often links beside them.
    fn link_mapped_files(&self, process: &Process, core: &mut Core, sysroot: &Path) -> io::Result<()> {
        let root = self.root();
        let mut regions = regions::read(process.real, "maps")?;
        regions.retain(maps_real_file);
        fs::create_dir_all(sysroot)?;
        for region in regions.iter().filter(|region| region.access.contains('x')) {
            let path = root.path_in_host(&region.path);
            let (directory, own_name) = path.rsplit_once('/').unwrap_or_default();
            for (name, _) in root.list(if directory.is_empty() { b"/" } else { directory.as_bytes() }) {
                let link = sysroot.join(&*String::from_utf8_lossy(&name));
                if root.resolve(&join(directory.as_bytes(), &name)).is_ok_and(|real| real == path.as_bytes())
                    && !link.exists()
                {
                    std::os::unix::fs::symlink(&region.path, link)?;
                }
            }
            if region.range.contains(&process.entry) {
                core.executable = sysroot.join(own_name);
            }
        }
        core.sysroot = Some(sysroot.into());
        Ok(())
    }

    /// Writes a core file to a folder. A debugger selects the thread `current`, if that is the process's.
    pub fn write_core(&mut self, pid: Pid, current: Tid, signal: Option<i32>, folder: &Path) -> Result<Core, String> {
        self.stop_threads().map_err(|_| "has lost its processes")?;
        let process = self.processes.get(&pid).ok_or("has lost its processes")?;
        let mut threads: Vec<_> = self.threads.iter().filter(|(_, thread)| thread.process == pid).collect();
        threads.sort_by_key(|(id, _)| **id != current);
        let mut command = self.command_line(pid);
        command.truncate(INFO_BYTES - INFO_COMMAND - 1);
        let fields = [(INFO_ID, &pid.to_le_bytes()[..]), (INFO_COMMAND, command.trim_ascii_end())];
        let mut notes = note(libc::NT_PRPSINFO, &structure(INFO_BYTES, &fields));
        notes.extend(threads.iter().flat_map(|(id, thread)| thread_note(**id, signal.unwrap_or(0), &thread.registers)));
        notes.extend(note(libc::NT_AUXV, &process.auxiliary_vector));

        let failed = |error: io::Error| format!("has a process whose core file cannot be written: {error}");
        let link = format!("/proc/{}/exe", process.real);
        let mut core =
            Core { pid, executable: fs::read_link(&link).map_err(failed)?, sysroot: None, file: folder.join("core") };
        if self.root().has_image() {
            self.link_mapped_files(process, &mut core, &folder.join("root")).map_err(failed)?;
        }
        if !core.executable.exists() {
            core.executable = folder.join("executable");
            fs::copy(&link, &core.executable).map_err(failed)?;
        }
        write(process, notes, &core.file).map_err(failed)?;
        Ok(core)
    }
}
