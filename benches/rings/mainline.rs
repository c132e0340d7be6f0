//! `mainline`: the BitTorrent DHT (BEP 5 and 44), in Rust.

use mainline::{Dht, Testnet};

use super::{Figures, NODES};

pub fn measure(values: &[Vec<u8>]) -> Option<Figures> {
    let net = Testnet::new(NODES).unwrap();
    let node = Dht::builder().bootstrap(&net.bootstrap).build().unwrap().as_async();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(node.bootstrapped());
    let (put, get, hits) = super::measure(
        values,
        |value| runtime.block_on(node.put_immutable(value)).unwrap(),
        |key| runtime.block_on(node.get_immutable(*key)).map(|value| value.to_vec()),
    );
    Some(Figures { name: "mainline", guarantee: "in the memory of one node or more", put, get, hits, cpu: None })
}
