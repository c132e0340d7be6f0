//! What 6e0076a added to the public API of `rumormill_flood_protocol`.

/// `rumormill_flood_protocol`.
mod root {
    use rumormill_flood_protocol::{
        Config, DigestBucket, Flood, Held, Indication, Item, ItemId, Message, Request, Shelf, Summary, TARGET, Timer,
    };
}
