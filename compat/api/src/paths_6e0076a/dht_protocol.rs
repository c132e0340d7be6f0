//! Additions to the public API of `rumormill_dht_protocol` in release 6e0076a.

mod root {
    use rumormill_dht_protocol::{Depot, Dht, StorageNode, content, depot, dht, ring, storage_node, sync};

    use rumormill_core::{Context, Instant, Stacks};
    use rumormill_dht_protocol::{dht::KeyStore, dht::Roots, ring::Id};

    fn items() {
        methods! {
            Dht {
                begin_collection(&mut Dht, Instant, u64); roots(&Dht, &Context<'_, Dht>, u64) -> Option<Roots>;
                sweep_blocks(&mut Dht, &mut Context<'_, Dht>, u64, &[Id]) -> Option<(u64, u64)>;
                end_collection(&mut Dht, u64); key_store(&Dht) -> &KeyStore;
            }
        }
        implements! { StorageNode: Stacks<Dht>; }
    }

    fn generic_1<A1: FnOnce(&mut Dht, &mut Context<'_, Dht>)>() {
        methods! { StorageNode { drive_table(&mut StorageNode, &mut Context<'_, StorageNode>, A1) } }
    }
}

mod content {
    use rumormill_dht_protocol::content::{
        BLOCK_MAX, Block, Branch, Builder, Built, DATA_MAX, Entry, EntryKind, Expected, Kind, Listing, NAME_MAX,
        Reader, Refused, Swarm, list, root_of, swarm,
    };

    use rumormill_core::Stacks;
    use rumormill_dht_protocol::{StorageNode, ring::Id};
    use std::fmt::Debug;

    fn items() {
        implements! {
            StorageNode: Stacks<Swarm>; Block<'_>, Branch<'_>: Copy + Debug + Eq + Send + Sync; Expected: From<Id>;
        }
        methods! { Expected as From<&Entry> { from(&Entry) -> Expected; from(&Entry) -> Expected } }
    }
}

mod content_swarm {
    use rumormill_dht_protocol::content::swarm::{
        BLOCKS_MAX, Bitfield, Bits, Bytes, Config, Held, Indication, InjectedBug, Message, Request, Swarm, TARGET,
        Timer,
    };
}

mod depot {
    use rumormill_dht_protocol::depot::{
        Config, Depot, Indication, Message, OWN_CALLS, Request, SHARED_MAX, StorageNode, Timer,
    };
}

mod dht {
    use rumormill_dht_protocol::dht::{
        Actor, Attack, CALLS_MAX, COPIES_MAX, CallId, Compared, Config, Content, Copies, Copy, Dht, Dot, Failure,
        HELD_MAX, Held, Indication, InjectedBug, KeyStore, Message, Options, PreferenceList, REPLICATION_FACTOR_MAX,
        Range, RangeDigest, ReplicaBatch, ReplicaState, Request, Roots, Route, SIBLINGS_MAX, Seen, Shelf, Sibling,
        Status, Sum, TARGET, Territory, Timer, VALUE_MAX, Value, VersionVector, Versions, Write, load, signed_key,
    };

    use rumormill_dht_protocol::ring::Id;
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        fields! {
            Roots { ranges: Vec<Range>, keys: Vec<(Id, Id)> } Config { cache_bytes: Option<usize>, quota: Option<u64> }
        }
        methods! {
            Roots { extend(&mut Roots, Roots); is_complete(&Roots) -> bool }
            KeyStore { digest(&KeyStore, Range) -> RangeDigest } Value as From<&str> { from(&str) -> Value }
        }
        implements! { Roots: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync; }
        variants! { InjectedBug { LeavingNodesStore, NoCoverage, ForgetsTombstones } Failure { Unavailable, Quota } }
        constants! { REPLICATION_FACTOR_MAX: usize; }
        let _: &dyn Iterator<Item = Id> = &KeyStore::keys(crate::value::<&KeyStore>());
        let _: &dyn Iterator<Item = Id> = &KeyStore::blocks(crate::value::<&KeyStore>());
    }
}

mod dht_load {
    use rumormill_dht_protocol::dht::load::{Config, Load, Mine};

    fn items() {
        methods! { Load { false_misses(&Load) -> usize } }
    }
}

mod ring {
    use rumormill_dht_protocol::ring::{
        BITS, Config, Errand, Id, IdError, Indication, Lookup, Message, Next, Node, Overlay, PLACES_MAX, Phase,
        RecursiveLookup, Request, Ring, Routing, Step, TARGET, Timer, VIRTUAL_NODES_MAX, chord, kademlia,
    };

    use rumormill_core::Stacks;
    use rumormill_dht_protocol::{Dht, content::Expected, ring::chord::Neighbors};

    fn items() {
        fields! { Config { reforms: bool } }
        methods! { Config { virtual_nodes(&Config, u32) -> usize } Ring { neighbors(&Ring) -> &Neighbors } }
        constants! { VIRTUAL_NODES_MAX: u64; }
        implements! { Expected: From<Id>; Dht: Stacks<Ring>; }
        let _: &dyn Iterator<Item = &Neighbors> = &Ring::virtual_nodes(crate::value::<&Ring>());
    }
}

mod ring_chord {
    use rumormill_dht_protocol::ring::chord::{
        DisjointPathLookup, Fan, Finger, Fingers, IterativeLookup, Neighbors, Rectified, SUCCESSORS_MAX, Surroundings,
        Walk, first_power,
    };
}

mod ring_kademlia {
    use rumormill_dht_protocol::ring::kademlia::{BUCKET_MAX, Buckets, NodeLookup, Search, Settings};
}

mod storage_node {
    use rumormill_dht_protocol::storage_node::{
        Config, Indication, Message, OWN_CALLS, Request, SHARED_MAX, StorageNode, Timer,
    };
}

mod sync {
    use rumormill_dht_protocol::sync::{
        Content, Download, Entry, Folder, Found, Index, Item, METADATA, MassDeletion, Path, Place, Report, Stamp,
        State, Version, is_valid, simulation,
    };

    use rumormill_dht_protocol::ring::Id;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Debug};

    fn items() {
        literals! {
            Content { hash: Id, size: u64, root_length: u32 } Entry { version: Version, item: Item }
            Stamp { inode: u64, size: u64, changed: i64 } Download { path: &[u8], file: Item, similar: Option<&[u8]> }
            Report { local: usize, applied: usize, conflicts: Vec<Path>, held: usize, problems: Vec<(Path, String)> }
        }
        implements! {
            Content, Item: Copy + Debug + DeserializeOwned + Ord + Send + Serialize + Sync;
            Entry: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Version: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Stamp: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Found, MassDeletion: Copy + Debug + Eq + Send + Sync; Place<'_>: Copy + Debug + Send + Sync;
            Download<'_>: Clone + Debug + Send + Sync; Report: Clone + Debug + Default + Send + Sync;
            State: Clone + Debug + Default + DeserializeOwned + Send + Serialize + Sync;
        }
        methods! {
            Entry { content(&Entry) -> Option<Content> } Item { content(Item) -> Option<Content> }
            State {
                device(&State) -> u64; set_device(&mut State, u64); is_rolled_back(&State, &[&Index]) -> bool;
                index(&State) -> &Index;
                round(&mut State, &mut dyn Folder, &[&Index], MassDeletion) -> Result<Report, String>;
            }
        }
        aliases! { Index = BTreeMap<Path, Entry>; Path = Vec<u8>; }
        enums! {
            Item { Deleted, File { modified: i64, content: Content, is_executable: bool }, Directory }
            Found { File(Stamp), Directory, Skipped } Place { Folder(&[u8]), Slot(&[u8]) }
            MassDeletion { Hold, Confirm, Restore }
        }
        constants! { METADATA: &str; }
        functions! { is_valid(&[u8]) -> bool; }
        let _: Option<&dyn Folder> = None;
    }

    fn generic_1<This: Folder>() {
        methods! {
            This as Folder {
                list(&mut This) -> Result<(i64, BTreeMap<Path, Found>), String>; is_ignored(&This, &[u8], bool) -> bool;
                read(&mut This, Place<'_>) -> Result<Item, String>;
                download(&mut This, &[Download<'_>]) -> Result<Vec<Result<(), String>>, String>;
                rename(&mut This, Place<'_>, Place<'_>) -> Result<(), String>;
                exchange(&mut This, &[u8]) -> Result<(), String>; discard(&mut This, &[u8]) -> Result<(), String>;
                create_directory(&mut This, &[u8]) -> Result<(), String>;
                remove_directory(&mut This, &[u8]) -> Result<bool, String>; flush(&mut This) -> Result<(), String>;
                save(&mut This, &State) -> Result<(), String>;
            }
        }
    }

    struct UserFolder<This>(This);
    impl<This: Folder> Folder for UserFolder<This> {
        fn list(&mut self) -> Result<(i64, BTreeMap<Path, Found>), String> {
            crate::value()
        }
        fn is_ignored(&self, _: &[u8], _: bool) -> bool {
            crate::value()
        }
        fn read(&mut self, _: Place<'_>) -> Result<Item, String> {
            crate::value()
        }
        fn download(&mut self, _: &[Download<'_>]) -> Result<Vec<Result<(), String>>, String> {
            crate::value()
        }
        fn rename(&mut self, _: Place<'_>, _: Place<'_>) -> Result<(), String> {
            crate::value()
        }
        fn exchange(&mut self, _: &[u8]) -> Result<(), String> {
            crate::value()
        }
        fn discard(&mut self, _: &[u8]) -> Result<(), String> {
            crate::value()
        }
        fn create_directory(&mut self, _: &[u8]) -> Result<(), String> {
            crate::value()
        }
        fn remove_directory(&mut self, _: &[u8]) -> Result<bool, String> {
            crate::value()
        }
        fn flush(&mut self) -> Result<(), String> {
            crate::value()
        }
        fn save(&mut self, _: &State) -> Result<(), String> {
            crate::value()
        }
    }
}

mod sync_simulation {
    use rumormill_dht_protocol::sync::simulation::{Config, FolderSync, Published};

    use rumormill_core::{Launch, Never, Protocol, Wire};
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        implements! {
            Config: Send + Sync; Published: Clone + Debug + DeserializeOwned + Send + Serialize + Sync + Wire;
            FolderSync: Clone + Default + Launch + Protocol + Send + Serialize + Sync;
        }
        aliases! {
            <FolderSync as Protocol>::Config = Config; <FolderSync as Protocol>::Message = Published;
            <FolderSync as Protocol>::Timer = (); <FolderSync as Protocol>::Request = Never;
            <FolderSync as Protocol>::Indication = Never;
        }
    }
}
