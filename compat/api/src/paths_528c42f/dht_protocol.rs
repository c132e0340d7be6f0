//! Additions to the public API of `rumormill_dht_protocol` in release 528c42f.

mod root {
    use rumormill_dht_protocol::Dht;

    fn items() {
        methods! { Dht { is_in_collection(&Dht) -> bool } }
    }
}

mod dht {
    use rumormill_dht_protocol::dht::KeyStore;

    use rumormill_dht_protocol::ring::Id;

    fn items() {
        methods! { KeyStore { has_block(&KeyStore, Id) -> bool } }
    }
}

mod sync {
    use rumormill_dht_protocol::sync::{Entry, Folder, Index, Path, State, conflict_original};

    fn items() {
        functions! { conflict_original(&[u8]) -> Option<Path>; }
        methods! { State { continue_in_copy(&mut State, u64, i64); is_older_than(&State, &Index) -> bool } }
    }

    fn generic_1<This: Folder>() {
        methods! {
            This as Folder {
                trash(&mut This, &[u8]) -> Result<(), String>; inherit(&mut This, &[u8], &[u8]);
                has_permissions(&This) -> bool;
            }
        }
    }

    fn generic_2<A1: FnMut(&Path, &Entry) -> bool>() {
        methods! { State { publication(&State, Option<&Index>, A1) -> Index } }
    }
}
