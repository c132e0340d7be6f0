//! Recognizes the files that hold credentials, which a pack leaves out, and the credentials in files of settings.

use std::path::Path;

use super::credentials::{self, is_listed};
use super::fill::Secrets;
use crate::files;

/// The names of such files, in any folder.
const NAMES: &str = ".git-credentials .htpasswd .my.cnf .netrc .npmrc .pgpass .pypirc .envrc gshadow shadow \
    id_dsa id_ecdsa id_ed25519 id_rsa userlist.txt";

/// The extensions of key stores and of env files.
const EXTENSIONS: &str = "env jks key keystore keytab p12 pfx";

/// The extensions of files that hold settings and no code. Only in these does a name such as `password` mark a secret.
const SETTINGS: &str = "cfg cnf conf config ini json pem properties sql toml txt xml yaml yml";

/// Files with these extensions show others what to write.
const TEMPLATES: &str = "dist example sample template";

/// A larger file is data, and so is a folder with more entries.
const SETTINGS_BYTES_MAX: u64 = 64 << 10;
const ENTRIES_MAX: usize = 100;

/// The folders that have no settings of the project's services.
const NOT_OWN: &str = ".git .venv failures node_modules runs target vendor venv";

impl Secrets {
    /// Whether a file holds a credential. One that `is_own`, and so no part of a system or a library, is also searched
    /// for the values of secrets and for settings such as `password: ..`.
    #[must_use]
    pub fn are_in_file(&self, path: &Path, is_own: bool) -> bool {
        let real = path.canonicalize().ok();
        if self.files.iter().any(|file| file.canonicalize().ok() == real) {
            return true;
        }
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let extension = path.extension().unwrap_or_default().to_string_lossy();
        let is_env_file = name == ".env" || name.starts_with(".env.") && !is_listed(TEMPLATES, &extension);
        if is_env_file || is_listed(NAMES, &name) || is_own && is_listed(EXTENSIONS, &extension) {
            return true;
        }
        // A binary file, or a large one, is not read.
        let Some(text) = files::read_lossy(path) else { return false };
        if text.lines().any(|line| line.starts_with("-----BEGIN") && line.trim_end().ends_with("PRIVATE KEY-----")) {
            return true;
        }
        if !is_own {
            return false;
        }
        if self.distinct.iter().any(|secret| text.contains(secret)) {
            return true;
        }
        if !extension.is_empty() && !is_listed(SETTINGS, &extension) || text.starts_with("#!") {
            return false;
        }
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let is_one_word = text.split_whitespace().count() == 1;
        is_one_word && credentials::is_credential_name(&stem) || self.has_unknown_credential(&text)
    }

    /// Whether a file of settings has a credential besides the literals, which a pack has anyway.
    fn has_unknown_credential(&self, text: &str) -> bool {
        let is_literal = |value: &str| self.values.values().any(|it| it.written_in.is_some() && it.value == value);
        credentials_in_settings(text).iter().any(|value| !is_literal(value))
    }
}

fn credentials_in_settings(text: &str) -> Vec<String> {
    let is_comment = |line: &&str| line.trim_start().starts_with(['#', ';']);
    let settings = String::from_iter(text.split_inclusive('\n').filter(|line| !is_comment(line)));
    credentials::find(&settings).into_iter().map(|found| settings[found.range].to_owned()).collect()
}

/// Adds the credentials of a mounted file of settings, or of those in a mounted folder and `depth` levels below it.
pub(super) fn add_mounted_credentials(path: &Path, depth: u32, found: &mut Vec<String>) {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    if let Ok(entries) = path.read_dir() {
        let paths = Vec::from_iter(entries.flatten().map(|entry| entry.path()).take(ENTRIES_MAX + 1));
        for path in paths.iter().filter(|_| depth > 0 && paths.len() <= ENTRIES_MAX && !is_listed(NOT_OWN, &name)) {
            add_mounted_credentials(path, depth - 1, found);
        }
    } else if is_listed(SETTINGS, &path.extension().unwrap_or_default().to_string_lossy())
        && path.metadata().is_ok_and(|metadata| metadata.len() <= SETTINGS_BYTES_MAX)
        && let Some(text) = files::read_lossy(path)
    {
        found.extend(credentials_in_settings(&text));
    }
}
