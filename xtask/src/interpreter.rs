//! A direct link to the interpreter behind `python3`. Tests start Python hundreds of times, and a version manager's shim,
//! such as pyenv's, takes longer to start than Python itself.

use std::env::{join_paths, split_paths};
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::command::target;

/// Returns `PATH` with the link's folder in front.
pub fn path_with_python() -> Result<OsString> {
    link_in(&target().join("tools/python"), &std::env::var_os("PATH").unwrap_or_default())
}

fn link_in(folder: &Path, path: &OsStr) -> Result<OsString> {
    let Some(interpreter) = interpreter(path) else { return Ok(path.into()) };
    let (link, draft) = (folder.join("python3"), folder.join("draft"));
    _ = fs::remove_file(&draft); // It may not exist.
    // A rename leaves no moment without the link, which concurrent steps use if its folder is already on `PATH`.
    fs::create_dir_all(folder)
        .and_then(|()| symlink(interpreter, &draft))
        .and_then(|()| fs::rename(&draft, &link))
        .with_context(|| format!("cannot create {}", link.display()))?;
    Ok(join_paths([folder.to_path_buf()].into_iter().chain(split_paths(path)))?)
}

/// The file that `python3` runs. Links are resolved, because Python may have been started through ours.
fn interpreter(path: &OsStr) -> Option<PathBuf> {
    // A shell passes over a link that leads nowhere or in a circle, where `execvp` would give up.
    let python = split_paths(path).map(|folder| folder.join("python3")).find(|file| file.is_file())?;
    let output = Command::new(python).args(["-c", "import sys; print(sys.executable)"]).output().ok()?;
    fs::canonicalize(String::from_utf8(output.stdout).ok()?.trim_end()).ok()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn the_link_works_when_its_folder_is_already_on_the_path() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("python3");
        let sum = || Command::new(&link).args(["-c", "print(1 + 1)"]).output().unwrap().stdout;
        let path = link_in(folder.path(), &std::env::var_os("PATH").unwrap()).unwrap();

        link_in(folder.path(), &path).unwrap();
        assert_eq!(sum(), b"2\n");

        fs::remove_file(&link).unwrap();
        symlink(&link, &link).unwrap();
        link_in(folder.path(), &path).unwrap();
        assert_eq!(sum(), b"2\n");
    }
}
