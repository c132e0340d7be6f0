//! The Redis protocol, as used by Redis's own tools and by other clients.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::resp::Client;
use crate::store::Store;
use crate::support::http::send;
use crate::support::{finish, folder, root};

/// Runs a command with `redis-cli`, and returns its non-interactive output.
#[track_caller]
fn cli(port: &str, words: &[&str]) -> String {
    let mut command = Command::new("redis-cli");
    command.args(["-h", "127.0.0.1", "-p", port]).args(words);
    let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let output = finish(child.expect(rumormill_test_kit::HOW_TO_INSTALL));
    assert_eq!(output.err, "");
    output.out.trim_end().to_string()
}

#[test]
fn the_redis_cli_session_in_the_guide_works() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--front-ends", "2"]);
    let port = store.port(0);
    let ask = |line: &str| cli(&port, &line.split(' ').collect::<Vec<_>>());
    // 1: strings.
    assert_eq!(ask("PING"), "PONG");
    assert_eq!(ask("SET fruit apple"), "OK");
    assert_eq!(ask("GET fruit"), "apple");
    // 2: counters.
    assert_eq!((ask("INCR visits"), ask("INCRBY visits 9"), ask("DECR visits")), ("1".into(), "10".into(), "9".into()));
    // 3: hashes.
    assert_eq!(ask("HSET film title Alien year 1979"), "2");
    assert_eq!(ask("HGETALL film"), "title\nAlien\nyear\n1979");
    assert_eq!((ask("HINCRBY film year 7"), ask("HLEN film")), ("1986".into(), "2".into()));
    // 4: sets.
    assert_eq!(ask("SADD crew Ripley Ash Ripley"), "2");
    assert_eq!(ask("SMEMBERS crew"), "Ash\nRipley");
    assert_eq!((ask("SISMEMBER crew Ash"), ask("SCARD crew")), ("1".into(), "2".into()));
    // 5: generic key commands.
    assert_eq!(ask("MSET a 1 b 2"), "OK");
    assert_eq!(ask("MGET a b none"), "1\n2");
    assert_eq!(ask("TYPE film"), "hash");
    assert_eq!((ask("EXISTS a b none"), ask("DEL a b none"), ask("EXISTS a b")), ("2".into(), "2".into(), "0".into()));
    let mut keys: Vec<String> = ask("SCAN 0 COUNT 100").lines().skip(1).map(String::from).collect();
    keys.sort();
    assert_eq!(keys, ["crew", "film", "fruit", "visits"]);
    assert_eq!(ask("DBSIZE"), "4");
    assert_eq!(ask("CONFIG GET appendonly"), "appendonly\nyes");
    for other in ["CONFIG GET", "CONFIG GET maxmemory", "CONFIG SET save save"] {
        assert!(ask(other).starts_with("ERR CONFIG GET supports only"), "{other}");
    }
    // 6: errors.
    assert!(ask("LPUSH list 1").starts_with("ERR unknown command 'LPUSH'"), "{}", ask("LPUSH list 1"));
    assert!(ask("GET film").starts_with("WRONGTYPE"), "{}", ask("GET film"));
    assert!(ask("INCR fruit").contains("not an integer"), "{}", ask("INCR fruit"));
    assert!(ask("GET").contains("wrong number of arguments"), "{}", ask("GET"));
}

/// Runs a script in `clients` against a store with a password, and returns the lines that it prints.
fn libraries(script: &str, interpreter: impl Fn(&Path) -> PathBuf) -> String {
    let installed = rumormill_test_kit::installed("clients");
    let folder = folder();
    let store = Store::up(folder.path(), &["--token", "pw"]);
    let mut command = Command::new(interpreter(&installed));
    command.arg(root().join("tests/servers/clients").join(script)).arg(format!("redis://:pw@{}", store.redis(0)));
    command.env("NODE_PATH", installed.join("node_modules")).stdout(Stdio::piped()).stderr(Stdio::piped());
    finish(command.spawn().unwrap()).expect(0).out
}

#[test]
fn python_cache_and_session_libraries_work_with_their_defaults() {
    let passed = libraries("libraries.py", |installed| installed.join("bin/python"));
    assert_eq!(passed, "pipelines\nflask_caching\nflask_session\ndjango_cache\n");
}

#[test]
fn nodejs_redis_libraries_work_with_default_settings() {
    let passed = libraries("libraries.mjs", |_| "node".into());
    assert_eq!(passed, "node-redis\nioredis\nconnect-redis\n");
}

/// Tests the commands that cache and session libraries use, even when the libraries are not installed.
#[test]
fn commands_used_by_cache_libraries_are_supported() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--token", "pw"]);
    let mut client = Client::to(&store.redis(0));
    for (command, reply) in [
        ("AUTH pw", "+OK"),
        ("CLIENT SETINFO LIB-NAME library", "+OK"),
        ("MULTI", "+OK"),
        ("INCRBY n 2", "+QUEUED"),
        ("LPUSH list x", "-ERR unknown command"),
        ("EXEC", "-EXECABORT"),
        ("SETNX n 1", ":1"),
        ("SET n 2 NX", "(nil)"),
        ("INCRBY n 2", ":3"),
        ("SETEX session 1000 data", "+OK"),
        ("EXPIRE session 2000", ":1"),
        ("PERSIST session", ":1"),
        ("TTL session", ":-1"),
        ("UNLINK session", ":1"),
        ("FLUSHDB", "+OK"),
        ("DBSIZE", ":0"),
    ] {
        let answered = client.ask(&command.split(' ').collect::<Vec<_>>());
        assert!(answered.starts_with(reply), "{command}: {answered}");
    }
}

#[test]
fn exactly_one_competing_client_acquires_a_lock() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--front-ends", "3", "--gossip-every", "5s", "--ack", "fsync"]);
    let mut clients = [0, 1, 2].map(|place| Client::to(&store.redis(place)));
    for round in 0..20 {
        clients.iter_mut().for_each(|client| client.send(&["SET", "lock", "mine", "NX", "EX", "1000"]).unwrap());
        let mut replies = clients.each_mut().map(|client| client.read().unwrap());
        replies.sort();
        assert_eq!(replies, ["(nil)", "(nil)", "+OK"], "round {round}");
        assert_eq!(clients[round % 3].ask(&["DEL", "lock"]), ":1");
    }
}

#[test]
fn an_oversized_or_abandoned_transaction_writes_nothing() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let (mut client, half) = (Client::to(&store.redis(0)), "x".repeat(600_000));
    assert_eq!((client.ask(&["MULTI"]), client.ask(&["SET", "a", &half])), ("+OK".into(), "+QUEUED".into()));
    assert!(client.ask(&["SET", "b", &half]).starts_with("-ERR a transaction has at most 1 MiB"));
    assert!(client.ask(&["EXEC"]).starts_with("-EXECABORT"));
    assert_eq!((client.ask(&["MULTI"]), client.ask(&["INCR", "c"])), ("+OK".into(), "+QUEUED".into()));
    drop(client);
    assert_eq!(Client::to(&store.redis(0)).ask(&["DBSIZE"]), ":0");
}

#[test]
fn a_session_continues_at_another_front_end() {
    let folder = folder();
    // Gossip is so infrequent that only the session token can make a write visible at another replica in time.
    let store = Store::up(folder.path(), &["--front-ends", "3", "--gossip-every", "5s", "--ack", "fsync"]);
    let [mut here, mut there] = [0, 1].map(|place| Client::to(&store.redis(place)));
    for nth in 0..20 {
        let value = nth.to_string();
        assert_eq!(here.ask(&["SET", "news", &value]), "+OK");
        let token = here.ask(&["SESSION", "GET"]);
        assert_eq!(there.ask(&["SESSION", "SET", &token]), "+OK");
        assert_eq!(there.ask(&["GET", "news"]), value);
    }
    assert!(there.ask(&["SESSION", "SET", "nonsense"]).starts_with("-ERR session token"));
    assert!(there.ask(&["SESSION", "LOSE"]).starts_with("-ERR"));
    assert_eq!(there.ask(&["GET", "news"]), "19", "an invalid token leaves the session unchanged");
}

#[test]
fn resp3_is_supported() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let mut client = Client::to(&store.redis(0));
    client.ask(&["HSET", "film", "title", "Alien"]);
    assert_eq!(cli(&store.port(0), &["-3", "--json", "HGETALL", "film"]), r#"{"title":"Alien"}"#);
    assert_eq!(cli(&store.port(0), &["-3", "GET", "none"]), "");
    client.send(&["HELLO", "3"]).unwrap();
    assert_eq!(client.read().unwrap(), "%7");
    for _ in 0..14 {
        client.read().unwrap();
    }
    assert_eq!(client.ask(&["GET", "none"]), "_");
    assert!(client.ask(&["HELLO", "4"]).starts_with("-NOPROTO"));
}

#[test]
fn pipelined_replies_arrive_in_command_order() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let mut client = Client::to(&store.redis(0));
    const ROUNDS: usize = 200;
    for nth in 0..ROUNDS {
        let value = nth.to_string();
        client.send(&["SET", "own", &value]).unwrap();
        client.send(&["GET", "own"]).unwrap();
        client.send(&["INCR", "count"]).unwrap();
        client.send(&["ECHO", &value]).unwrap();
        client.send(&["NOSUCH"]).unwrap();
    }
    for nth in 0..ROUNDS {
        assert_eq!(client.read().unwrap(), "+OK");
        assert_eq!(client.read().unwrap(), nth.to_string(), "it reads its own write");
        assert_eq!(client.read().unwrap(), format!(":{}", nth + 1));
        assert_eq!(client.read().unwrap(), nth.to_string());
        assert!(client.read().unwrap().starts_with("-ERR unknown command"));
    }
}

/// Returns the front end's resident memory in bytes.
fn memory(store: &Store) -> u64 {
    let pid = store.line["front_ends"][0]["pid"].as_u64().unwrap();
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() << 10
}

#[test]
fn a_client_that_does_not_read_gets_backpressure() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--separate-front-ends"]);
    let mut client = Client::to(&store.redis(0));
    const VALUES: usize = 7;
    const GETS: usize = 3_000;
    let value = |nth: usize| (nth % VALUES).to_string().repeat(200_000);
    for nth in 0..VALUES {
        assert_eq!(client.ask(&["SET", &format!("long{nth}"), &value(nth)]), "+OK");
    }
    let before = memory(&store);
    for nth in 0..GETS {
        client.send(&["GET", &format!("long{}", nth % VALUES)]).unwrap();
    }
    std::thread::sleep(Duration::from_secs(3));
    let grown = memory(&store).saturating_sub(before);
    assert!(grown < 150 << 20, "{} MB for a client that reads none of its 600 MB", grown >> 20);
    for nth in 0..GETS {
        let reply = client.read().unwrap();
        assert!(reply == value(nth), "reply {nth}: {reply:.80}");
    }
}

#[test]
fn pipeline_longer_than_the_pending_command_limit_completes() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let mut client = Client::to(&store.redis(0));
    const ADDS: usize = 20_000;
    for _ in 0..ADDS {
        client.send(&["INCR", "sum"]).unwrap();
    }
    for nth in 1..=ADDS {
        assert_eq!(client.read().unwrap(), format!(":{nth}"));
    }
}

#[test]
fn a_half_closed_connection_gets_all_replies() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    const ADDS: usize = 40_000;
    let mut stream = TcpStream::connect(store.redis(0)).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    stream.write_all("INCR sum\r\n".repeat(ADDS).as_bytes()).unwrap();
    stream.shutdown(std::net::Shutdown::Write).unwrap();
    let mut output = String::new();
    stream.read_to_string(&mut output).unwrap();
    assert_eq!((output.lines().count(), output.lines().last()), (ADDS, Some(":40000")));
}

#[test]
fn http_requests_to_the_redis_port_execute_no_commands() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    for (request, key) in [
        ("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 14\r\n\r\nSET posted 1\r\n", "posted"),
        ("PUT / HTTP/1.1\r\nhost: x\r\nContent-Length: 11\r\n\r\nSET put 1\r\n", "put"),
    ] {
        let mut stream = TcpStream::connect(store.redis(0)).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut output = Vec::new();
        let _ = stream.read_to_end(&mut output); // a reset also ends the connection
        assert!(!output.contains(&b'+'), "{}", output.escape_ascii());
        assert_eq!(Client::to(&store.redis(0)).ask(&["EXISTS", key]), ":0");
    }
}

#[test]
fn protocol_error_closes_only_offending_connection() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let mut other = Client::to(&store.redis(0));
    for bytes in [&b"*1\r\n:5\r\n"[..], b"*99999999999\r\n", b"*1\r\n$99999999999\r\n"] {
        let mut stream = TcpStream::connect(store.redis(0)).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        stream.write_all(bytes).unwrap();
        let mut output = String::new();
        stream.read_to_string(&mut output).unwrap();
        assert!(output.starts_with("-ERR Protocol error: "), "{output:?}");
    }
    assert_eq!(other.ask(&["PING"]), "+PONG");
}

#[test]
fn an_oversized_command_gets_an_error_reply() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let mut client = Client::to(&store.redis(0));
    let too_much = "x".repeat(20 << 20);
    assert_eq!(
        client.ask(&["SET", "long", &too_much]),
        "-ERR Protocol error: invalid bulk length: a command has at most 1 MiB"
    );
    assert_eq!(Client::to(&store.redis(0)).ask(&["EXISTS", "long"]), ":0");
}

#[test]
fn an_oversized_response_is_replaced_by_an_error() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let mut client = Client::to(&store.redis(0));
    const MEMBERS: usize = 300;
    for nth in 0..MEMBERS {
        let member = format!("{nth:06}").repeat(1_500);
        assert_eq!(client.ask(&["SADD", "crowd", &member]), ":1");
    }
    client.send(&["SMEMBERS", "crowd"]).unwrap();
    client.send(&["SCARD", "crowd"]).unwrap();
    assert_eq!(client.read().unwrap(), "-ERR refused: the response exceeds 2 MiB; request less at once");
    assert_eq!(client.read().unwrap(), format!(":{MEMBERS}"), "the next command still works");
    let (mut cursor, mut scanned) = ("0".to_string(), 0);
    while scanned == 0 || cursor != "0" {
        let page = client.ask(&["SSCAN", "crowd", &cursor, "COUNT", "1000"]);
        (cursor, scanned) = (page.split(',').next().unwrap().into(), scanned + page.matches(',').count());
    }
    assert_eq!(scanned, MEMBERS);
    let answer = send(&store.http(0), "GET", "/v1/keys/crowd/members", &[], "").expect(422);
    assert!(answer.body.contains("request less at once"), "{answer:?}");
}

#[test]
fn redis_benchmark_runs_without_errors() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let mut command = Command::new("redis-benchmark");
    command.args(["-p", &store.port(0), "-t", "set,get,incr,hset", "-n", "2000", "--csv"]);
    let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let output = finish(child.expect(rumormill_test_kit::HOW_TO_INSTALL)).expect(0);
    assert!(output.err.is_empty() && !output.out.contains("rror"), "{output:#?}");
    for test in ["\"SET\"", "\"GET\"", "\"INCR\"", "\"HSET\""] {
        assert!(output.out.contains(test), "{output:#?}");
    }
    assert_eq!(Client::to(&store.redis(0)).ask(&["GET", "counter:__rand_int__"]), "2000", "each INCR once");
}
