//! Uses an installed binary as a new user would. `package` and `dist` share these checks.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::command::Runner;

/// Runs `check` in a temporary directory named after `source`. The directory is kept if the check fails.
pub fn in_scratch(source: &str, check: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    let scratch = std::env::temp_dir().join(format!("rumormill-{source}-{}", std::process::id()));
    fs::create_dir(&scratch).with_context(|| format!("cannot create {}", scratch.display()))?;
    check(&scratch).with_context(|| format!("the {source} check failed; its files are in {}", scratch.display()))?;
    println!("The {source} check passed.");
    Ok(fs::remove_dir_all(&scratch)?)
}

/// Smoke-tests the lab, a flood run and a new Python project. `rumormill` returns a command for the installed binary.
pub fn workbench(runner: &mut Runner, scratch: &Path, rumormill: impl Fn() -> Command) -> Result<()> {
    open_lab(rumormill().current_dir(scratch))?;
    for (folder, arguments) in [
        (".", "run flood"),
        (".", "run flood --as processes"),
        (".", "new snake --python"),
        ("snake", "explore snake --seeds 1..20"),
        ("snake", "run snake --as processes --nemesis 0s --peers 5"),
    ] {
        runner.run(rumormill().args(arguments.split(' ')).current_dir(scratch.join(folder)))?;
    }
    Ok(())
}

/// Starts the lab on a free port and fetches its page.
fn open_lab(rumormill: &mut Command) -> Result<()> {
    rumormill.args(["--no-open", "--listen", "127.0.0.1:0"]).stdout(Stdio::piped());
    let mut lab = rumormill.spawn().with_context(|| format!("cannot start {}", rumormill.get_program().display()))?;
    let mut output = BufReader::new(lab.stdout.take().context("the output is not piped")?);
    let page = fetch_page(&mut output);
    lab.kill()?;
    lab.wait()?;
    let page = page?;
    ensure!(page.contains("200 OK") && page.contains("<script"), "the lab answered:\n{page}");
    println!("The lab serves its page.");
    Ok(())
}

/// Requests the URL in the first line of a lab's output.
fn fetch_page(output: &mut impl BufRead) -> Result<String> {
    let mut line = String::new();
    output.read_line(&mut line)?;
    let url = line.trim().split_once("http://").and_then(|(_, url)| url.split_once('/'));
    let (host, path) = url.with_context(|| format!("the lab printed no URL, but {line:?}"))?;
    let mut connection = TcpStream::connect(host)?;
    write!(connection, "GET /{path} HTTP/1.0\r\nHost: {host}\r\n\r\n")?;
    let mut page = String::new();
    connection.read_to_string(&mut page)?;
    Ok(page)
}
