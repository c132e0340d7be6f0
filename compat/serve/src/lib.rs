//! Deprecated: the built-in systems' servers under their old paths. They are now in `rumormill-store-service`,
//! `rumormill-dht-service` and `rumormill-overlay-service`.

pub use rumormill_dht_service::{drizzle, ring};
pub use rumormill_overlay_service::{overlay, tracker};
pub use rumormill_store_service::*;
