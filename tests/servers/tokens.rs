//! Tests of access tokens.

use std::fs;
use std::time::Duration;

use crate::resp::Client;
use crate::store::Store;
use crate::support::hosts::Hosts;
use crate::support::http::send;
use crate::support::lab::Lab;
use crate::support::{eventually, finish, folder, rumormill, run};

#[test]
fn restarted_store_requires_token_for_http_and_redis() {
    let folder = folder();
    let folder = folder.path();
    fs::write(folder.join("secret"), "-s3cret\r\n").unwrap();
    Store::up(folder, &["--dir", "shop", "--sample", "--token-file", "secret"]).stop();
    let store = Store::up(folder, &["--dir", "shop"]);

    for (method, path) in [("PUT", "/v1/keys/a"), ("GET", "/v1/backup"), ("PUT", "/v1/replicas/2/member")] {
        for headers in [&[][..], &["Authorization: Bearer other"], &["Authorization: Bearer "]] {
            assert_eq!(send(&store.http(0), method, path, headers, "{}").status, 401, "{path} {headers:?}");
        }
    }
    for header in ["Authorization: Bearer -s3cret", "Authorization: Basic bWU6LXMzY3JldA=="] {
        assert_eq!(send(&store.http(0), "PUT", "/v1/keys/a", &[header], r#"{"value": "1"}"#).status, 200);
    }

    let mut client = Client::to(&store.redis(0));
    for command in ["SET a 2", "MULTI", "SESSION GET", "INFO", "HELLO 3"] {
        assert!(client.ask(&command.split(' ').collect::<Vec<_>>()).starts_with("-NOAUTH"), "{command}");
    }
    assert!(client.ask(&["AUTH", "other"]).starts_with("-WRONGPASS"));
    assert!(client.ask(&["GET", "a"]).starts_with("-NOAUTH"));
    assert_eq!((client.ask(&["AUTH", "-s3cret"]), client.ask(&["GET", "a"])), ("+OK".into(), "1".into()));

    // When run by the store's owner, the CLI and the lab read the token from the store's folder.
    run(folder, ["store", "status", "--server", &store.url()]).expect(0);
    let status = Lab::start(folder, &[]).get(&format!("/api/stores/{}", store.http(0))).json();
    assert_eq!(status["answers"], true, "{status}");
    let movies = ["movies", "--server", &store.url(), "find", "#1"];
    run(folder, movies).expect(1).expect_stderr(&["no token", "--token-file"]);
    run(folder, [&movies[..], &["--token", "other"]].concat()).expect(1).expect_stderr(&["wrong token"]);
    run(folder, [&movies[..], &["--token", "-s3cret"]].concat()).expect(0);
    finish(rumormill(folder).args(movies).env("RUMORMILL_TOKEN", "-s3cret").spawn().unwrap()).expect(0);
}

#[test]
fn an_invalid_token_is_rejected_without_being_printed() {
    let folder = folder();
    fs::write(folder.path().join("empty"), "\n").unwrap();
    run(folder.path(), ["store", "up", "--token-file", "empty"]).expect(2).expect_stderr(&["empty: a token must be"]);
    run(folder.path(), ["tracker", "--token-file", "none"]).expect(2).expect_stderr(&["--token-file: none: "]);
    assert!(!run(folder.path(), ["ring", "node", "--token", "two words"]).expect(2).err.contains("words"));
    let drizzle = run(folder.path(), ["ring", "node", "--wire", "bitdrizzle", "--token", "t"]);
    drizzle.expect(2).expect_stderr(&["has no authentication"]);
}

#[test]
fn a_restricted_ring_refuses_clients_without_its_token() {
    let hosts = Hosts::new(2);
    fs::write(hosts.folder().join("allowed"), "").unwrap();
    for (dir, access, port) in [("listed", "--allow allowed", 7300), ("closed", "--closed", 7301)] {
        let node = format!("rumormill ring node --dir {dir} {access} --listen 10.77.0.1:{port} --local 0.0.0.0:{port}");
        hosts.serve(1, &node, "log");
        assert!(hosts.read("log").contains(&format!("{dir}/token")));
        let put = format!("rumormill ring put hosts --key k --server 10.77.0.1:{port}");
        hosts.run(2, &put).expect(1).expect_stderr(&["no token"]);
        hosts.run(2, &format!("{put} --token guess")).expect(1).expect_stderr(&["wrong token"]);
        hosts.run(2, &format!("{put} --token-file {dir}/token")).expect(0);
    }
    hosts.run(1, "rumormill ring size").expect(1).expect_stderr(&["no token"]);
    let invite = "rumormill ring invite --permission read --json --server 127.0.0.1:7301 --token-file closed/token";
    let invitation = hosts.run(1, invite).expect(0).json()["invitation"].as_str().unwrap().to_string();
    let guest = |command| hosts.run(2, &format!("RUMORMILL_TOKEN={invitation} rumormill ring {command}"));
    assert_eq!(guest("get k --server 10.77.0.1:7301").expect(0).out, hosts.read("hosts"));
    guest("delete k --server 10.77.0.1:7301").expect(1).expect_stderr(&["needs write permission"]);
    guest("node").expect(2).expect_stderr(&["the token is an invitation"]);
}

#[test]
fn tracker_requires_token_from_overlay_nodes() {
    let hosts = Hosts::new(2);
    hosts.serve(1, "rumormill tracker --listen 0.0.0.0:61223 --http 0.0.0.0:80 --dir kept --token s3cret", "log");
    let node =
        |port, more| format!("rumormill overlay node --listen 10.77.0.2:{port} --open --tracker h1:61223 {more}");
    hosts.serve(2, &node(7410, ""), "stranger");
    hosts.serve(2, &node(7400, "--token s3cret"), "log");
    let until = |file, words| eventually(Duration::from_secs(30), || hosts.read(file).contains(words).then_some(()));
    assert!(until("stranger", "the tracker requires its token").is_some(), "{}", hosts.read("stranger"));
    assert!(until("kept/tracker.jsonl", "10.77.0.2:7400").is_some());
    let journal = hosts.read("kept/tracker.jsonl");
    assert!(!journal.contains("s3cret") && !journal.contains(":7410"), "{journal}");

    let status = |header| {
        let request = format!("printf 'GET /v1/overlay HTTP/1.0\\r\\n{header}\\r\\n' >&3; head -n1 <&3");
        hosts.run(2, &format!("bash -c \"exec 3<>/dev/tcp/h1/80; {request}\"")).expect(0).out
    };
    assert!(status("").contains(" 401 ") && status("Authorization: Bearer s3cret\\r\\n").contains(" 200 "));
    hosts.run(2, "rumormill overlay nodes").expect(1).expect_stderr(&["no token"]);
    hosts.run(2, "rumormill overlay nodes --token s3cret").expect(0);
}
