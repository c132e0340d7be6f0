//! Decides what a power cut leaves of the changes that were not synced.
//!
//! A third of all cuts lose everything, a third keep a prefix of the changes, and a third reorder them. Then each
//! change of a directory survives or not, and each sector and each file's length is as it was at some time since its
//! last `fsync` (Pillai et al., "All File Systems Are Not Created Equal", OSDI 2014).

use std::collections::BTreeMap;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;

use super::image::{Change, Contents, Image};

/// The unit that a disk writes atomically.
const SECTOR: usize = 512;

/// Applies the surviving changes to `image`, and describes the others.
pub(super) fn apply(image: &mut Image, changes: &[(Change, String)], seed: u64) -> Vec<String> {
    let mut rng = Rng::new(seed);
    let (mode, prefix) = (rng.below(3), rng.below(changes.len() as u64 + 1) as usize);
    // Whether the change at `index` has reached a sector of a file or, without a sector, the file's length.
    let has_reached = |index: usize, file: u64, sector: Option<usize>| match mode {
        0 => false,
        1 => index < prefix,
        _ => (index as u64) < hash(&(seed, file, sector)) % (changes.len() as u64 + 1),
    };
    let (mut lengths, mut losses) = (BTreeMap::new(), Vec::new());
    for (index, (change, text)) in changes.iter().enumerate() {
        let (mut kept, mut lost) = (false, false);
        match change {
            Change::Entries { .. } => {
                kept = if mode == 2 { rng.chance(0.5) } else { has_reached(index, 0, None) };
                kept.then(|| image.apply(change));
            }
            Change::Resize(file, _) | Change::Write(file, ..) => {
                // The durable length, and whether a resize was lost. Later writes then went to other blocks.
                let before = image.files.get(file).map_or(0, Contents::size);
                let (length, is_detached) = lengths.entry(*file).or_insert((before, false));
                match (change, has_reached(index, *file, None)) {
                    (Change::Resize(_, new), true) => {
                        image.apply(change);
                        (*length, kept) = (*new, true);
                    }
                    (Change::Write(_, offset, data), is_extended) if !*is_detached => {
                        let end = offset + data.len();
                        *length = if is_extended { end.max(*length) } else { *length };
                        for sector in offset / SECTOR..end.div_ceil(SECTOR) {
                            let part = (sector * SECTOR).max(*offset)..((sector + 1) * SECTOR).min(end);
                            let is_written = has_reached(index, *file, Some(sector));
                            if is_written {
                                image.write(*file, part.start, &data[part.start - offset..part.end - offset]);
                            }
                            kept |= is_written && part.start < *length;
                            lost |= !is_written || part.end > *length;
                        }
                    }
                    _ => *is_detached = true,
                }
            }
        }
        losses.extend((!kept || lost).then(|| format!("the power cut {}: {text}", if kept { "tore" } else { "lost" })));
    }
    lengths.into_iter().for_each(|(file, (length, _))| image.apply(&Change::Resize(file, length)));
    losses
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::fs::{FileSystem, ROOT};

    /// Returns the contents that `path` can have after `work` and a power cut, with each run of equal bytes as one.
    fn outcomes(path: &str, work: impl Fn(&mut FileSystem)) -> Vec<Option<String>> {
        let mut files = FileSystem::recover(&[], 0).0;
        let file = files.create(ROOT, b"old", false).unwrap();
        files.write(file, 0, b"o");
        files.sync(None);
        work(&mut files);
        let records: Vec<Vec<u8>> = files.journal.into_iter().map(|record| record.value).collect();
        let read = |files: &FileSystem| {
            let mut contents = files.contents(files.lookup(ROOT, path.as_bytes()).ok()?).unwrap().read(0, usize::MAX);
            contents.dedup();
            Some(String::from_utf8(contents).unwrap())
        };
        let outcome = |seed| {
            let mut first = FileSystem::recover(&records, seed).0;
            let mut records = records.clone();
            records.extend(first.journal.drain(..).map(|record| record.value));
            assert_eq!(read(&FileSystem::recover(&records, !seed).0), read(&first), "a second cut changed the file");
            read(&first)
        };
        (0..500).map(outcome).collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn some<const N: usize>(texts: [&str; N]) -> Vec<Option<String>> {
        texts.map(|text| Some(text.into())).into()
    }

    #[test]
    fn a_replaced_file_is_safe_only_if_both_it_and_its_directory_were_synced() {
        let replace = |syncs_file: bool, syncs_directory: bool| {
            outcomes("old", |files| {
                let file = files.create(ROOT, b"new", false).unwrap();
                files.write(file, 0, b"n");
                syncs_file.then(|| files.sync(Some(file)));
                files.rename((ROOT, b"new"), (ROOT, b"old")).unwrap();
                syncs_directory.then(|| files.sync(Some(ROOT)));
            })
        };
        assert_eq!(replace(false, false), some(["", "\0", "n", "o"]));
        assert_eq!(replace(false, true), some(["", "\0", "n"]));
        assert_eq!(replace(true, false), some(["n", "o"]));
        assert_eq!(replace(true, true), some(["n"]));
    }

    #[test]
    fn writes_tear_only_between_sectors() {
        let append = |length: usize| {
            outcomes("old", move |files| {
                let file = files.lookup(ROOT, b"old").unwrap();
                files.write(file, 1, &vec![b'a'; length]);
            })
        };
        assert_eq!(append(511), some(["o", "o\0", "oa"]));
        assert_eq!(append(512), some(["o", "o\0", "o\0a", "oa", "oa\0"]));
    }

    #[test]
    fn a_new_file_can_vanish_although_it_was_synced() {
        let create = |files: &mut FileSystem| {
            let file = files.create(ROOT, b"new", false).unwrap();
            files.write(file, 0, b"n");
            files.sync(Some(file));
        };
        assert_eq!(outcomes("new", create), [None, Some("n".into())]);
    }

    #[test]
    fn a_second_fsync_does_not_write_what_a_failed_one_dropped() {
        let retry = |files: &mut FileSystem| {
            let file = files.lookup(ROOT, b"old").unwrap();
            files.write(file, 0, b"n");
            files.fail_sync(file);
            files.sync(Some(file));
            assert_eq!(files.contents(file).unwrap().read(0, 9), b"n");
        };
        assert_eq!(outcomes("old", retry), some(["o"]));
    }
}
