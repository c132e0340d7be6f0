//! Tests of cache eviction, quotas and block garbage collection.

use super::*;

impl Table {
    fn put_block(&mut self, block: &str, ttl: Option<Duration>) -> Id {
        let options = Options { ttl, ..Options::default() };
        let heard = self.ask(1, Request::PutBlock { call: 0, block: block.into(), options });
        assert!(matches!(heard[..], [Indication::Done { result: Ok(_), .. }]), "{heard:?}");
        Id::of(block.as_bytes())
    }

    fn blocks(&self, node: usize) -> Vec<Id> {
        self.nodes[node].state.key_store().blocks().collect()
    }

    /// Runs a round of anti-entropy on every node.
    fn repair(&mut self) {
        for node in 0..self.nodes.len() {
            let effects = self.nodes[node].activate(Dht::moved);
            self.deliver(node as u64 + 1, effects);
        }
    }
}

#[test]
fn evicted_values_can_be_read_and_overwritten() {
    let mut table = Table::new(1).synchronized();
    table.nodes[0].config.cache_bytes = Some(1_000);
    for value in ["old", "new"] {
        (0..100).for_each(|key| drop(table.put(1, &key.to_string(), value, None).unwrap()));
    }
    let store = table.nodes[0].state.key_store();
    assert_eq!((store.len(), store.bytes()), (100, 300));
    assert!(store.iter().count() < 10, "{} records are in memory", store.iter().count());
    for key in 0..100 {
        assert!(matches!(table.get(1, &key.to_string()), Content::Values { values, .. } if values == ["new".into()]));
    }
}

#[test]
fn rewriting_a_block_without_a_ttl_durably_clears_its_expiry() {
    let mut table = Table::new(1).synchronized();
    table.put_block("block", Some(Duration::from_secs(1)));
    let hash = table.put_block("block", None);
    table.nodes[0].activate(|node, cx| node.key_store = KeyStore::load(cx));
    assert_eq!(table.nodes[0].state.key_store().get(hash).unwrap().expires(), None);
}

#[test]
fn over_quota_writes_do_not_accumulate_on_other_replicas() {
    let mut table = Table::with(3, &[("write", 3)]).synchronized();
    table.nodes[2].config.quota = Some(10);
    table.put(1, "kept", "0123456789", None).unwrap();
    (0..20).for_each(|key| assert_eq!(table.put(1, &key.to_string(), "more", None), Err(Failure::Quota)));
    assert!(table.nodes[0].state.key_store().len() <= 2, "only the first refused write may reach the others");
    table.put(1, "kept", "less", None).unwrap();
    table.put(1, "other", "more", None).unwrap();
}

#[test]
fn anti_entropy_does_not_restore_swept_blocks_during_gc() {
    let mut table = Table::new(3).synchronized();
    let [old, new] = ["old", "new"].map(|block| table.put_block(block, None));
    table.nodes.iter_mut().for_each(|node| node.state.begin_collection(node.now, 7));
    table.put_block("new", None);
    table.nodes[0].activate(|node, cx| {
        assert_eq!(node.sweep_blocks(cx, 8, &[old, new]), None);
        assert_eq!(node.sweep_blocks(cx, 7, &[old, new]), Some((1, 3)));
    });
    table.repair();
    assert_eq!(table.blocks(0), [new]);
    table.nodes[0].state.end_collection(7);
    table.repair();
    assert_eq!(table.blocks(0).len(), 2);
}

#[test]
fn the_gc_root_set_is_complete_only_after_every_node_has_reported() {
    let mut table = Table::new(3).synchronized();
    let (key, root) = (Id::of(b"key"), Id::of(b"root"));
    table.ask(1, Request::Put { call: 0, key, value: Value::Content { root, length: 9 }, options: Options::default() });
    table.repair();
    let mut all = Roots::default();
    for node in &mut table.nodes {
        assert!(!all.is_complete());
        node.state.begin_collection(node.now, 7);
        node.activate(|node, cx| all.extend(node.roots(cx, 7).unwrap()));
    }
    assert!(all.is_complete());
    assert_eq!(all.keys, [(key, root); 3]);
}
