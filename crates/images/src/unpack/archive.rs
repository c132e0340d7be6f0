//! The members of a saved image, whether it is a tar file or a folder.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Take};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use tar::EntryType;

use super::stream::{HeaderGuard, clean};
use super::{damaged, limits};
use crate::tree::split;

/// The deepest members are in `blobs/sha256`.
const MAX_SUBFOLDERS: usize = 2;
const MAX_LINKS: usize = 8;

/// A table of members. The names in manifests are only ever looked up here.
pub struct Archive {
    members: HashMap<Vec<u8>, Member>,
    tar: Option<File>,
}

enum Member {
    InFolder(PathBuf),
    InTar {
        offset: u64,
        size: u64,
    },
    /// Before version 25, Docker saves a repeated layer as a link.
    Link(Vec<u8>),
}

impl Archive {
    pub fn of_folder(folder: &Path) -> io::Result<Self> {
        let mut members = HashMap::new();
        let mut allowed = limits::MEMBERS;
        let mut pending = vec![(folder.to_owned(), Vec::new(), 0)];
        while let Some((folder, prefix, depth)) = pending.pop() {
            for entry in fs::read_dir(folder)? {
                allowed.spend(1)?;
                let entry = entry?;
                let name = [&prefix[..], b"/", entry.file_name().as_bytes()].concat();
                let path = entry.path();
                if path.is_file() {
                    members.insert(name, Member::InFolder(path));
                } else if path.is_dir() && depth < MAX_SUBFOLDERS {
                    pending.push((path, name, depth + 1));
                }
            }
        }
        Ok(Self { members, tar: None })
    }

    /// Reads only the headers.
    pub fn of_tar(mut file: File) -> io::Result<Self> {
        file.rewind()?;
        let length = file.metadata()?.len();
        let mut members = HashMap::new();
        let mut budget = limits::Budget { files: limits::MEMBERS, ..Default::default() };
        let guard = HeaderGuard::default();
        let mut archive = guard.archive(&file);
        let mut entries = archive.entries_with_seek()?;
        while let Some(entry) = guard.next(&mut entries)? {
            let name = clean(&entry.path_bytes());
            let target = entry.link_name_bytes().unwrap_or_default();
            budget.spend_entry(&name)?;
            budget.spend_path(&target)?;
            let (offset, size) = (entry.raw_file_position(), entry.size());
            if offset.saturating_add(size) > length {
                return Err(damaged(format!("truncated in {}", name.escape_ascii())));
            }
            let member = match entry.header().entry_type() {
                EntryType::Regular => Member::InTar { offset, size },
                EntryType::Symlink => Member::Link(clean(&[split(&name).0, b"/", &target].concat())),
                EntryType::Link => Member::Link(clean(&target)),
                _ => continue,
            };
            members.insert(name, member);
        }
        Ok(Self { members, tar: Some(file) })
    }

    pub fn has(&self, name: &str) -> bool {
        self.members.contains_key(&clean(name.as_bytes()))
    }

    /// The reader's limit is the member's size. Members of a tar file share a position, so read one at a time.
    pub fn open(&self, name: &str) -> io::Result<Take<File>> {
        let mut member = self.members.get(&clean(name.as_bytes()));
        for _ in 0..MAX_LINKS {
            match (member, &self.tar) {
                (Some(Member::Link(target)), _) => member = self.members.get(target),
                (Some(Member::InFolder(path)), _) => return Ok(File::open(path)?.take(path.metadata()?.len())),
                (Some(&Member::InTar { offset, size }), Some(tar)) => {
                    let mut file = tar.try_clone()?;
                    file.seek(SeekFrom::Start(offset))?;
                    return Ok(file.take(size));
                }
                _ => break,
            }
        }
        Err(damaged("is missing"))
    }

    /// The text of a JSON document.
    pub fn document(&self, name: &str) -> io::Result<Vec<u8>> {
        let mut member = self.open(name)?;
        limits::JSON.check(member.limit())?;
        let mut text = Vec::new();
        member.read_to_end(&mut text)?;
        Ok(text)
    }
}
