//! Lists the real files of a bind mount. A host reads them in place, and copies one before it changes it.

use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::{fs, io};

use rumormill_kernel::fs::{LowerFile, Owner};

use crate::UNMOUNTED_FOLDERS;
use crate::deployment::root::{Contents, Item, Tree, join};
use crate::reuse::cache::Key;

/// Each search reads them all for their hash.
const BYTES_MAX: u64 = 2 << 30;
const FILES_MAX: usize = 200_000;

/// Returns a tree and its hash. Its times and owners do not depend on the machine, and its links stay links.
/// As in Docker, a path that does not exist is an empty folder.
pub(super) fn read(top: &Path, folder: &Path, owner: Owner) -> Result<(Tree, Key), String> {
    if !top.exists() {
        return Ok((Item::directory(0o777, owner).alone(), Key::default()));
    }
    let failed = |path: &Path, error: io::Error| format!("{} cannot be copied: {error}", path.display());
    let mut tree = Tree::new();
    let mut bytes = 0;
    let mut found = vec![(Vec::new(), top.to_path_buf())];
    while let Some((path, real)) = found.pop() {
        let Some(item) = describe(&real, owner).map_err(|error| failed(&real, error))? else { continue };
        match item.file {
            LowerFile::Regular { size, .. } => bytes += size as u64,
            LowerFile::SymbolicLink(_) => {}
            LowerFile::Directory(_) => {
                for entry in real.read_dir().map_err(|error| failed(&real, error))? {
                    let name = entry.map_err(|error| failed(&real, error))?.file_name();
                    if !folder.starts_with(&real) || UNMOUNTED_FOLDERS.iter().all(|own| name != *own) {
                        found.push((join(&path, name.as_bytes()), real.join(name)));
                    }
                }
            }
        }
        tree.insert(path, item);
        if bytes > BYTES_MAX || tree.len() + found.len() > FILES_MAX {
            let limits = format!("{} GiB or {FILES_MAX} files", BYTES_MAX >> 30);
            return Err(format!("{} has more than {limits}; mount only what the service needs", top.display()));
        }
    }
    let mut key = Key::default();
    for (path, item) in &tree {
        key = key.then(&(path, &item.file));
        if let Some(Contents::Real(real)) = &item.contents {
            key = key.then(&fs::read(real).map_err(|error| failed(real, error))?);
        }
    }
    if tree.is_empty() { Err(format!("{} is neither a file nor a folder", top.display())) } else { Ok((tree, key)) }
}

/// Sockets, FIFOs and devices would lead to the real machine.
fn describe(real: &Path, owner: Owner) -> io::Result<Option<Item>> {
    let metadata = real.symlink_metadata()?;
    let mode = metadata.permissions().mode() & 0o1777;
    let item = if metadata.is_symlink() {
        Item::bare(LowerFile::SymbolicLink(real.read_link()?.into_os_string().into_vec()), owner)
    } else if metadata.is_dir() {
        Item::directory(mode, owner)
    } else if metadata.is_file() {
        Item::regular(Contents::Real(real.into()), metadata.len() as usize, mode, owner)
    } else {
        return Ok(None);
    };
    Ok(Some(Item { origin: Some(real.into()), ..item }))
}
