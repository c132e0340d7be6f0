//! Additions to the public API of `rumormill_protocols` in release 6e0076a.

mod root {
    use rumormill_protocols::{StorageNode, storage_node};
}
