//! The format of backup files: a line such as `rumormill store backup 1`, then records, then a checksum.
//!
//! A record is a key and a value, each prefixed with a big-endian `u32` length. The length `0xFFFFFFFF` ends the
//! records and is followed by a BLAKE3 hash of all preceding bytes, so backups can be written and verified as streams.

use std::io::{self, BufRead, BufReader, Read, Seek as _, Write};
use std::path::Path;

use rumormill_fs::temporary;

const VERSION: u32 = 1;

/// The sentinel length that marks the end of the records.
const END: u32 = u32::MAX;

/// Maximum size of a key or a value.
const MAX_BYTES: u32 = 256 << 20;

/// Writes a backup.
pub struct Writer<W> {
    output: W,
    hash: blake3::Hasher,
}

impl<W: Write> Writer<W> {
    /// Writes the header of a backup. `kind` names the system, such as `store`.
    ///
    /// # Errors
    /// When the output fails.
    pub fn new(kind: &str, output: W) -> io::Result<Self> {
        let mut writer = Self { output, hash: blake3::Hasher::new() };
        writer.put(format!("rumormill {kind} backup {VERSION}\n").as_bytes())?;
        Ok(writer)
    }

    /// Adds a record.
    ///
    /// # Errors
    /// When the output fails, or the key or the value exceeds 256 MiB.
    pub fn record(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        [key, value].into_iter().try_for_each(|bytes| {
            let length = u32::try_from(bytes.len()).ok().filter(|&length| length <= MAX_BYTES);
            self.put(&length.ok_or(io::ErrorKind::FileTooLarge)?.to_be_bytes())?;
            self.put(bytes)
        })
    }

    /// Returns the underlying writer, so that the caller can drain it if it is a buffer.
    pub fn output(&mut self) -> &mut W {
        &mut self.output
    }

    /// Ends the backup and returns the output.
    ///
    /// # Errors
    /// When the output fails.
    pub fn finish(mut self) -> io::Result<W> {
        self.put(&END.to_be_bytes())?;
        self.output.write_all(self.hash.finalize().as_bytes())?;
        self.output.flush().map(|()| self.output)
    }

    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hash.update(bytes);
        self.output.write_all(bytes)
    }
}

/// Calls `visit` on each record of a backup and returns the record count. The checksum comes last, so do not trust the
/// records until this returns `Ok`.
///
/// # Errors
/// When the input is not a backup of this kind, is incomplete or damaged, or `visit` fails.
pub fn read(
    kind: &str,
    mut input: impl BufRead,
    mut visit: impl FnMut(Vec<u8>, Vec<u8>) -> io::Result<()>,
) -> io::Result<u64> {
    let invalid = |why: String| io::Error::new(io::ErrorKind::InvalidData, why);
    let damaged = || invalid("the backup is incomplete or damaged; use another copy".into());
    let mut line = Vec::new();
    (&mut input).take(64).read_until(b'\n', &mut line)?;
    let text = String::from_utf8_lossy(&line);
    match text.split_whitespace().collect::<Vec<_>>()[..] {
        ["rumormill", found, "backup", _] if found != kind => {
            return Err(invalid(format!("this is a backup of a {}, not of a {kind}", found.escape_debug())));
        }
        ["rumormill", _, "backup", version] if version.parse() == Ok(VERSION) => {}
        ["rumormill", _, "backup", version] => {
            let version = version.escape_debug();
            return Err(invalid(format!(
                "the backup has format {version}, and this program reads {VERSION}; upgrade it"
            )));
        }
        _ => return Err(invalid(format!("this is not a file that `rumormill {kind} backup` wrote"))),
    }
    let mut hash = blake3::Hasher::new();
    hash.update(&line);
    let mut exactly = |length: u32| {
        let mut bytes = Vec::new();
        (&mut input).take(length.into()).read_to_end(&mut bytes)?;
        if bytes.len() == length as usize { Ok(bytes) } else { Err(damaged()) }
    };
    let mut field = || -> io::Result<Option<Vec<u8>>> {
        let prefix = exactly(4)?;
        hash.update(&prefix);
        match prefix.iter().fold(0, |length, &byte| length << 8 | u32::from(byte)) {
            END => (exactly(32)? == hash.finalize().as_bytes()).then_some(None).ok_or_else(damaged),
            length if length > MAX_BYTES => Err(damaged()),
            length => exactly(length).inspect(|bytes| _ = hash.update(bytes)).map(Some),
        }
    };
    let mut records = 0;
    while let Some(key) = field()? {
        visit(key, field()?.ok_or_else(damaged)?)?;
        records += 1;
    }
    Ok(records)
}

/// Copies a backup to a file that only this user can read, and returns its size. An existing file is replaced only by a
/// complete and verified backup.
///
/// # Errors
/// When the input fails or is not an intact backup, or the file cannot be written.
pub fn save(kind: &str, mut input: impl Read, path: &Path) -> io::Result<u64> {
    rumormill_fs::replace_with(path, rumormill_fs::Access::Private, |file| {
        io::copy(&mut input, file)?;
        file.rewind()?;
        read(kind, BufReader::new(&*file), |_, _| Ok(()))?;
        Ok(file.metadata()?.len())
    })
}

/// Calls `fill` to populate a temporary folder, then renames it to `folder`. A failed restore leaves nothing behind.
///
/// # Errors
/// When `folder` exists and is not empty, cannot be created, or `fill` fails.
pub fn restore_into<E: From<io::Error>>(folder: &Path, fill: impl FnOnce(&Path) -> Result<(), E>) -> Result<(), E> {
    let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", folder.display()));
    if folder.exists() && std::fs::read_dir(folder).map_err(named)?.next().is_some() {
        return Err(named(io::Error::other("it is not empty; restore into a new folder")).into());
    }
    let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_path_buf());
    let parent = rumormill_fs::parent(&folder);
    rumormill_fs::create_directories(parent).map_err(named)?;
    let partial = temporary::folder_in(parent, ".restoring-").map_err(named)?;
    fill(partial.path())?;
    temporary::publish(partial, |partial| std::fs::rename(partial.path(), &folder)).map_err(named)?;
    rumormill_fs::sync_directory(parent).map_err(named)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn backup() -> Vec<u8> {
        let mut writer = Writer::new("store", Vec::new()).unwrap();
        writer.record(b"", b"first").unwrap();
        writer.record(b"key", b"").unwrap();
        writer.finish().unwrap()
    }

    fn error(kind: &str, bytes: &[u8]) -> String {
        read(kind, bytes, |_, _| Ok(())).unwrap_err().to_string()
    }

    #[test]
    fn records_round_trip() {
        let mut records = Vec::new();
        let count = read("store", &backup()[..], |key, value| {
            records.push((key, value));
            Ok(())
        });
        assert_eq!((count.unwrap(), records), (2, vec![(vec![], b"first".to_vec()), (b"key".to_vec(), vec![])]));
    }

    #[test]
    fn truncated_or_corrupt_backup_is_rejected() {
        let whole = backup();
        for place in 0..whole.len() {
            assert!(read("store", &whole[..place], |_, _| Ok(())).is_err(), "{place} bytes");
            let mut flipped = whole.clone();
            flipped[place] ^= 1 << (place % 8);
            assert!(read("store", &flipped[..], |_, _| Ok(())).is_err(), "byte {place}");
        }
    }

    #[test]
    fn incompatible_backup_header_is_rejected() {
        assert!(error("ring", &backup()).contains("backup of a store, not of a ring"));
        assert!(error("store", b"rumormill store backup 2\n").contains("format 2"));
        assert!(error("store", b"PK").contains("not a file that `rumormill store backup` wrote"));
    }
}
