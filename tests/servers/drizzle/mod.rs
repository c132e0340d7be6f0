//! Tests `ring node --wire bitdrizzle` on its own, and in a mixed ring with real or modelled BitDrizzle nodes.

mod nodes;

use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use rumormill_dht_service::drizzle::{DrizzleError, LocalPort};

use crate::support::{eventually, folder, root, run, within};
use nodes::{Ours, Theirs, send_command};

/// The time allowed for the ring to repair itself after a node crashes.
const HEALED_WITHIN: Duration = Duration::from_secs(30);

/// A reserved block of 24 peer ports and their client ports, which are 10,000 higher. Blocks start at multiples of
/// 1,000 and lie below the ephemeral range. There are ten; an eleventh would overlap the first one's client ports.
struct Ports {
    first: u16,
    _claim: TcpListener,
}

impl Ports {
    fn claim() -> Self {
        let is_silent = |port| TcpStream::connect(("127.0.0.1", port)).is_err();
        let is_free = |first| (first..first + 24).all(|port| is_silent(port) && is_silent(port + 10_000));
        let claim = |first| Some(Self { first, _claim: TcpListener::bind(("127.0.0.1", first + 999)).ok()? });
        let begin = std::process::id() as u16 % 10;
        let mut thousands = (0..10).map(|nth| 11_000 + (begin + nth) % 10 * 1_000).cycle();
        // BitDrizzle hangs if anything other than a node listens on these ports.
        let claimed =
            eventually(Duration::from_secs(60), || claim(thousands.next()?).filter(|ports| is_free(ports.first)));
        claimed.expect("a free block of ports")
    }

    /// Returns the highest free port. BitDrizzle allocates from the lowest port upward, skipping any that have
    /// connections in `TIME_WAIT`.
    fn free(&self) -> u16 {
        (self.first..self.first + 24).rev().find(|&port| Self::is_free(port)).unwrap()
    }

    fn is_free(port: u16) -> bool {
        [port, port + 10_000].iter().all(|&port| TcpListener::bind(("127.0.0.1", port)).is_ok())
    }
}

#[test]
fn departing_node_hands_off_values() {
    let (folder, ports) = (folder(), Ports::claim());
    let one = Ours::start(folder.path(), ports.free(), None);
    let other = Ours::start(folder.path(), ports.free(), Some(one.port()));
    assert_eq!((one.line["nodes"].as_u64(), other.line["nodes"].as_u64()), (Some(1), Some(2)));
    assert_eq!(send_command(one.local(), "WRITE_DATA|KEY|a|b"), "OK");
    assert_eq!(one.stop().code(), Some(130));
    assert_eq!(send_command(other.local(), "READ_DATA|KEY"), "a|b");
    assert_eq!(send_command(other.local(), "NETWORK_SIZE|"), "Total nodes in network: 1");
}

#[test]
fn invalid_addresses_are_rejected() {
    let folder = folder();
    let node = |arguments: &[&str]| run(folder.path(), [&["ring", "node", "--wire", "bitdrizzle"], arguments].concat());
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    node(&["--listen", &address]).expect(2).expect_stderr(&["cannot listen on", &address]);
    node(&["--listen", "0.0.0.0:0", "--open"]).expect(2).expect_stderr(&["not an address that other nodes can dial"]);
    node(&["--join", "nowhere"]).expect(2).expect_stderr(&["127.0.0.1:20000"]);
    node(&["--listen", "127.0.0.1:0", "--join", "127.0.0.1:1"])
        .expect(1)
        .expect_stderr(&["no BitDrizzle node answers"]);
}

#[test]
fn ring_interoperates_with_bitdrizzle_nodes() {
    let Some(source) = std::env::var_os("RUMORMILL_BITDRIZZLE") else {
        return rumormill_test_kit::skip("RUMORMILL_BITDRIZZLE does not name a folder with BitDrizzle's source");
    };
    mixed_ring(Path::new(&source));
}

#[test]
fn ring_interoperates_with_bitdrizzle_model() {
    mixed_ring(&root().join("tests/servers/drizzle/model"));
}

/// Three BitDrizzle nodes from `source` and three Rumormill nodes form a ring, share values, leave and crash.
fn mixed_ring(source: &Path) {
    assert!(source.join("bit_drizzle_cmd_line.py").is_file(), "BitDrizzle is not in {}", source.display());
    let (folder, ports) = (folder(), Ports::claim());
    // Start nodes one at a time: each joins the first node that it finds, even if that node has not joined a ring yet.
    let mut theirs = vec![Theirs::start(source, ports.first)];
    for _ in 0..2 {
        let mut node = Theirs::start(source, ports.first);
        assert!(node.send_line("FN").starts_with("Found network at: 127.0.0.1,"));
        assert!(node.send_line("JN").starts_with("Joined at: 127.0.0.1,"));
        theirs.push(node);
    }
    let ours = (0..3).map(|_| Ours::start(folder.path(), ports.free(), Some(theirs[0].port())));
    let mut ours: Vec<Ours> = ours.collect();
    all_count(&mut theirs, &ours, 6);

    // Every node writes and reads through its local port, as BitDrizzle's command line does.
    let locals: Vec<u16> = theirs.iter().map(Theirs::local).chain(ours.iter().map(Ours::local)).collect();
    let values: Vec<String> = (0..30).map(|nth| format!("value {nth}: as it is")).collect();
    let mut keys = Vec::new();
    for (value, &local) in values.iter().zip(locals.iter().cycle()) {
        let key = nodes::md5(value);
        assert_eq!(send_command(local, &format!("WRITE_DATA|{key}|{value}")), "OK");
        keys.push(key);
    }
    let all: Vec<(&String, &String)> = keys.iter().zip(&values).collect();
    all_read(&mut theirs, &ours, &all);
    in_pieces(theirs[1].local());

    // One node of each implementation leaves. A BitDrizzle node does not hand off its values, so they are lost.
    let left: Vec<_> = all.into_iter().filter(|(key, _)| owner(&ours[0], key) != theirs[2].port()).collect();
    assert_eq!(theirs[2].send_line("LN"), "Left network");
    drop(theirs.remove(2));
    assert_eq!(ours.remove(2).stop().code(), Some(130));
    all_count(&mut theirs, &ours, 4);
    all_read(&mut theirs, &ours, &left);

    // One node of each implementation crashes. The Rumormill node's values survive on their replicas.
    let left: Vec<_> = left.into_iter().filter(|(key, _)| owner(&ours[0], key) != theirs[1].port()).collect();
    drop(theirs.remove(1));
    await_ring_size(&ours[0], 3);
    assert!(within(HEALED_WITHIN, || is_replicated(&ours[1], &left)), "the next node does not get its copies");
    drop(ours.remove(1));
    await_ring_size(&ours[0], 2);
    // BitDrizzle keeps contacting the node that it joined through. `FN` (find network) makes it pick a live one.
    assert!(theirs[0].send_line("FN").starts_with("Found network at: 127.0.0.1,"));
    all_read(&mut theirs, &ours, &left);
}

/// Checks that long text round-trips through BitDrizzle in chunks, and that text containing `|` is refused.
fn in_pieces(local: u16) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let (node, text) = (LocalPort(([127, 0, 0, 1], local).into()), "日本語: as it is\n".repeat(250));
        let keys = node.write(&text).await.unwrap();
        assert_eq!((keys.len(), node.read(&keys).await.unwrap()), (3, text));
        assert!(matches!(node.write("a|b").await, Err(DrizzleError::Bar(_))));
    });
}

fn owner(asked: &Ours, key: &str) -> u16 {
    let node = send_command(asked.local(), &format!("LOOKUP|{key}"));
    node.split(',').nth(1).unwrap().parse().unwrap()
}

/// Whether this node's successor has replicas of all the values that this node owns.
fn is_replicated(node: &Ours, values: &[(&String, &String)]) -> bool {
    let status = send_command(node.local(), "GET_NET_STAT|CSV");
    let next = status.rsplit(',').next().unwrap().parse().unwrap();
    let mut own = values.iter().filter(|(key, _)| owner(node, key) == node.port());
    own.all(|(key, value)| send_command(next, &format!("READ_DATA|{key}|127.0.0.1|1")) == **value)
}

#[track_caller]
fn await_ring_size(node: &Ours, count: usize) {
    let expected = format!("Total nodes in network: {count}");
    let counted = within(HEALED_WITHIN, || send_command(node.local(), "NETWORK_SIZE|") == expected);
    assert!(counted, "not {expected}: {}", send_command(node.local(), "NETWORK_SIZE|"));
}

#[track_caller]
fn all_count(theirs: &mut [Theirs], ours: &[Ours], count: usize) {
    for node in ours {
        await_ring_size(node, count);
    }
    for node in theirs {
        assert_eq!(node.send_line("SZ"), format!("Total nodes in network: {count}"));
    }
}

#[track_caller]
fn all_read(theirs: &mut [Theirs], ours: &[Ours], values: &[(&String, &String)]) {
    for (nth, (key, value)) in values.iter().enumerate() {
        let node = &mut theirs[nth % theirs.len()];
        let (_, read) = node
            .send_line(&format!("RN {key}"))
            .split_once("got:\n")
            .map(|(a, b)| (a.to_string(), b.to_string()))
            .unwrap();
        assert_eq!(read, **value);
        for node in ours {
            assert_eq!(send_command(node.local(), &format!("READ_DATA|{key}")), **value);
        }
    }
}
