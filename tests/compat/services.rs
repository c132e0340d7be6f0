//! Checks that servers still accept directories, tokens, invitations and keys written by earlier releases.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};

use rumormill::protocols::store::Token;
use rumormill_dht_service::ring::Invitation;
use rumormill_net::{Identity, Right};
use serde_json::{Value, json};

use crate::fixture;
use crate::server::{Server, TIMEOUT};
use crate::support::{folder, run, within};

/// The public key of the ring's bootstrap node.
const FOUNDER: &str = "88c6861dee5564a1654f7c860d5f2af36c4ecd024800aafd2cfdcb8c26f4eab9";

/// The ring key of a value signed by the bootstrap node.
const SIGNED: &str = "d6ed711e8fd6e5fba3f5d3b497432bea023a7c334541c3f07369676e65640001";

/// The hash of a file shared by the bootstrap node.
const SHARED: &str = "b2118aeaa52e8f61674e938890f576fc90e3a57321bbc287d00c82a31d377b3b";

fn replace_addresses(value: &mut Value) {
    match value {
        Value::Array(values) => values.iter_mut().for_each(replace_addresses),
        Value::Object(fields) => fields.values_mut().for_each(replace_addresses),
        Value::String(text) if text.parse::<SocketAddr>().is_ok() => {
            *text = rumormill_test_kit::reserve_address().to_string()
        }
        _ => {}
    }
}

fn unpack_store(name: &str) -> tempfile::TempDir {
    let directory = fixture::unpack(name);
    let file = directory.path().join("store/cluster.json");
    let mut cluster = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    replace_addresses(&mut cluster);
    fs::write(&file, cluster.to_string()).unwrap();
    directory
}

#[test]
fn v2_store_directory_and_backup_preserve_key_expiry() {
    let directory = unpack_store("store-2.tar.gz");
    fs::copy(fixture::path("store-2.backup"), directory.path().join("backup")).unwrap();
    run(directory.path(), ["store", "restore", "backup", "--dir", "restored", "--token", "t"]).expect(0);
    for dir in ["store", "restored"] {
        let store = Server::start(directory.path(), &format!("store up --dir {dir} --json"));
        let mut stream = TcpStream::connect(store.ready["front_ends"][0]["redis"].as_str().unwrap()).unwrap();
        if dir == "restored" {
            write!(stream, "AUTH t\r\n").unwrap();
            stream.read_exact(&mut [0; "+OK\r\n".len()]).unwrap();
        }
        // `PEXPIREAT ... GT` succeeds only if the key already has an earlier expiry time.
        let commands =
            "PEXPIREAT session 4102444800001 GT\r\nMGET count lock gone session\r\nTTL lock\r\nDBSIZE\r\nQUIT\r\n";
        stream.write_all(commands.as_bytes()).unwrap();
        let mut replies = String::new();
        stream.read_to_string(&mut replies).unwrap();
        assert_eq!(replies.replace("\r\n", " "), ":1 *4 $1 2 $2 me $-1 $3 abc :-1 :3 +OK ", "{dir}");
    }
}

#[test]
fn old_store_directory_and_session_token_still_work() {
    let directory = unpack_store("store.tar.gz");
    let store = Server::start(directory.path(), "store up --dir store --json");

    // The token covers every write, so this read blocks until a replica has executed them all.
    let mut stream = TcpStream::connect(&store.http).unwrap();
    let token = fixture::text("session-token.txt");
    write!(stream, "GET /v1/keys/late?timeout_ms=60000 HTTP/1.0\r\nRumormill-Session: {token}\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.starts_with("HTTP/1.0 200") && response.contains("in the journal"), "{response}");

    // These values were written before the storage engine's last flush, so they are read from its tables.
    assert_eq!(store.get("/v1/keys/colour")["value"], "blue 🦀");
    assert_eq!(store.get("/v1/keys/forced")["value"], "by consensus");
    assert_eq!(store.get("/v1/keys/user/fields")["fields"], json!([["name", "Ada"], ["visits", "3"]]));
    assert_eq!(store.get("/v1/keys/tags/members")["members"], json!(["a", "c"]));
    assert_eq!(store.get("/v1/movies/1")["title"], "Fixture");
    assert_eq!(store.get("/v1/movies/1/ratings/7")["stars"], 4.5);
    // The counter was written before the storage engine's last flush, and its later changes are only in the journal.
    assert_eq!(store.get("/v1/keys/counter")["value"], "42");
    assert_eq!(store.request("GET", "/v1/keys/filler", None).status, 404);

    let members = || {
        let replicas = store.get("/v1/replicas");
        replicas["replicas"].as_array().unwrap().iter().filter(|replica| replica["member"] == true).count()
    };
    assert!(within(TIMEOUT, || members() == 2), "the added spare is still a member");
    assert_eq!(store.request("POST", "/v1/keys/counter/add", Some(&json!({ "by": 1 }))).json()["number"], 43);
}

#[test]
fn old_session_token_still_decodes() {
    let token: Token = fixture::text("session-token.txt").parse().unwrap();
    let parts: Vec<_> = token.label.parts().map(|(slot, count)| (slot.replica.0, slot.incarnation, count)).collect();
    assert_eq!(
        parts,
        [(0, 0, 1), (2_777_156_942_583_688_073, 2_657_321_093, 12), (15_116_160_862_035_573_427, 0, 136)]
    );
    assert_eq!(token.time, 1_798_232_335_365_994_866);
}

#[test]
fn old_sync_folder_resumes_without_conflicts() {
    let directory = fixture::unpack("sync.tar.gz");
    let node = Server::start(directory.path(), "ring node --listen 127.0.0.1:0 --json --dir node");
    let sync = |folder: &str| {
        run(directory.path(), format!("ring sync {folder} --once --json --server {}", node.http).split(' '))
            .expect(0)
            .json()
    };
    fs::create_dir(directory.path().join("new")).unwrap();
    assert_eq!(sync("new --name notes")["remote_changes"], 3);
    let numbers: String = (0..30_000).map(|number| format!("{number}\n")).collect();
    assert!(fs::read_to_string(directory.path().join("new/sub/numbers")).unwrap() == numbers);

    // This edit would conflict if the stored file versions had been lost. The file `numbers` would count as modified if
    // the chunking algorithm had changed.
    fs::write(directory.path().join("notes/greeting"), "edited").unwrap();
    let report = sync("notes");
    assert_eq!((&report["local_changes"], &report["conflicts"]), (&1.into(), &json!([])));
    sync("new");
    assert_eq!(fs::read_to_string(directory.path().join("new/greeting")).unwrap(), "edited");
}

#[test]
fn v2_sync_folder_keeps_a_file_that_is_no_longer_ignored() {
    let directory = fixture::unpack("sync-2.tar.gz");
    let node = Server::start(directory.path(), "ring node --listen 127.0.0.1:0 --json --dir node");
    fs::write(directory.path().join("notes/.ringignore"), "").unwrap();
    let output = run(directory.path(), format!("ring sync notes --once --json --server {}", node.http).split(' '));
    let report = output.expect(0).json();
    assert_eq!((&report["local_changes"], &report["conflicts"]), (&1.into(), &json!([])));
    assert_eq!(fs::read_to_string(directory.path().join("notes/ignored")).unwrap(), "kept");
    assert!(!directory.path().join("notes/gone").exists());
}

#[test]
fn old_ring_folders_and_invitation_still_work() {
    let directory = fixture::unpack("ring.tar.gz");
    let start =
        |flags: &str| Server::start(directory.path(), &format!("ring node --listen 127.0.0.1:0 --json {flags}"));
    let ask = |node: &Server, command: &str| {
        run(directory.path(), format!("ring {command} --server {}", node.http).split(' '))
    };

    let founder = start("--dir first --bootstrap");
    let contact = founder.ready["contact"].as_str().unwrap();
    assert!(contact.starts_with(FOUNDER), "{contact}");
    assert_eq!(ask(&founder, "get greeting").expect(0).out, "hello");
    assert_eq!(ask(&founder, &format!("get {SIGNED}")).expect(0).out, "signed by the founder");
    ask(&founder, "get deleted").expect(1).expect_stderr(&["deleted was deleted"]);
    ask(&founder, "get tree --output tree").expect(0);
    assert_eq!(fs::read_to_string(directory.path().join("tree/sub/long.txt")).unwrap(), "0123456789".repeat(30_000));
    assert_eq!(ask(&founder, &format!("get {SHARED}")).expect(0).out, "shared from disk");

    // The second node rejoins the closed ring with its stored capability chain and contacts. Only the port is new.
    let contacts = directory.path().join("second/ring");
    let stored = fs::read_to_string(&contacts).unwrap();
    let (key, _) = stored.split_once('@').unwrap();
    fs::write(&contacts, format!("{key}@{}\n", contact.split_once('@').unwrap().1)).unwrap();
    let second = start("--dir second");
    assert_eq!(ask(&second, "get greeting").expect(0).out, "hello");

    let mut invitation: Invitation = fixture::text("invitation.txt").parse().unwrap();
    invitation.contacts = vec![contact.parse().unwrap()];
    let guest = start(&format!("--dir guest --join {invitation}"));
    assert_eq!(ask(&guest, "get greeting").expect(0).out, "hello");
}

#[test]
fn old_invitation_still_decodes_and_verifies() {
    let Invitation { right, contacts } = fixture::text("invitation.txt").parse().unwrap();
    assert_eq!(contacts.iter().map(ToString::to_string).collect::<Vec<_>>(), [format!("{FOUNDER}@127.0.0.1:39835")]);
    assert_eq!(right.chain().network().to_string(), FOUNDER);
    let granted = right.chain().check(&right.key(), 0, |_, _| false).unwrap();
    assert_eq!((granted.right, granted.until), (Right::Write, 4_953_992_302));
}

#[test]
fn old_key_file_yields_unchanged_identity() {
    let directory = folder();
    fs::copy(fixture::path("key"), directory.path().join("key")).unwrap();
    let identity = Identity::load_or_create(directory.path()).unwrap();
    assert_eq!((identity.key().to_string(), identity.id().0), (FOUNDER.into(), 13_841_129_717_203_287_510));
}

#[test]
fn a_tracker_journal_is_replayed_and_served() {
    let directory = folder();
    fs::copy(fixture::path("tracker.jsonl"), directory.path().join("tracker.jsonl")).unwrap();
    let replayed = run(directory.path(), ["tracker", "--replay", ".", "--json"]).expect(0).out;
    let last: Value = serde_json::from_str(replayed.lines().last().unwrap()).unwrap();
    assert_eq!((&last["line"]["line"], &last["nodes"]), (&json!("UPT@127.0.0.1:7002@127.0.0.1:7000@31|"), &json!(2)));

    // The epoch is so long that the tracker neither probes nor expires the nodes, however old the journal is.
    let tracker = Server::start(directory.path(), "tracker --listen 127.0.0.1:0 --dir . --epoch 50years --json");
    let links = json!([
        { "source": "127.0.0.1:7000", "target": "127.0.0.1:7002", "cost_ms": 20.5 },
        { "source": "127.0.0.1:7002", "target": "127.0.0.1:7000", "cost_ms": 31.0 },
    ]);
    assert_eq!(tracker.get("/v1/overlay")["links"], links);
}

#[test]
fn backups_from_a_release_can_be_restored() {
    let directory = folder();
    for system in ["store", "ring"] {
        fs::copy(fixture::path(&format!("{system}.backup")), directory.path().join("backup")).unwrap();
        run(directory.path(), [system, "restore", "backup", "--dir", system]).expect(0);
    }
    let mut store = Server::start(directory.path(), "store up --dir store --json");
    // The backup does not say whether its store had a token, so the restored one needs a token.
    assert_eq!(store.request("GET", "/v1/keys/greeting", None).status, 401);
    store.token = fs::read_to_string(directory.path().join("store/token")).unwrap().trim().into();
    assert_eq!(store.request("GET", "/v1/keys/greeting", None).json()["value"], "hello");
    let node = Server::start(directory.path(), "ring node --dir ring --listen 127.0.0.1:0 --json");
    assert_eq!(run(directory.path(), ["ring", "get", "greeting", "--server", &node.http]).expect(0).out, "hello");
}

#[test]
fn a_ring_backup_restores_the_access_of_its_node() {
    let directory = folder();
    fs::copy(fixture::path("ring-closed.backup"), directory.path().join("backup")).unwrap();
    run(directory.path(), ["ring", "restore", "backup", "--dir", "ring"]).expect(0);
    let node = Server::start(directory.path(), "ring node --dir ring --listen 127.0.0.1:0 --json");
    let ask = |command: &str| run(directory.path(), format!("ring {command} --server {}", node.http).split(' '));
    ask("get greeting").expect(1).expect_stderr(&["no token", "closed ring"]);
    assert_eq!(ask("get greeting --token-file ring/token").expect(0).out, "hello");
}

#[test]
fn v2_tracker_journal_replays_across_restart() {
    let directory = folder();
    fs::copy(fixture::path("tracker-2.jsonl"), directory.path().join("tracker.jsonl")).unwrap();
    let replayed = run(directory.path(), ["tracker", "--replay", "."]).expect(0).out;
    assert!(replayed.contains("REG@127.0.0.1:7000") && replayed.contains("2 nodes at the end"), "{replayed}");
}

#[test]
fn old_community_folder_preserves_identity_and_messages() {
    let directory = fixture::unpack("community.tar.gz");
    let node = Server::start(directory.path(), "community node --dir board --listen 127.0.0.1:0 --json");
    let status = node.get("/v1/community");
    assert_eq!(
        [&status["member"], &status["community"]],
        ["d6f1913b2720c99b7360c46b86dd1af917019f715a75496b46ee4f2aef5cec84"; 2]
    );
    let entries = node.get("/v1/messages");
    let types: Vec<_> = entries.as_array().unwrap().iter().map(|entry| &entry["type"]).collect();
    assert_eq!(types, ["post", "undo", "status", "authorize", "settings"]);
    assert_eq!([&entries[0]["text"], &entries[2]["text"]], ["first", "away"]);
}
