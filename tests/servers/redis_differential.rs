//! Seeded random commands get the same replies from the store and from redis-server.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use rumormill_core::Rng;

use crate::store::Store;
use crate::support::{Running, eventually, folder};

/// Commands that are not compared, because their replies describe the server or the connection.
const ABOUT_THE_SERVER: [&str; 7] = ["client", "command", "config", "hello", "info", "quit", "session"];

/// Command templates. Placeholders: `K` key, `F` field or member, `V` value, `N` number, `P` pattern, `O` option, `S`
/// and `M` TTL in seconds and milliseconds, `A` and `B` Unix time in seconds and milliseconds.
const COMMANDS: &str = "get K,set K V,set K V,set K V O,set K V O O,set K V ex S,set K V O px M,set K V exat A O,\
    set K V pxat B,set K V ex S px M,set K V ex,setex K S V,psetex K M V,setnx K V,mget K K,mset K V K V,mset K V K,\
    incr K,decr K,incrby K N,decrby K N,hset K F V,hset K F V F V,hmset K F V,hmset K F V F,hget K F,hmget K F F,\
    hdel K F F,hgetall K,hkeys K,hvals K,hlen K,hexists K F,hincrby K F N,hscan K 0,hscan K 0 match P count 1,\
    sadd K F,sadd K F F,srem K F F,smembers K,sismember K F,scard K,sscan K 0,sscan K 0 count 2 match P,del K K,\
    unlink K,exists K K,type K,keys P,scan 0 count 1,scan 0 match P type hash,scan x,dbsize,expire K S,expire K S,\
    expire K S O,pexpire K M O O,expireat K A,pexpireat K B,persist K,ttl K,ttl K,pttl K,ping,ping V,echo V,select 0,\
    select V";

/// Commands generated less often: transaction control, flushes and invalid commands.
const RARE: &str = "multi,exec,discard,flushdb,flushall async,flushdb V,get,nosuch K";

/// TTL granularity in seconds. TTLs are generated as multiples of it, and rounded to it for comparison.
const UNIT: i64 = 10_000;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reply {
    /// A reply line such as `+OK`, or a bulk string prefixed with `$`.
    Text(String),
    List(char, Vec<Self>),
}

struct Connection(BufReader<TcpStream>);

impl Connection {
    fn ask(&mut self, words: &[String]) -> Reply {
        let bulks: String = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
        self.0.get_mut().write_all(format!("*{}\r\n{bulks}", words.len()).as_bytes()).unwrap();
        self.read()
    }

    fn read(&mut self) -> Reply {
        let mut line = String::new();
        self.0.read_line(&mut line).unwrap();
        match (line.chars().next().unwrap(), line[1..].trim_end().parse::<usize>()) {
            ('$', Ok(length)) => {
                let mut bytes = vec![0; length + 2];
                self.0.read_exact(&mut bytes).unwrap();
                Reply::Text(format!("${}", String::from_utf8_lossy(&bytes[..length])))
            }
            (kind @ ('*' | '~'), Ok(count)) => Reply::List(kind, (0..count).map(|_| self.read()).collect()),
            ('%', Ok(count)) => Reply::List('%', (0..2 * count).map(|_| self.read()).collect()),
            _ => Reply::Text(line.trim_end().into()),
        }
    }

    /// Fetches all pages of a scan, and returns them as one reply.
    fn scan(&mut self, words: &[String]) -> Reply {
        let (mut words, mut all) = (words.to_vec(), Vec::new());
        let position = if words[0] == "scan" { 1 } else { 2 };
        loop {
            let reply = self.ask(&words);
            let Reply::List(_, page) = &reply else { return reply };
            let [Reply::Text(cursor), Reply::List(_, items)] = &page[..] else { panic!("{reply:?}") };
            all.extend(items.clone());
            words[position] = cursor[1..].into();
            if cursor == "$0" {
                return Reply::List('*', all);
            }
        }
    }
}

/// Normalizes what may legitimately differ: the order of a collection, and the time elapsed between the two calls.
fn normalized(command: &str, reply: Reply) -> Reply {
    match (command, reply) {
        ("hgetall" | "hscan", Reply::List(kind, items)) => {
            let pairs: BTreeSet<_> = items.chunks(2).map(|pair| Reply::List(kind, pair.into())).collect();
            Reply::List(kind, pairs.into_iter().collect())
        }
        ("hkeys" | "hvals" | "smembers" | "keys" | "scan" | "sscan", Reply::List(kind, mut items)) => {
            items.sort();
            Reply::List(kind, items)
        }
        ("ttl" | "pttl", Reply::Text(text)) if let Ok(left @ 0..) = text[1..].parse::<i64>() => {
            let unit = if command == "ttl" { UNIT } else { UNIT * 1_000 };
            Reply::Text(format!("about {}", (left + unit / 2) / unit))
        }
        (_, reply) => reply,
    }
}

fn draw(rng: &mut Rng, templates: &str, nth: i64, now: i64) -> Vec<String> {
    let templates: Vec<&str> = templates.split(',').collect();
    let template = templates[rng.below(templates.len() as u64) as usize];
    // Make all deadlines distinct, so that the GT and LT options of EXPIRE do not depend on timing.
    let seconds = (rng.below(50) as i64 * 100_000 + nth + 1) * UNIT;
    let mut pick = |words: &[&str]| words[rng.below(words.len() as u64) as usize].to_string();
    let mut time = |valid: i64| {
        let valid = valid.to_string();
        pick(&[&valid, &valid, &valid, &valid, &valid, &valid, "0", "-5", "soon", "9223372036854775807"])
    };
    let times = [seconds, seconds * 1_000, now + seconds, (now + seconds) * 1_000].map(&mut time);
    let words = template.split(' ').map(|word| match word {
        "K" => pick(&["a", "b", "c", "a:1", ""]),
        "F" => pick(&["f", "g", "h", "10", ""]),
        "V" => pick(&["17", "-3", "x", "", "007", "9223372036854775807", "two\r\nlines", "\u{17e}"]),
        "N" => pick(&["1", "-20", "x", "9223372036854775807", "-9223372036854775808"]),
        "P" => pick(&["*", "a*", "?", "[a-f]*", "[^a]"]),
        "O" => pick(&["nx", "XX", "get", "keepttl", "gt", "LT"]),
        "S" | "M" | "A" | "B" => times["SMAB".find(word).unwrap()].clone(),
        word => word.into(),
    });
    words.collect()
}

fn words(line: &str) -> Vec<String> {
    line.split(' ').map(String::from).collect()
}

#[test]
fn replies_match_redis_for_all_supported_commands() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--ack", "memory", "--token", "pw"]);
    let address = rumormill_test_kit::reserve_address();
    let mut redis = Command::new("redis-server");
    redis.args(["--bind", "127.0.0.1", "--port", &address.port().to_string(), "--requirepass", "pw"]);
    redis.args(["--save", "", "--databases", "1"]).current_dir(folder.path()).stdout(Stdio::null());
    let _redis = Running::spawn(&mut redis);
    let connect = |address: &str| {
        Connection(BufReader::new(eventually(Duration::from_secs(30), || TcpStream::connect(address).ok()).unwrap()))
    };
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64;
    let mut covered: BTreeSet<String> = ABOUT_THE_SERVER.map(String::from).into();

    for seed in 1..=rumormill_test_kit::scaled(4, 40) {
        let (mut rng, mut servers) = (Rng::new(seed), [connect(&store.redis(0)), connect(&address.to_string())]);
        // The commands of the open transaction.
        let mut queued: Option<Vec<String>> = None;
        let mut compare = |words: Vec<String>| {
            let name = words[0].as_str();
            let replies = servers.each_mut().map(|server| {
                let reply = if name.ends_with("scan") { server.scan(&words) } else { server.ask(&words) };
                match (reply, &queued) {
                    (Reply::List(kind, replies), Some(names)) if name == "exec" => {
                        assert_eq!(replies.len(), names.len());
                        Reply::List(kind, names.iter().zip(replies).map(|(name, it)| normalized(name, it)).collect())
                    }
                    (Reply::List(..), _) if name == "hello" => Reply::Text(String::new()),
                    (reply, _) => normalized(name, reply),
                }
            });
            assert_eq!(replies[0], replies[1], "seed {seed}: {words:?}, in the transaction {queued:?}");
            match (name, &replies[0]) {
                ("multi", _) => _ = queued.get_or_insert_default(),
                ("exec" | "discard", _) => queued = None,
                (_, Reply::Text(text)) if text == "+QUEUED" => queued.as_mut().unwrap().push(name.into()),
                _ => {}
            }
            covered.insert(name.into());
            queued.is_some()
        };
        for line in ["get a", "auth wrong", "auth nobody pw", "auth a b c", "auth pw", "auth default pw", "flushdb"] {
            compare(words(line));
        }
        compare(words(&format!("hello {}", 2 + seed % 2)));
        let mut is_in_transaction = false;
        for nth in 0..2_500 {
            let command = match rng.below(100) {
                0..25 if is_in_transaction => words("exec"),
                25..30 => words("multi"),
                30..33 => draw(&mut rng, RARE, nth, now),
                33 if !is_in_transaction => {
                    compare(draw(&mut rng, "pexpire K 1,set K V px 1", nth, now));
                    std::thread::sleep(Duration::from_millis(5));
                    // Redis includes an expired key in its key count until the key is accessed, so access them all.
                    words("exists a b c a:1 ")
                }
                _ => draw(&mut rng, COMMANDS, nth, now),
            };
            // Skip scans in transactions: the servers paginate differently, and a transaction cannot follow cursors.
            if !(is_in_transaction && command[0].ends_with("scan")) {
                is_in_transaction = compare(command);
            }
        }
    }
    let mut ours = connect(&store.redis(0));
    ours.ask(&words("auth pw"));
    let listed = covered.into_iter().filter(|name| name != "nosuch").map(|name| Reply::Text(format!("${name}")));
    assert_eq!(ours.ask(&words("command list")), Reply::List('*', listed.collect()), "every command is compared");
}
