//! Reads the real files and folders of which a host starts with a copy.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;

use rumormill_core::coverage::hash;
use rumormill_kernel::linux::{HOME, InitialFile};

use super::declared::File;

/// Each start of the host copies them again.
const BYTES_MAX: u64 = 256 << 20;
const FILES_MAX: usize = 20_000;

#[derive(Clone, Default)]
pub(crate) struct Copies {
    pub files: Arc<[InitialFile]>,
    /// A hash of what each real path has given.
    pub hashes: BTreeMap<String, u64>,
}

impl Hash for Copies {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.hashes.hash(state);
    }
}

impl Copies {
    pub fn read(declared: &BTreeMap<String, File>, folder: &Path) -> Result<Self, String> {
        let mut reader = Reader::default();
        let mut hashes = BTreeMap::new();
        for (path, file) in declared {
            if let File::Copy { copy_of } = file {
                let first = reader.files.len();
                reader.add(&folder.join(copy_of), format!("{HOME}/{path}"))?;
                hashes.insert(copy_of.clone(), hash(&&reader.files[first..]));
            }
        }
        Ok(Self { files: reader.files.into(), hashes })
    }

    /// Whether a path from the host's folder leads to one of them.
    pub fn contains(&self, path: &str) -> bool {
        let path = Path::new(HOME).join(path);
        self.files.iter().any(|file| Path::new(&file.path) == path)
    }
}

#[derive(Default)]
struct Reader {
    files: Vec<InitialFile>,
    bytes: u64,
}

impl Reader {
    /// Follows symbolic links. Linux reports a loop of them.
    fn add(&mut self, real: &Path, path: String) -> Result<(), String> {
        let wrong = |why: &dyn std::fmt::Display| format!("{} cannot be copied: {why}", real.display());
        let failed = |error: io::Error| wrong(&error);
        let metadata = real.metadata().map_err(failed)?;
        self.bytes += if metadata.is_file() { metadata.len() } else { 0 };
        if self.bytes > BYTES_MAX || self.files.len() >= FILES_MAX {
            let limits = format!("a host's copies have at most {} MiB in {FILES_MAX} files", BYTES_MAX >> 20);
            return Err(wrong(&format!("{limits}; use it in place, as {{folder}}/PATH")));
        }
        // The copy belongs to the host's user, who can change it.
        let mode = metadata.permissions().mode() & 0o755 | 0o200;
        if metadata.is_file() {
            self.files.push(InitialFile { path, contents: std::fs::read(real).map_err(failed)?, mode });
            return Ok(());
        } else if !metadata.is_dir() {
            return Err(wrong(&"it is neither a file nor a folder"));
        }
        self.files.push(InitialFile { path: format!("{path}/"), contents: Vec::new(), mode });
        let names = real.read_dir().and_then(|entries| entries.map(|entry| Ok(entry?.file_name())).collect());
        let mut names: Vec<_> = names.map_err(failed)?;
        names.sort();
        names.iter().try_for_each(|name| {
            let name = name.to_str().ok_or_else(|| wrong(&"a name in it is not UTF-8"))?;
            self.add(&real.join(name), format!("{path}/{name}"))
        })
    }
}
