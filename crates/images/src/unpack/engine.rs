//! Takes an image from a local Docker or Podman. It never pulls or builds one.

use std::fs::File;
use std::io::{self, Seek as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use super::archive::Archive;
use super::digest::Digest;
use super::name::Name;
use super::source::Source;
use super::store::Store;
use super::stream::{Decompressed, first_block};
use super::{Progress, limits};

/// A client whose daemon hangs would wait for ever.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_EVERY: Duration = Duration::from_millis(5);

/// A running client, which is killed when dropped.
struct Client {
    child: Child,
    errors: File,
}

impl Client {
    fn start(program: &Path, arguments: &[&str], output: Stdio, store: &Store) -> io::Result<Self> {
        let errors = store.temporary_file()?;
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::null()).stdout(output).stderr(errors.try_clone()?);
        Ok(Self { child: command.spawn()?, errors })
    }

    fn finish(mut self) -> io::Result<()> {
        let began = Instant::now();
        while began.elapsed() < ANSWER_TIMEOUT {
            match self.child.try_wait()? {
                Some(status) if status.success() => return Ok(()),
                Some(status) => return Err(io::Error::other(format!("{} ({status})", text_of(&self.errors)?))),
                None => std::thread::sleep(POLL_EVERY),
            }
        }
        Err(io::Error::other(format!("no answer in {} s", ANSWER_TIMEOUT.as_secs())))
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn text_of(mut output: &File) -> io::Result<String> {
    output.rewind()?;
    Ok(String::from_utf8_lossy(&first_block(output)?).trim().into())
}

/// Asks for an image's ID. The error is `NotFound` if the client is not installed.
pub fn inspect(program: &Path, name: &Name<'_>, store: &Store) -> io::Result<Digest> {
    let output = store.temporary_file()?;
    let arguments = ["image", "inspect", "--format", "{{.Id}}", &name.to_string()];
    Client::start(program, &arguments, output.try_clone()?.into(), store)?.finish()?;
    Digest::try_from(text_of(&output)?).map_err(io::Error::other)
}

/// Saves and unpacks an image, unless it is cached. It goes by ID, because a build can move the name meanwhile.
pub fn install(program: &Path, id: &Digest, label: &str, store: &Store, progress: Progress<'_>) -> io::Result<Digest> {
    // With containerd's store, the ID is the digest of an index and not of the configuration.
    let subject = id.hex().as_bytes();
    let known = store.note(subject).unwrap_or_else(|| id.clone());
    if store.has(&known) {
        return Ok(known);
    }
    progress(&format!("saving {label} from {}", program.display()));
    let (output, pipe) = io::pipe()?;
    let client = Client::start(program, &["save", id.hex()], pipe.into(), store)?;
    let saved = store.spool(&mut Decompressed::new(output, limits::BYTES)?)?;
    client.finish()?;
    let digest = Source::of_archive(program.into(), Archive::of_tar(saved)?)?.install(0, label, store, progress)?;
    store.write_note(subject, &digest)?;
    Ok(digest)
}
