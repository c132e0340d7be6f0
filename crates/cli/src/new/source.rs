//! Determines the source of a new crate's dependency on Rumormill.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::NewError;

/// The source of a new crate's dependency on Rumormill.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The folder of the `rumormill` package in a checkout.
    Path(PathBuf),
    /// A git repository.
    Git {
        /// Its URL.
        url: String,
        /// The commit; `None` follows the default branch.
        rev: Option<String>,
    },
    /// A package registry.
    Registry {
        /// The version.
        version: String,
        /// The registry's name in cargo's configuration; `None` is the default registry.
        name: Option<String>,
    },
}

impl Source {
    /// Returns the source for the Rumormill checkout in `folder`.
    ///
    /// # Errors
    /// When the folder is not a checkout of Rumormill.
    pub(super) fn checkout(folder: &Path) -> Result<Self, NewError> {
        match folder.join("crates/rumormill").canonicalize() {
            Ok(package) if package.join("Cargo.toml").is_file() => Ok(Self::Path(package)),
            _ => Err(NewError::Checkout { path: folder.into() }),
        }
    }

    /// Returns the source this program was installed from, falling back to the checkout it was built in.
    ///
    /// # Errors
    /// When neither is known.
    pub(super) fn of_this_program() -> Result<Self, NewError> {
        installed().or_else(build_checkout).ok_or(NewError::UnknownSource)
    }

    /// Returns the `pip install` argument that installs the Python package from this source.
    pub(super) fn python_package(&self) -> Option<String> {
        match self {
            Self::Path(package) => Some(package.ancestors().nth(2)?.join("python").display().to_string()),
            Self::Git { url, rev: Some(rev) } => Some(format!("git+{url}@{rev}#subdirectory=python")),
            _ => None,
        }
    }
}

/// Formats the source as the keys of a dependency table in `Cargo.toml`.
impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(path) => write!(f, "path = {}", toml_string(&path.to_string_lossy()))?,
            Self::Git { url, rev } => {
                write!(f, "git = {}", toml_string(url))?;
                if let Some(rev) = rev {
                    write!(f, ", rev = {}", toml_string(rev))?;
                }
            }
            Self::Registry { version, name } => {
                write!(f, "version = {}", toml_string(version))?;
                if let Some(name) = name {
                    write!(f, ", registry = {}", toml_string(name))?;
                }
            }
        }
        Ok(())
    }
}

/// Returns the checkout that this program was built in, if that still exists and is not a temporary one of Cargo's.
fn build_checkout() -> Option<Source> {
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2)?;
    if is_in_cargo_cache(checkout) {
        return None;
    }
    Source::checkout(checkout).ok()
}

/// Looks up this program's source with `cargo install --list`.
fn installed() -> Option<Source> {
    let program = std::env::current_exe().ok()?;
    // Require `.crates.toml`, because `cargo install --list` would otherwise create it.
    let root = program.ancestors().nth(2).filter(|root| root.join(".crates.toml").is_file())?;
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let list = Command::new(cargo).args(["install", "--list", "--color=never", "--root"]).arg(root).output().ok()?;
    from_install_list(&String::from_utf8_lossy(&list.stdout))
}

/// Extracts the source from the output of `cargo install --list`. Returns `None` for a local folder.
fn from_install_list(list: &str) -> Option<Source> {
    let entry = list.lines().find_map(|line| line.strip_prefix("rumormill v")?.strip_suffix(':'))?;
    let Some((version, source)) = entry.split_once(" (") else {
        return Some(Source::Registry { version: entry.into(), name: None });
    };
    let source = source.strip_suffix(')')?;
    if let Some(name) = source.strip_prefix("registry `") {
        return Some(Source::Registry { version: version.into(), name: Some(name.trim_end_matches('`').into()) });
    }
    let (url, rev) = source.rsplit_once('#')?;
    // Drop the URL's query string: it names a branch or tag, and `rev` already pins the commit.
    let (scheme, mut rest) = url.split('?').next()?.split_once("://")?;
    // Strip HTTP credentials, which must not end up in a manifest. Keep an SSH user name, which the address needs.
    if scheme.starts_with("http")
        && let Some(at) = rest.split('/').next()?.rfind('@')
    {
        rest = &rest[at + 1..];
    }
    Some(Source::Git { url: format!("{scheme}://{rest}"), rev: Some(rev.into()) })
}

/// Whether the folder is in Cargo's cache of git checkouts, which Cargo may delete at any time.
fn is_in_cargo_cache(checkout: &Path) -> bool {
    checkout.ancestors().nth(2).is_some_and(|folder| folder.ends_with("git/checkouts"))
}

fn toml_string(text: &str) -> String {
    let escaped = text.chars().map(|c| match c {
        '"' | '\\' => format!("\\{c}"),
        c if c.is_control() => format!("\\u{:04x}", u32::from(c)),
        c => c.to_string(),
    });
    format!("\"{}\"", escaped.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_source_is_parsed_from_cargo_install_list() {
        for (entry, expected) in [
            ("", Some(r#"version = "0.1.0""#)),
            (" (registry `corp`)", Some(r#"version = "0.1.0", registry = "corp""#)),
            (" (file:///srv/r.git#0123abcd)", Some(r#"git = "file:///srv/r.git", rev = "0123abcd""#)),
            (" (https://a.example/r?branch=x#0123abcd)", Some(r#"git = "https://a.example/r", rev = "0123abcd""#)),
            (" (https://me:token@a.example/@r#0123abcd)", Some(r#"git = "https://a.example/@r", rev = "0123abcd""#)),
            (" (ssh://git@a.example/r#0123abcd)", Some(r#"git = "ssh://git@a.example/r", rev = "0123abcd""#)),
            (" (/srv/c#/crates/rumormill)", None),
        ] {
            let list = format!("rumormill-x v2.0.0:\n    x\nrumormill v0.1.0{entry}:\n    rumormill\n");
            assert_eq!(from_install_list(&list).map(|source| source.to_string()).as_deref(), expected, "{entry}");
        }
        assert_eq!(from_install_list("ripgrep v14.1.0:\n    rg\n"), None);
    }

    #[test]
    fn cargo_git_cache_paths_are_recognized() {
        assert!(is_in_cargo_cache(Path::new("/opt/cargo/git/checkouts/rumormill-1a2b/0123abc")));
        assert!(!is_in_cargo_cache(Path::new("/srv/git/rumormill")));
    }

    #[test]
    fn paths_are_escaped_as_toml_strings() {
        assert_eq!(toml_string("/a b/é"), "\"/a b/é\"");
        assert_eq!(toml_string("C:\\x\"\n"), r#""C:\\x\"\u000a""#);
    }
}
