//! Executes the prompt's commands.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::Duration;

use crate::ring::{About, Contact, Member};
use anyhow::{Context as _, bail};
use rumormill_dht_protocol::content::Kind;

use super::block_store::{self, BlockStore, Here};
use super::command::{Command, Form, HELP, Where, is_key_option};
use super::defaults::Defaults;
use super::nodes::Nodes;
use super::{test_file, why};
use crate::commands::args::JoinTarget;
use crate::commands::client::{Client, ClientError, Source, Under};
use crate::commands::files::Transfer;
use crate::commands::{requests, seeds, watch};
use rumormill_cli::output;

/// How long a killed process may still appear to be alive.
const EXIT_GRACE: Duration = Duration::from_millis(200);

/// Maximum length of a value that is printed.
const PRINTED_MAX: usize = 64 << 10;

/// The width of the first column of `RI`.
const LABEL_WIDTH: usize = "predecessor".len();

/// The result of a command: on success, an optional summary that is printed along with the command's duration.
type CommandResult = anyhow::Result<Option<String>>;

pub(super) struct Session {
    pub(super) nodes: Nodes,
    pub(super) defaults: Defaults,
    /// A node of an existing ring, found by the `FN` command.
    entry: Option<Client>,
    here: Here,
    /// The key of the last command that had one and succeeded.
    last: Option<String>,
}

impl Session {
    pub(super) fn new(defaults: Defaults) -> anyhow::Result<Self> {
        Ok(Self { nodes: Nodes::new()?, defaults, entry: None, here: Here::default(), last: None })
    }

    /// Executes a command. If the node dies while serving it, retries once on another node.
    pub(super) fn execute(&mut self, command: &Command) -> CommandResult {
        let done = self.act(command.clone());
        let is_silent = |error: &anyhow::Error| matches!(error.downcast_ref(), Some(ClientError::Silent { .. }));
        let is_retryable = !matches!(command, Command::Many(_) | Command::Find(_) | Command::Join(_) | Command::Leave);
        if !is_retryable || !done.as_ref().is_err_and(is_silent) {
            return done;
        }
        // Give the operating system time to report that the process has exited.
        thread::sleep(EXIT_GRACE);
        self.act(command.clone())
    }

    fn act(&mut self, command: Command) -> CommandResult {
        match command {
            Command::Help => output::line(HELP),
            Command::Many(count) => return self.many(count),
            Command::Find(address) => self.find(address.as_deref())?,
            Command::Join(join_target) => self.join(join_target)?,
            Command::Leave => {
                let contact = self.nodes.leave()?;
                output::line(&format!("{} has left the ring", contact.address));
            }
            Command::Listening => self.listening(),
            Command::Size => output::line(&output::plural(self.client()?.peers()?.len() as u64, "node")),
            Command::Info(form) => info(&self.client()?.about()?, form),
            Command::Lookup(key) => {
                // A lookup seems to change nothing, but it chooses what a bare `D` deletes.
                let default = self.last.as_deref().unwrap_or(test_file::KEY_NAME);
                let new_default = key.clone().filter(|key| key != default);
                self.with_key(Where::Ring, key, Self::lookup)?;
                return Ok(new_default.map(|key| format!("a bare R or D now uses the key {key:?}")));
            }
            Command::Write(place, file, piece) => return self.write(place, &file, piece),
            Command::Read(place, Some(option), Some(key)) if is_key_option(&option) && !self.has(place, &option)? => {
                return self.act(Command::Read(place, Some(key.display().to_string()), None));
            }
            Command::Read(place, key, file) => {
                return self.with_key(place, key, |session, key| session.read(place, key, file.as_deref()));
            }
            Command::Delete(place, key) => return self.with_key(place, key, |session, key| session.delete(place, key)),
            Command::Dump(Where::Here) => dump(self.here.list().iter().map(|(key, bytes)| (key.as_str(), bytes))),
            Command::Dump(Where::Ring) => self.held()?,
            Command::Put(key, text) => {
                let moved = Transfer::new(&self.client()?).put_bytes(text.as_bytes(), &key)?;
                self.last = Some(key);
                return Ok(Some(requests::amount(&moved)));
            }
            Command::Peers => {
                self.client()?.peers()?.iter().for_each(|member| output::line(&requests::format_member(member)))
            }
            Command::Watch(span) => watch::watch(span, false, || self.client())?,
            Command::Exit => {}
        }
        Ok(None)
    }

    /// Returns a client for this prompt's first live node, or else for the node found by the `FN` command.
    fn client(&mut self) -> anyhow::Result<Client> {
        let client = self.nodes.first().or(self.entry.as_ref()).cloned();
        client.with_context(|| {
            let nodes = output::plural(self.defaults.nodes as u64, "node");
            format!("not connected to a ring: MM starts {nodes}, SM starts one, and FN finds a ring on this machine")
        })
    }

    /// Whether a value is stored under a name. Such a value takes precedence over BitDrizzle's `K` and `test_key`.
    fn has(&mut self, place: Where, name: &str) -> anyhow::Result<bool> {
        // Local values have hashes, but no names.
        if place == Where::Here {
            return Ok(false);
        }
        match self.client()?.read_source(Source::Key(name, 0), 0) {
            Ok(_) => Ok(true),
            Err(ClientError::Missing(_)) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Runs a command on the given key or the default one. If it succeeds, that key becomes the default.
    fn with_key(
        &mut self,
        place: Where,
        key: Option<String>,
        command: impl FnOnce(&mut Self, &str) -> CommandResult,
    ) -> CommandResult {
        let key = key.or_else(|| self.last.clone()).unwrap_or_else(|| test_file::KEY_NAME.into());
        if key.is_empty() {
            bail!("a key must not be empty");
        }
        let summary = if key == test_file::KEY_NAME && !self.has(place, &key)? {
            let file = &self.defaults.test_file;
            let hint = match file.key {
                Some(_) => format!("{key} is set in config.py"),
                None => format!("{key} stands for {}, which a bare W or WL writes", file.path.display()),
            };
            let hash = file.key()?.to_string();
            command(self, &hash).context(hint)?
        } else {
            command(self, &key)?
        };
        self.last = Some(key);
        Ok(summary)
    }

    fn many(&mut self, count: usize) -> CommandResult {
        let entry = self.entry_contact()?;
        self.nodes.grow(count, entry)?;
        let (ours, all) = (self.nodes.count(), self.client()?.peers()?.len());
        if ours > count {
            output::line(&format!("{ours} nodes are already up, {all} on the ring; LN removes one"));
        } else {
            output::line(&format!("{ours} of {count} nodes are up, {all} on the ring"));
        }
        Ok(None)
    }

    /// Returns the contact through which this prompt's first node joins, if the `FN` command found a ring.
    fn entry_contact(&mut self) -> anyhow::Result<Option<Contact>> {
        let entry = self.entry.as_ref().filter(|_| self.nodes.count() == 0);
        Ok(entry.map(Client::about).transpose()?.map(|about| about.contact))
    }

    fn find(&mut self, address: Option<&str>) -> anyhow::Result<()> {
        let found = Client::find(address).map_err(why)?;
        let about = found.about()?;
        output::line(&format!("found a ring at {}: {}", about.http, about.id));
        self.entry = Some(found);
        Ok(())
    }

    fn join(&mut self, join_target: Option<JoinTarget>) -> anyhow::Result<()> {
        let entry = match &join_target {
            Some(join_target) if self.nodes.count() == 0 => Some(seeds::contact(join_target).map_err(why)?),
            Some(_) => bail!("this prompt's nodes are already on a ring; LN removes them"),
            None => self.entry_contact()?,
        };
        let count = self.nodes.count() + 1;
        self.nodes.grow(count, entry)?;
        let newest = self.nodes.newest().context("the node has died")?.about()?;
        output::line(&format!("joined at {}: {}", newest.contact.address, newest.id));
        Ok(())
    }

    fn listening(&mut self) {
        let nodes = self.nodes.answers();
        if nodes.is_empty() {
            output::line("no node of this prompt is up; JN starts one");
        }
        for (contact, pid, answers) in nodes {
            let does = if answers { "is listening" } else { "does not respond" };
            output::line(&format!("{:<21} {does}, process {pid}", contact.address.to_string()));
        }
    }

    fn lookup(&mut self, key: &str) -> CommandResult {
        let owners = self.client()?.lookup(key)?;
        output::line(&format!("{} is at", owners.key));
        owners.owners.iter().for_each(|member| output::line(&format!("  {}", requests::format_member(member))));
        Ok(None)
    }

    fn delete(&mut self, place: Where, key: &str) -> CommandResult {
        match place {
            Where::Here => self.here.delete(key)?,
            Where::Ring => self.client()?.delete(key)?,
        }
        output::line(&format!("deleted {key}"));
        Ok(None)
    }

    fn block_store<'a>(&'a self, ring: &'a Option<Client>) -> &'a dyn BlockStore {
        match ring {
            Some(client) => client,
            None => &self.here,
        }
    }

    fn write(&mut self, place: Where, file: &Path, piece: Option<usize>) -> CommandResult {
        let ring = if place == Where::Ring { Some(self.client()?) } else { None };
        let test_file = &self.defaults.test_file;
        let is_test_file = file == test_file.path;
        if let (Some(client), None) = (&ring, piece)
            && !is_test_file
        {
            let moved = Transfer::new(client).put(file, Under::Hash)?;
            output::line(&moved.key);
            let summary = requests::amount(&moved);
            self.last = Some(moved.key);
            return Ok(Some(summary));
        }
        if is_test_file && test_file.is_sample() {
            output::note(&format!("this folder has no {}, so a sample text is written", file.display()));
        }
        let bytes = if is_test_file {
            test_file.read()?
        } else {
            fs::read(file).with_context(|| format!("cannot read {}", file.display()))?
        };
        let piece = piece.or_else(|| is_test_file.then(|| test_file.piece_size(&bytes)));
        let place = self.block_store(&ring);
        let (root, pieces) = match piece {
            Some(size) => block_store::store_in_pieces(place, &bytes, size)?,
            None => (place.store(Kind::File, &bytes)?, 1),
        };
        output::line(&root.to_string());
        self.last = Some(root.to_string());
        let (bytes, pieces) = (output::plural(bytes.len() as u64, "byte"), output::plural(pieces as u64, "piece"));
        Ok(Some(format!("{bytes} in {pieces}")))
    }

    fn read(&mut self, place: Where, key: &str, file: Option<&Path>) -> CommandResult {
        let ring = if place == Where::Ring { Some(self.client()?) } else { None };
        if let (Some(client), Some(file)) = (&ring, file)
            && !block_store::is_stored_in_pieces(client, key)?
        {
            return Ok(Some(requests::amount(&Transfer::new(client).get(key, file)?)));
        }
        let bytes = block_store::read_whole(self.block_store(&ring), key)?;
        let summary = output::plural(bytes.len() as u64, "byte");
        match (file, std::str::from_utf8(&bytes)) {
            (Some(file), _) => {
                rumormill_fs::replace(file, &bytes).with_context(|| format!("cannot write {}", file.display()))?
            }
            (None, Ok(text)) if bytes.len() <= PRINTED_MAX && is_plain(text) => output::line(text),
            _ => output::line(&format!("{summary}, too long or not text; save with: R {key} FILE")),
        }
        Ok(Some(summary))
    }

    fn held(&mut self) -> anyhow::Result<()> {
        let (client, mut after, mut nothing) = (self.client()?, None, true);
        loop {
            let part = client.held(after.as_deref())?;
            for held in part.held {
                nothing = false;
                let piece = held.block.map(|bytes| format!("a piece of {}", output::plural(bytes as u64, "byte")));
                let values = held.values.iter().map(|value| format!("{value:?}")).chain(piece);
                let values = values.collect::<Vec<_>>().join(", ");
                output::line(&format!("{} {}", held.key, if values.is_empty() { "deleted" } else { &values }));
            }
            after = part.next;
            if after.is_none() {
                break;
            }
        }
        if nothing {
            output::line("the node stores no keys");
        }
        Ok(())
    }
}

/// Returns whether a terminal can print this text safely.
fn is_plain(text: &str) -> bool {
    !text.chars().any(|letter| letter.is_control() && !matches!(letter, '\n' | '\t' | '\r'))
}

fn dump<'a>(values: impl ExactSizeIterator<Item = (&'a str, &'a usize)>) {
    if values.len() == 0 {
        output::line("nothing is stored locally; WL stores a file");
    }
    values.for_each(|(key, &bytes)| output::line(&format!("{key} {}", output::plural(bytes as u64, "byte"))));
}

fn info(about: &About, form: Form) {
    let own = Member { id: about.id, contact: Some(about.contact) };
    // A lone node is its own predecessor and successor.
    let before = about.predecessor.as_ref().unwrap_or(&own);
    let after = about.successors.first().unwrap_or(&own);
    if form == Form::Csv {
        let fields = |member: &Member| {
            let address = member.contact.map(|contact| contact.address);
            let (host, port) = address.map(|at| (at.ip().to_string(), at.port().to_string())).unwrap_or_default();
            format!("{},{host},{port}", member.id)
        };
        let port = about.contact.address.port();
        return output::line(&format!("{port},{},{},{}", fields(&own), fields(before), fields(after)));
    }
    let row = |label: &str, text: &str| output::line(&format!("{label:<LABEL_WIDTH$} {text}"));
    for (label, member) in [("node", &own), ("predecessor", before), ("successors", after)] {
        row(label, &requests::format_member(member));
    }
    if form == Form::Full {
        about.successors.iter().skip(1).for_each(|member| row("", &requests::format_member(member)));
        row("stores", &format!("{}, {}", output::plural(about.keys as u64, "key"), output::bytes(about.bytes)));
        row("replicas", &format!("{} per key", about.copies));
        row("http", &about.http.to_string());
        row("process", &about.pid.to_string());
        row("contact", &about.contact.to_string());
    }
}
