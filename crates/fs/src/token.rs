//! A service's access token, which is kept in the file `token` in its folder.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use crate::Access;

/// The name of the token file.
pub const FILE: &str = "token";

/// The environment variable that sets the access token for client commands and newly created services.
pub const VARIABLE: &str = "RUMORMILL_TOKEN";

const MAX_BYTES: usize = 8 << 10;

/// Returns the token in `text`, without surrounding white space.
///
/// # Errors
/// When the token is empty, too long, or not valid in an HTTP header. The error never includes the token.
pub fn parse(text: &str) -> io::Result<&str> {
    let token = text.trim_start_matches('\u{feff}').trim();
    if (1..=MAX_BYTES).contains(&token.len()) && token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(token);
    }
    let why = format!("a token must be 1 to {MAX_BYTES} printable ASCII characters without spaces");
    Err(io::Error::new(io::ErrorKind::InvalidData, why))
}

/// Reads a file that holds only a token.
///
/// # Errors
/// When it cannot be read or holds something else. The message names the file.
pub fn read_file(path: &Path) -> io::Result<String> {
    let read = || {
        let mut bytes = Vec::new();
        File::open(path)?.take(2 * MAX_BYTES as u64).read_to_end(&mut bytes)?;
        parse(&String::from_utf8_lossy(&bytes)).map(String::from)
    };
    read().map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
}

/// Loads the token from a service's folder, if there is one.
///
/// # Errors
/// As [`read_file`], except for a missing file.
pub fn load(folder: &Path) -> io::Result<Option<String>> {
    match read_file(&folder.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Saves the token in a service's folder, in a file that only its owner can read.
///
/// # Errors
/// When the token is invalid, or the file cannot be written.
pub fn save(folder: &Path, token: &str) -> io::Result<()> {
    let token = parse(token)?;
    crate::create_directories(folder)?;
    crate::replace_with(&folder.join(FILE), Access::Private, |file| writeln!(file, "{token}"))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn token_file_is_private_and_validated_on_load() {
        let folder = tempfile::tempdir().unwrap();
        let (folder, file) = (folder.path(), folder.path().join(FILE));
        assert_eq!(load(folder).unwrap(), None);
        save(folder, "\u{feff}secret\r\n").unwrap();
        assert_eq!(load(folder).unwrap().as_deref(), Some("secret"));
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        for damaged in ["", "\n", "two words", "one\ntwo", "caf\u{e9}"] {
            std::fs::write(&file, damaged).unwrap();
            assert!(load(folder).unwrap_err().to_string().contains("printable ASCII"), "{damaged:?}");
        }
    }
}
