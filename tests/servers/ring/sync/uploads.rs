//! Uploads interrupted by garbage collection, quotas, and concurrent device registration.

use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Once};
use std::thread;

use super::{Setup, TIMEOUT, random};
use crate::ring::Node;
use crate::support::http::request;
use crate::support::{CommandOutput, eventually, run};

/// A fault that the proxy injects once its clients have sent a given number of bytes.
#[derive(Clone, Copy, PartialEq)]
enum Fault {
    /// Runs garbage collection just before the client next checks for missing blocks.
    Collects,
    /// Like `Collects`, but then tells the client that no blocks are missing. This imitates an older client, which
    /// publishes a file without checking its blocks.
    HidesCollection,
    Disconnects,
    /// Rewrites upload registrations to an unknown route, to imitate an older node.
    IsOutdated,
}

/// Starts a proxy that injects `fault`. It drops upload registrations, as if the node had forgotten the upload.
fn proxy(node: &Node, fault: Fault, after_bytes: usize) -> String {
    let (listener, node) = (TcpListener::bind("127.0.0.1:0").unwrap(), node.http().replace("http://", ""));
    let (address, shared) = (listener.local_addr().unwrap().to_string(), Arc::new((Once::new(), AtomicUsize::new(0))));
    let serve = move |mut client: TcpStream| -> io::Result<()> {
        let (mut server, mut chunk) = (TcpStream::connect(&node)?, vec![0; 1 << 16]);
        let (mut from, mut to) = (server.try_clone()?, client.try_clone()?);
        thread::spawn(move || io::copy(&mut from, &mut to));
        while let length @ 1.. = client.read(&mut chunk)? {
            let is_due = shared.1.fetch_add(length, Ordering::Relaxed) >= after_bytes;
            if is_due && fault == Fault::Disconnects {
                client.shutdown(Shutdown::Both)?;
                break;
            }
            let verifies = is_due && chunk.starts_with(b"POST /v1/blocks/missing ");
            if verifies {
                let collect = || request(&node, "", "POST", "/v1/gc", None).json()["blocks"].as_u64();
                shared.0.call_once(|| assert!(collect() > Some(0)));
            }
            if fault == Fault::IsOutdated && chunk.starts_with(b"POST /v1/uploads ") {
                chunk[..16].copy_from_slice(b"POST /v1/unknown");
            }
            if chunk.starts_with(b"POST /v1/uploads ") || verifies && fault == Fault::HidesCollection {
                client.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")?;
                io::copy(&mut client, &mut io::sink())?;
                break;
            }
            server.write_all(&chunk[..length])?;
        }
        server.shutdown(Shutdown::Both)
    };
    thread::spawn(move || {
        listener.incoming().flatten().for_each(|client| {
            drop(thread::spawn({
                let serve = serve.clone();
                move || serve(client)
            }))
        })
    });
    address
}

impl Setup {
    fn through(&self, proxy: &str, arguments: &str) -> CommandOutput {
        run(self.root.path(), format!("ring {arguments} --server {proxy}").split(' '))
    }

    /// Creates a setup whose folder `a` has both single-chunk and multi-chunk files.
    fn with_files() -> Self {
        let setup = Self::new();
        (1..=4).for_each(|number| setup.write(format!("a/sub/{number}"), random(number * number * 8000)));
        setup
    }
}

#[test]
fn put_and_sync_reupload_garbage_collected_blocks() {
    let setup = Setup::with_files();
    setup.through(&proxy(&setup.node, Fault::Collects, 100_000), "put a --key folder").expect(0);
    setup.ring(&["get", "folder", "--output", "copy"]).expect(0);
    setup.assert_equal("a", "copy");

    let setup = Setup::with_files();
    setup.through(&proxy(&setup.node, Fault::Collects, 0), "sync a --name=shared --once").expect(0);
    setup.sync("b");
    setup.assert_equal("a", "b");
}

#[test]
fn an_upload_to_an_outdated_node_reports_the_version_mismatch() {
    let setup = Setup::with_files();
    let output = setup.through(&proxy(&setup.node, Fault::IsOutdated, 0), "put a --key folder").expect(1);
    output.expect_stderr(&["lacks a route", "older version"]);
}

#[test]
fn an_index_missing_from_the_ring_is_republished() {
    let setup = Setup::with_files();
    let key = format!("sync/shared/{}", setup.sync("a")["device"].as_str().unwrap());
    setup.write("a/new", random(100_000));
    setup.through(&proxy(&setup.node, Fault::HidesCollection, 0), "sync a --name=shared --once").expect(0);
    setup.once("b", &[]).expect(1).expect_stderr(&["cannot read this device's index", &key]);
    setup.sync("a b");
    setup.assert_equal("a", "b");
}

#[test]
fn sync_repairs_missing_blocks_of_published_file() {
    for is_upgrade in [false, true] {
        let setup = Setup::new();
        // Garbage collection runs at the first upload checkpoint after 16 MiB, so the folder's index stays intact.
        setup.write("a/large", random(17 << 20));
        setup.through(&proxy(&setup.node, Fault::HidesCollection, 16 << 20), "sync a --name=shared --once").expect(0);
        if is_upgrade {
            fs::remove_file(setup.at("a/.rumormill-sync/verified")).unwrap();
        } else {
            setup
                .once("b", &[])
                .expect(1)
                .expect_stderr(&["\"large\" is not synchronized", "the ring lacks the block"]);
        }
        setup.sync("a b");
        setup.assert_equal("a", "b");
    }
}

#[test]
fn concurrently_started_devices_all_register() {
    let setup = Setup::new();
    let names = ["c", "d", "e", "f", "g", "h"];
    thread::scope(|scope| {
        for name in names {
            let setup = &setup;
            setup.write(format!("{name}/{name}"), name);
            scope.spawn(move || setup.sync(name));
        }
    });
    setup.sync("b");
    assert_eq!(setup.texts("b"), names);
}

#[test]
fn over_quota_file_does_not_block_other_uploads() {
    let setup = Setup::new();
    let contact = setup.node.line["contact"].as_str().unwrap();
    let other = Node::start(setup.root.path(), &["--dir", "other", "--join", contact, "--quota=1MB"]);
    let is_listed = || setup.ring(&["peers"]).out.contains(other.line["contact"].as_str().unwrap()).then_some(());
    eventually(TIMEOUT, is_listed).unwrap();
    setup.write("a/video", random(2_000_000));
    for (text, node) in [("one", &setup.node), ("two", &other)] {
        setup.write("a/notes", text);
        let output = setup.through(node.http(), "sync a --name=shared --once");
        output.expect(1).expect_stderr(&["\"video\" is not synchronized", "quota"]);
        setup.sync("b");
        assert_eq!(setup.texts("b"), [text]);
    }
}

#[test]
fn interrupted_upload_resumes_after_gc() {
    let setup = Setup::new();
    setup.write("a/large", random(24_000_000));
    setup.write("a/notes", "small");
    setup.through(&proxy(&setup.node, Fault::Disconnects, 21_000_000), "sync a --name=shared --once").expect(1);
    assert!(setup.sync("b")["remote_changes"] == 1 && setup.at("b/notes").exists());
    setup.ring(&["gc"]).expect(0);
    assert!(setup.sync("a")["bytes_sent"].as_u64() < Some(8_000_000));
}
