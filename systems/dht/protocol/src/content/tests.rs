//! Tests of Merkle trees of many lengths, and of malformed trees.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::ring::Id;

type Store = BTreeMap<Id, Vec<u8>>;

/// Returns pseudorandom bytes, so that no two blocks are equal.
fn bytes(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&length.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}

/// Builds a Merkle tree by pushing chunks of `part` bytes.
fn store(kind: Kind, bytes: &[u8], part: usize) -> (Id, Store) {
    let mut builder = Builder::new(kind);
    let mut blocks: Vec<Built> = bytes.chunks(part).flat_map(|part| builder.push(part)).collect();
    assert_eq!(builder.length(), bytes.len() as u64);
    let (root, last) = builder.finish();
    blocks.extend(last);
    assert!(blocks.iter().all(|block| block.bytes.len() <= BLOCK_MAX && Id::of(&block.bytes) == block.hash));
    (root, blocks.into_iter().map(|block| (block.hash, block.bytes)).collect())
}

fn read(store: &Store, mut reader: Reader) -> Result<Vec<u8>, Refused> {
    let mut bytes = Vec::new();
    while let Some(next) = reader.next_hash() {
        bytes.extend(reader.give(&store[&next])?);
    }
    assert!(reader.is_done());
    Ok(bytes)
}

/// Encodes an interior Merkle tree block without validating it.
fn forged(tag: u8, length: u64, children: &[Id]) -> (Id, Vec<u8>) {
    let mut block = vec![tag];
    block.extend(length.to_le_bytes());
    block.extend(children.iter().flat_map(|child| child.to_bytes()));
    (Id::of(&block), block)
}

#[test]
fn content_of_any_length_round_trips() {
    const FULL: usize = 1024 * DATA_MAX;
    for length in
        [0, 1, DATA_MAX - 1, DATA_MAX, DATA_MAX + 1, 2 * DATA_MAX, FULL - 1, FULL, FULL + 1, FULL + DATA_MAX + 1]
    {
        let bytes = bytes(length);
        let (root, blocks) = store(Kind::File, &bytes, 100_000);
        assert!(read(&blocks, Reader::new(root)).unwrap() == bytes, "{length}");
        assert_eq!(root_of(&bytes), root, "{length}");
        let mut reader = Reader::new(root);
        reader.give(&blocks[&root]).unwrap();
        assert_eq!((reader.length(), reader.kind()), (Some(length as u64), Some(Kind::File)));
    }
}

#[test]
fn root_hashes_match_known_vectors() {
    let root = |length| root_of(&vec![b'a'; length]).to_string();
    assert_eq!(root(0), "2d3adedff11b61f14c886e35afa036736dcd87a74d27b5c1510225d0f592e213");
    assert_eq!(root(3), "fc0bb52cf451edeb98a27d19ac940c93741975549a5da78c17cb366f9e97286e");
    assert_eq!(root(100_000), "ece222abbc21a1f658d627a9aa9d2d0e0d9761c3cb5aac6ef73f728299e2480b");
}

#[test]
fn a_root_with_a_wrong_length_is_rejected() {
    let (data, leaf) = (bytes(DATA_MAX), bytes(10));
    let (full, mut blocks) = store(Kind::File, &data, DATA_MAX);
    let (short, more) = store(Kind::File, &leaf, DATA_MAX);
    blocks.extend(more);
    let length = (DATA_MAX + 10) as u64;
    let mut refused = |tag, length, children: &[Id]| {
        let (root, block) = forged(tag, length, children);
        blocks.insert(root, block);
        read(&blocks, Reader::new(root)).map(|bytes| bytes.len())
    };
    assert_eq!(refused(1, length, &[full, short]), Ok(DATA_MAX + 10));
    assert_eq!(refused(1, length + 1, &[full, short]), Err(Refused::Length { is: 10, should: 11 }));
    assert_eq!(refused(1, length, &[short, full]), Err(Refused::Length { is: 10, should: DATA_MAX as u64 }));
    assert_eq!(refused(1, length, &[full, short, short]), Err(Refused::Malformed));
    assert_eq!(refused(1, 10, &[short]), Err(Refused::Malformed), "a single data block needs no branch");
    assert_eq!(refused(1, u64::MAX, &[full, short]), Err(Refused::Malformed));
    assert_eq!(refused(3, length, &[full, short]), Err(Refused::Kind));
    assert_eq!(refused(9, length, &[full, short]), Err(Refused::Malformed));
}

#[test]
fn reading_a_near_maximum_size_file_uses_bounded_memory() {
    // All children are equal, so a few blocks describe nearly 2^64 bytes.
    let (mut child, mut blocks) = store(Kind::File, &bytes(DATA_MAX), DATA_MAX);
    let mut length = DATA_MAX as u64;
    for _ in 0..4 {
        length *= 1024;
        let (hash, block) = forged(1, length, &[child; 1024]);
        blocks.insert(hash, block);
        child = hash;
    }
    let (root, block) = forged(1, length * 511, &[child; 511]);
    blocks.insert(root, block);
    let mut reader = Reader::new(root).skip(length * 511 - 5);
    let mut end = Vec::new();
    for _ in 0..6 {
        let next = reader.next_hash().unwrap();
        end.extend(reader.give(&blocks[&next]).unwrap());
        assert!(reader.wanted().count() <= 5 * 1023);
    }
    assert_eq!((end.as_slice(), reader.is_done()), (&bytes(DATA_MAX)[DATA_MAX - 5..], true));
}

#[test]
fn a_directory_rejects_path_traversal_and_other_invalid_names() {
    let entry = |name: &[u8]| Entry { name: name.to_vec(), kind: EntryKind::File, length: 1, root: Id::of(b"") };
    for name in [&b""[..], b".", b"..", b"a/b", b"/", b"a\0", &[b'x'; 256]] {
        assert_eq!(list(vec![entry(name)]), Err(Refused::Name), "{name:?}");
    }
    for name in [&b"..."[..], b".a", b"a b", b"\xff\n", &[b'x'; 255]] {
        list(vec![entry(name)]).unwrap();
    }
    assert_eq!(list(vec![entry(b"a"), entry(b"b"), entry(b"a")]), Err(Refused::Name), "duplicate name");
    // The parser also rejects listings that `list` would not produce.
    let (a, b) = (list(vec![entry(b"a")]).unwrap(), list(vec![entry(b"b")]).unwrap());
    let up = [&a[..a.len() - 1], b"/"].concat();
    for wrong in [[&b[..], &a].concat(), [&a[..], &a].concat(), up] {
        assert_eq!(Listing::default().push(&wrong), Err(Refused::Name));
    }
    let mut listing = Listing::default();
    assert_eq!(listing.push(&[a.as_slice(), &b[..9]].concat()), Ok(vec![entry(b"a")]));
    assert_eq!(listing.finish(), Err(Refused::Cut));
}

/// Generates entries with arbitrary valid names.
fn entries() -> impl Strategy<Value = Vec<Entry>> {
    let name = prop::collection::vec(any::<u8>(), 1..8).prop_filter("valid names", |name| {
        !matches!(name.as_slice(), b"." | b"..") && !name.contains(&b'/') && !name.contains(&0)
    });
    let kind = prop_oneof![Just(EntryKind::File), Just(EntryKind::Program), Just(EntryKind::Directory)];
    prop::collection::btree_map(name, (kind, any::<u64>(), any::<u8>()), 0..20).prop_map(|entries| {
        let entry = |(name, (kind, length, root))| Entry { name, kind, length, root: Id::of(&[root]) };
        entries.into_iter().map(entry).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn root_hash_and_offset_reads_are_independent_of_chunking(length in 0..5 * DATA_MAX, part in 1..2 * DATA_MAX, from: prop::sample::Index) {
        let bytes = bytes(length);
        let (root, blocks) = store(Kind::File, &bytes, part);
        prop_assert_eq!(root, root_of(&bytes));
        let from = from.index(length + 1);
        prop_assert!(read(&blocks, Reader::new(root).skip(from as u64)).unwrap() == bytes[from..]);
    }

    #[test]
    fn a_corrupt_block_is_rejected(length in 0..3 * DATA_MAX, place: prop::sample::Index, bit in 0..8_u8) {
        let (root, blocks) = store(Kind::File, &bytes(length), DATA_MAX);
        let mut reader = Reader::new(root);
        while let Some(next) = reader.next_hash() {
            let mut changed = blocks[&next].clone();
            let place = place.index(changed.len());
            changed[place] ^= 1 << bit;
            prop_assert_eq!(reader.give(&changed), Err(Refused::Hash));
            reader.give(&blocks[&next]).unwrap();
        }
    }

    #[test]
    fn directory_entries_round_trip_when_parsed_in_chunks_of_any_size(entries in entries(), part in 1..200_usize) {
        let mut shuffled = entries.clone();
        shuffled.reverse();
        let bytes = list(shuffled).unwrap();
        let mut listing = Listing::default();
        let read: Vec<Entry> = bytes.chunks(part).flat_map(|part| listing.push(part).unwrap()).collect();
        prop_assert_eq!(read, entries);
        prop_assert_eq!(listing.finish(), Ok(()));
    }

    #[test]
    fn parsing_arbitrary_bytes_does_not_panic(bytes: Vec<u8>) {
        let _ = Listing::default().push(&bytes);
        let _ = Expected::from(Id::of(&bytes)).open(&bytes);
    }
}
