//! Additions to the public API of `rumormill_flood_protocol` in release 6e0076a.

mod root {
    use rumormill_flood_protocol::{
        Config, DigestBucket, Flood, Held, Indication, Item, ItemId, Message, Request, Shelf, Summary, TARGET, Timer,
    };
}
