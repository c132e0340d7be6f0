//! What a power cut can leave under each model.

use std::collections::BTreeSet;

use rumormill_core::plan::{Ending, FileSystemModel, Situation};

use crate::fs::{FileSystem, Node, Owner, ROOT};

fn mount(records: &[Vec<u8>], model: FileSystemModel, ending: Ending, seed: u64) -> FileSystem {
    let mut files = FileSystem::new(&[], Owner::USER, Situation::of_today(model));
    files.load(records, &[]);
    files.mount(ending, seed);
    files
}

/// Returns a file's contents, with each run of equal bytes as one.
fn read(files: &FileSystem, path: &str) -> Option<String> {
    let mut contents = files.contents(files.lookup(ROOT, path.as_bytes()).ok()?).unwrap().read(0, usize::MAX);
    contents.dedup();
    Some(String::from_utf8(contents).unwrap())
}

fn journal(model: FileSystemModel, work: impl Fn(&mut FileSystem)) -> Vec<Vec<u8>> {
    let mut files = mount(&[], model, Ending::PowerCut, 0);
    put(&mut files, "old", b"o");
    files.sync(None);
    work(&mut files);
    files.journal.into_iter().map(|record| record.value).collect()
}

fn put(files: &mut FileSystem, path: &str, data: &[u8]) -> Node {
    let file = files.create(ROOT, path.as_bytes(), false).unwrap();
    files.write(file, 0, data);
    file
}

/// Returns what `look` can see after `work` and a power cut.
fn seen<T: Ord + std::fmt::Debug>(
    model: FileSystemModel,
    look: impl Fn(&FileSystem) -> T,
    work: impl Fn(&mut FileSystem),
) -> Vec<T> {
    let records = journal(model, work);
    let outcome = |seed| {
        let mut first = mount(&records, model, Ending::PowerCut, seed);
        let mut records = records.clone();
        records.extend(first.journal.drain(..).map(|record| record.value));
        for ending in [Ending::PowerCut, Ending::Kill] {
            assert_eq!(look(&mount(&records, model, ending, !seed)), look(&first), "{ending:?} changed the file");
        }
        look(&first)
    };
    (0..500).map(outcome).collect::<BTreeSet<_>>().into_iter().collect()
}

/// Returns the contents that `path` can have after `work` and a power cut, which must be the same under both models.
fn outcomes(path: &str, work: impl Fn(&mut FileSystem)) -> Vec<Option<String>> {
    let [default, strict] = under_both(path, work);
    assert_eq!(default, strict);
    default
}

fn under_both(path: &str, work: impl Fn(&mut FileSystem)) -> [Vec<Option<String>>; 2] {
    [FileSystemModel::Default, FileSystemModel::Strict].map(|model| seen(model, |files| read(files, path), &work))
}

fn some<const N: usize>(texts: [&str; N]) -> Vec<Option<String>> {
    texts.map(|text| Some(text.into())).into()
}

#[test]
fn a_replaced_file_is_safe_only_if_both_it_and_its_directory_were_synced() {
    let replace = |syncs_file: bool, syncs_directory: bool| {
        under_both("old", |files| {
            let file = files.create(ROOT, b"new", false).unwrap();
            files.write(file, 0, b"n");
            syncs_file.then(|| files.sync(Some(file)));
            files.rename((ROOT, b"new"), (ROOT, b"old")).unwrap();
            syncs_directory.then(|| files.sync(Some(ROOT)));
        })
    };
    assert_eq!(replace(false, false), [some(["", "n", "o"]), some(["", "\0", "n", "o"])]);
    assert_eq!(replace(false, true), [some(["", "n"]), some(["", "\0", "n"])]);
    assert_eq!(replace(true, false), [some(["n", "o"]), some(["n", "o"])]);
    assert_eq!(replace(true, true), [some(["n"]), some(["n"])]);
}

#[test]
fn a_file_that_was_renamed_before_its_sync_is_often_empty() {
    let records = journal(FileSystemModel::Default, |files| {
        put(files, "new", b"n");
        files.rename((ROOT, b"new"), (ROOT, b"old")).unwrap();
    });
    let contents = |seed| read(&mount(&records, FileSystemModel::Default, Ending::PowerCut, seed), "old");
    let empty = (0..200).filter(|seed| contents(*seed).unwrap().is_empty()).count();
    assert!(empty > 40, "{empty}");
}

#[test]
fn under_the_default_model_a_tail_of_zeros_ends_with_a_block_that_the_file_had() {
    const SYNCED: usize = 4090;
    let zeros_at_end = |files: &FileSystem| {
        let contents = files.contents(files.lookup(ROOT, b"log").unwrap()).unwrap().read(SYNCED, usize::MAX);
        if contents.iter().all(|byte| *byte == 0) { contents.len() } else { 0 }
    };
    let append = |files: &mut FileSystem| {
        let file = put(files, "log", &[b'o'; SYNCED]);
        files.sync(None);
        files.write(file, SYNCED as u64, &[b'a'; 10]);
    };
    assert_eq!(seen(FileSystemModel::Default, zeros_at_end, append), [0, 6]);
    assert_eq!(seen(FileSystemModel::Strict, zeros_at_end, append), [0, 10]);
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
fn a_synced_file_keeps_its_name_only_under_the_default_model() {
    let create = |files: &mut FileSystem| {
        files.create(ROOT, b"a", true).unwrap();
        files.create(ROOT, b"a/b", true).unwrap();
        let file = put(files, "a/b/new", b"n");
        files.sync(Some(file));
    };
    assert_eq!(under_both("a/b/new", create), [some(["n"]), vec![None, Some("n".into())]]);
    let rename = |files: &mut FileSystem| {
        let file = put(files, "new", b"n");
        files.rename((ROOT, b"new"), (ROOT, b"old")).unwrap();
        files.sync(Some(file));
    };
    assert_eq!(under_both("old", rename), [some(["n"]), some(["n", "o"])]);
}

#[test]
fn the_changes_of_a_folder_survive_as_a_prefix_only_under_the_default_model() {
    let names = |files: &FileSystem| ["a", "b"].into_iter().filter(|it| read(files, it).is_some()).collect::<String>();
    let create = |files: &mut FileSystem| _ = (put(files, "a", b"1"), put(files, "b", b"2"));
    assert_eq!(seen(FileSystemModel::Default, names, create), ["", "a", "ab"]);
    assert_eq!(seen(FileSystemModel::Strict, names, create), ["", "a", "ab", "b"]);
}

#[test]
fn a_write_with_o_dsync_syncs_only_its_pages() {
    let write_at = |offset: usize| {
        outcomes("old", move |files| {
            let file = files.lookup(ROOT, b"old").unwrap();
            files.write(file, 0, b"n");
            files.write(file, offset as u64, b"s");
            files.sync_range(file, offset..offset + 1);
        })
    };
    assert_eq!(write_at(100), some(["n\0s"]));
    assert_eq!(write_at(1 << 13), some(["n\0s", "o\0s"]));
}

#[test]
fn a_kill_and_a_graceful_stop_lose_nothing_and_sync_nothing() {
    for ending in [Ending::Kill, Ending::Shutdown] {
        let mut records = journal(FileSystemModel::Default, |files| _ = put(files, "new", b"n"));
        let files = mount(&records, FileSystemModel::Default, ending, 1);
        assert_eq!(read(&files, "new"), Some("n".into()));
        records.extend(files.journal.into_iter().map(|record| record.value));
        let is_lost = |seed| read(&mount(&records, FileSystemModel::Default, Ending::PowerCut, seed), "new").is_none();
        assert!((0..20).any(is_lost));
    }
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

#[test]
fn a_checkpoint_alone_gives_the_same_files_and_losses_as_the_journal_before_it() {
    let records = journal(FileSystemModel::Default, |files| {
        let file = put(files, "new", &[b'a'; 9000]);
        files.sync(Some(file));
        files.write(file, 4000, &[b'b'; 1000]);
        files.remove(ROOT, b"old", false).unwrap();
        files.write_checkpoint();
    });
    let (earlier, checkpoint) = records.split_at(records.len() - 1);
    for (seed, ending) in (0..100).zip([Ending::PowerCut, Ending::Kill].into_iter().cycle()) {
        let look = |records| ["old", "new"].map(|it| read(&mount(records, FileSystemModel::Default, ending, seed), it));
        assert_eq!(look(earlier), look(checkpoint));
    }
}

#[test]
fn the_journal_since_the_last_checkpoint_follows_the_live_data() {
    let mut files = mount(&[], FileSystemModel::Default, Ending::PowerCut, 0);
    let (mut kept, mut peak) = (0, 0);
    for _ in 0..400 {
        let file = put(&mut files, "log", &vec![1; 1 << 20]);
        files.sync(Some(file));
        files.remove(ROOT, b"log", false).unwrap();
        files.release(file);
        for record in files.journal.drain(..) {
            kept = record.value.len() + if record.is_checkpoint() { 0 } else { kept };
            peak = peak.max(kept);
        }
    }
    assert!(peak < 200 << 20 && files.used_bytes() < 1 << 20, "{peak}");
}

#[test]
fn an_append_that_leaves_zeros_is_not_reported_as_lost() {
    let records = journal(FileSystemModel::Default, |files| files.write(files.lookup(ROOT, b"old").unwrap(), 1, b"n"));
    let outcome = |seed| {
        let mut files = mount(&records, FileSystemModel::Default, Ending::Kill, 0);
        let notes = files.cut_power(seed).concat();
        format!("{}: {}", read(&files, "old").unwrap(), notes.split(':').next().unwrap())
    };
    let outcomes = Vec::from_iter(BTreeSet::from_iter((0..500).map(outcome)));
    assert_eq!(outcomes, ["o\0: the power cut left zeros in place of", "o: the power cut lost", "on: "]);
}

#[test]
fn a_name_is_durable_within_5_s_and_data_after_30_to_40_s() {
    let records = journal(FileSystemModel::Default, |files| _ = put(files, "new", b"n"));
    let seen_after = |power_cut_second| {
        let situation = Situation { power_cut_second, ..Situation::of_today(FileSystemModel::Default) };
        BTreeSet::from_iter((0..200).map(|seed| {
            let mut files = FileSystem::new(&[], Owner::USER, situation);
            files.load(&records, &[]);
            files.mount(Ending::PowerCut, seed);
            read(&files, "new")
        }))
    };
    assert!(seen_after(4).contains(&None) && !seen_after(5).contains(&None));
    assert!(seen_after(35).contains(&Some(String::new())));
    assert_eq!(seen_after(40), [Some("n".into())].into());
}

#[test]
fn the_journal_only_names_the_files_of_a_set_up_and_each_life_finds_its_own() {
    let boot = |incarnation| {
        FileSystem::new(&[], Owner::USER, Situation { incarnation, ..Situation::of_today(FileSystemModel::Default) })
    };
    let set_up = |incarnation, byte| {
        let mut files = boot(incarnation);
        files.stop_recording();
        put(&mut files, "base", &[byte; 100_000]);
        files.sync(None);
        let kept = files.keep_checkpoint(byte.into());
        put(&mut files, "later", b"l");
        files.sync(None);
        (kept, Vec::from_iter(files.journal.into_iter().map(|record| record.value)))
    };
    let ((first, of_first), (second, of_second)) = (set_up(0, b'a'), set_up(1, b'b'));
    assert!(of_first.concat().len() < 1_000);
    let set_ups = [first, second];
    for (records, base) in [(&of_first, "a"), (&of_second, "b"), (&of_first, "a")] {
        let mut files = boot(2);
        files.load(records, &set_ups);
        files.mount(Ending::PowerCut, 1);
        assert_eq!([read(&files, "base"), read(&files, "later")], [Some(base.into()), Some("l".into())]);
        // No later life may see this.
        let node = files.lookup(ROOT, b"base").unwrap();
        files.write(node, 0, b"x");
    }
}
