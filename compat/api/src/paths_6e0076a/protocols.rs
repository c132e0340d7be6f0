//! What 6e0076a added to the public API of `rumormill_protocols`.

/// `rumormill_protocols`.
mod root {
    use rumormill_protocols::{StorageNode, storage_node};
}
