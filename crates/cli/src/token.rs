//! The process-wide access token, which client commands send and server commands require.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::{Context as _, anyhow};
use clap::Args;
use rumormill_fs::token;
use ureq::http::header::AUTHORIZATION;
use ureq::http::{HeaderValue, Request, Response};
use ureq::middleware::MiddlewareNext;
use ureq::{Body, SendBody};

use crate::{Failure, output};

static TOKEN: OnceLock<String> = OnceLock::new();

/// The options of a command group whose servers take a token.
#[derive(Args, Clone)]
pub struct TokenArgs {
    /// The access token to send, or for a server to require; other users can read command lines, so prefer --token-file
    #[arg(long, global = true, value_name = "TOKEN", allow_hyphen_values = true, display_order = 900)]
    token: Option<String>,
    /// Read the access token from this file [default: the variable RUMORMILL_TOKEN, or the file `token` in a server's
    /// folder]
    #[arg(long, global = true, value_name = "FILE", conflicts_with = "token", display_order = 901)]
    token_file: Option<PathBuf>,
}

impl TokenArgs {
    /// Sets this process's access token from the options or the environment, if either provides one.
    pub fn install(&self) -> Result<(), Failure> {
        let variable = std::env::var_os(token::VARIABLE).filter(|value| !value.is_empty());
        let given = match (&self.token, &self.token_file, variable) {
            (Some(text), ..) => token::parse(text).map(String::from).context("--token"),
            (_, Some(path), _) => token::read_file(path).context("--token-file"),
            (.., Some(value)) => token::parse(&value.to_string_lossy()).map(String::from).context(token::VARIABLE),
            _ => return Ok(()),
        };
        let _ = TOKEN.set(given.map_err(Failure::Input)?);
        Ok(())
    }
}

/// The option of every server that can listen beyond loopback.
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct OpenArgs {
    /// Admit anyone who reaches an address beyond loopback, without a token or an invitation
    #[arg(long)]
    pub open: bool,
}

/// Returns this process's access token.
#[must_use]
pub fn current() -> Option<&'static str> {
    TOKEN.get().map(String::as_str)
}

/// Generates a random token.
pub fn generate() -> anyhow::Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| anyhow::anyhow!("cannot generate a token: {error}"))?;
    Ok(format!("{:032x}", u128::from_le_bytes(bytes)))
}

/// Uses the token saved in a service's folder as this process's token, unless it already has one.
pub fn adopt(folder: &Path) -> Result<(), Failure> {
    if current().is_none()
        && let Some(saved) = token::load(folder).map_err(Failure::input)?
    {
        let _ = TOKEN.set(saved);
    }
    Ok(())
}

/// Saves this process's token in a server's folder. If the process has no token, adopts the one saved there.
pub fn protect(folder: &Path) -> Result<(), Failure> {
    match current() {
        None => adopt(folder),
        Some(given) if token::load(folder).is_ok_and(|saved| saved.as_deref() == Some(given)) => Ok(()),
        Some(given) => {
            let saved = token::save(folder, given);
            saved.with_context(|| format!("cannot save the token in {}", folder.display())).map_err(Failure::Input)
        }
    }
}

/// Whether other machines can reach a listener at `address`.
#[must_use]
pub fn is_exposed(address: SocketAddr) -> bool {
    !address.ip().to_canonical().is_loopback()
}

/// Sets the token of a server that listens at `addresses`: the one that it was given, or the one in its folder.
///
/// If there is neither and other machines can reach an address, this makes one, unless the server is `open` on purpose.
/// A server without a folder prints it.
pub fn protect_listeners(folder: Option<&Path>, addresses: &[SocketAddr], open: bool) -> Result<(), Failure> {
    if open {
        return refuse_token(folder);
    }
    if let Some(folder) = folder {
        protect(folder)?;
    }
    let Some(exposed) = addresses.iter().find(|&&address| is_exposed(address)) else { return Ok(()) };
    if current().is_some() {
        return Ok(());
    }
    let made = generate().map_err(Failure::Run)?;
    let _ = TOKEN.set(made.clone());
    let place = match folder {
        Some(folder) => {
            protect(folder)?;
            format!("the new token in {}", folder.join(token::FILE).display())
        }
        None => format!("the new token {made}"),
    };
    output::note(&format!("other machines can reach {exposed}, so clients must send {place}; --open admits anyone"));
    Ok(())
}

/// Fails if a server that is to admit anyone has a token, because either choice could be the wrong one.
fn refuse_token(folder: Option<&Path>) -> Result<(), Failure> {
    if current().is_some() {
        let variable = token::VARIABLE;
        return Err(Failure::Input(anyhow!(
            "--open admits anyone, but a token was given by --token, --token-file or {variable}; leave out one of them"
        )));
    }
    if let Some(folder) = folder
        && token::load(folder).map_err(Failure::input)?.is_some()
    {
        let file = folder.join(token::FILE);
        return Err(Failure::Input(anyhow!(
            "--open admits anyone, but this server has a token; delete {}, or leave out --open",
            file.display()
        )));
    }
    Ok(())
}

/// HTTP client middleware that adds this process's token to each request.
pub fn send(mut request: Request<SendBody<'_>>, next: MiddlewareNext<'_>) -> Result<Response<Body>, ureq::Error> {
    if let Some(mut value) = current().and_then(|token| HeaderValue::try_from(format!("Bearer {token}")).ok()) {
        value.set_sensitive(true);
        request.headers_mut().insert(AUTHORIZATION, value);
    }
    next.handle(request)
}
