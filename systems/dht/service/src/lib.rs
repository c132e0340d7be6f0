//! The DHT as real nodes ([`ring`]), and nodes that speak BitDrizzle's wire protocol ([`drizzle`]). Linking this crate
//! registers the DHT's protocols, experiments, commands and paper reproductions with the workbench.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod commands;
pub mod drizzle;
pub mod ring;

use rumormill_dht_experiments as _;
