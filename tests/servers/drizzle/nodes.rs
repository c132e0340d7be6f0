//! Process wrappers for Rumormill and BitDrizzle ring nodes. Dropping one terminates its process.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use serde_json::Value;

use crate::support::{Running, folder, rumormill, within};

const LIMIT: Duration = Duration::from_secs(30);

const PROMPT: &str = "Enter a command or type H for help: ";

/// Sends a command to a node's local port, as BitDrizzle's command line does, and returns the reply.
#[track_caller]
pub fn send_command(port: u16, command: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    stream.write_all(command.as_bytes()).unwrap();
    let mut bytes = vec![0; 8_192];
    let count = stream.read(&mut bytes).unwrap_or_else(|error| panic!("{command}: {error}"));
    String::from_utf8(bytes[..count].to_vec()).unwrap()
}

/// Returns a value's ring key (its MD5 hash) as text.
pub fn md5(value: &str) -> String {
    rumormill_dht_service::drizzle::Key::of(value).to_string()
}

pub struct Ours {
    child: Running,
    /// The node's readiness report.
    pub line: Value,
}

impl Ours {
    /// Starts a node on `port`, which joins the ring of the node on port `join`.
    pub fn start(folder: &Path, port: u16, join: Option<u16>) -> Self {
        let mut command = rumormill(folder);
        command.args(["ring", "node", "--wire", "bitdrizzle", "--json", "--listen", &format!("127.0.0.1:{port}")]);
        command.args(join.map(|port| format!("--join=127.0.0.1:{port}")));
        let mut child = Running::spawn(&mut command).logged();
        Self { line: child.json_line(), child }
    }

    /// The port on which the node listens for other nodes.
    pub fn port(&self) -> u16 {
        self.local() - 10_000
    }

    /// The port on which the node listens for local clients.
    pub fn local(&self) -> u16 {
        self.line["local"].as_str().unwrap().rsplit_once(':').unwrap().1.parse().unwrap()
    }

    /// Asks the node to leave, and waits for it to exit.
    pub fn stop(mut self) -> ExitStatus {
        self.child.interrupt(LIMIT)
    }
}

/// A BitDrizzle node, driven through its command line.
pub struct Theirs {
    child: Running,
    replies: mpsc::Receiver<String>,
    port: u16,
    _folder: tempfile::TempDir,
}

impl Theirs {
    /// Starts a node on the first free port in `first..first + 24`. It runs in a private copy of `source`.
    pub fn start(source: &Path, first: u16) -> Self {
        let folder = folder();
        copy(source, folder.path());
        let settings = format!(
            "host = '127.0.0.1'\nbase_peer_port = {first}\nbase_local_port = {}\nsearch_for_open_port = True\n\
             net_size = 24\ndata_file = 'test_file.txt'\ntest_key = '0'\npiece_size = 512\n",
            first + 10_000
        );
        fs::write(folder.path().join("config.py"), settings).unwrap();
        let mut command = Command::new("python3");
        command.args(["-u", "-W", "ignore", "bit_drizzle_cmd_line.py"]).current_dir(folder.path());
        let mut child = Running::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()));
        let output = child.stdout.take().unwrap();
        let (sender, replies) = mpsc::channel();
        thread::spawn(move || answers(output, &sender));
        let mut node = Self { child, replies, port: 0, _folder: folder };
        node.answer("");
        // BitDrizzle's command line crashes if it queries the node before the node is listening.
        assert!(within(LIMIT, || node.send_line("LL").contains("is listening")), "a node of BitDrizzle starts");
        node.port = node.send_line("RI CSV").split(',').next().unwrap().parse().unwrap();
        node
    }

    /// The port on which the node listens for other nodes.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The port on which the node listens for local clients.
    pub fn local(&self) -> u16 {
        self.port + 10_000
    }

    /// Types a command, and returns what is printed before the next prompt.
    #[track_caller]
    pub fn send_line(&mut self, command: &str) -> String {
        writeln!(self.child.stdin.as_mut().unwrap(), "{command}").unwrap();
        self.answer(command)
    }

    #[track_caller]
    fn answer(&self, command: &str) -> String {
        self.replies.recv_timeout(LIMIT).unwrap_or_else(|_| panic!("BitDrizzle hangs in {command:?}"))
    }
}

/// Splits `output` at each prompt, and sends the text between prompts to `sender`.
fn answers(mut output: impl Read, sender: &mpsc::Sender<String>) {
    let (mut bytes, mut piece) = (Vec::new(), [0; 4_096]);
    while let Ok(count @ 1..) = output.read(&mut piece) {
        bytes.extend_from_slice(&piece[..count]);
        while let Some(at) = bytes.windows(PROMPT.len()).position(|window| window == PROMPT.as_bytes()) {
            let reply = String::from_utf8_lossy(&bytes[..at]).trim_end_matches('\n').to_string();
            bytes.drain(..at + PROMPT.len());
            let _ = sender.send(reply); // the receiver is gone after the test
        }
    }
}

/// Copies the Python files of a folder recursively.
fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let (path, name) = (entry.path(), entry.file_name());
        if path.is_dir() && !name.to_string_lossy().starts_with('.') {
            copy(&path, &to.join(name));
        } else if path.extension().is_some_and(|end| end == "py") {
            fs::copy(&path, to.join(name)).unwrap();
        }
    }
}
