//! The identity of a real peer: an Ed25519 key pair, and the peer id derived from its public key.

use std::fmt;
use std::fs::{self, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use ed25519_dalek::{Signer as _, SigningKey, VerifyingKey};
use rumormill_core::{PeerId, Signature};
use serde::{Deserialize, Serialize};

/// The name of the key file in a peer's folder.
pub const KEY_FILE: &str = "key";

/// A peer's 32-byte Ed25519 public key (RFC 8032).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PeerKey(pub [u8; 32]);

impl PeerKey {
    /// Returns the peer id: the first 8 bytes of the key's BLAKE3 hash, big-endian.
    #[must_use]
    pub fn id(&self) -> PeerId {
        let hash = blake3::hash(&self.0);
        let mut first = [0; 8];
        first.copy_from_slice(&hash.as_bytes()[..8]);
        PeerId::from_bytes(first)
    }

    /// Verifies this key's `signature` over `bytes`. Rejects malleable signatures and small-order keys.
    #[must_use]
    pub fn verify(&self, bytes: &[u8], signature: &Signature) -> bool {
        let signature = ed25519_dalek::Signature::from_bytes(&signature.0);
        VerifyingKey::from_bytes(&self.0).is_ok_and(|key| key.verify_strict(bytes, &signature).is_ok())
    }
}

/// Formats the key as 64 hexadecimal digits.
impl fmt::Display for PeerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(blake3::Hash::from_bytes(self.0).to_hex().as_str())
    }
}

impl FromStr for PeerKey {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        blake3::Hash::from_hex(text).map(|hash| Self(*hash.as_bytes())).map_err(|_| KeyError)
    }
}

/// The error for text that is not a valid key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a key is 64 hexadecimal digits")]
pub struct KeyError;

impl fmt::Debug for PeerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "key:{:?}", self.id())
    }
}

/// A peer's key pair. Its `Debug` shows the public half only.
#[derive(Clone)]
pub struct Identity {
    secret: SigningKey,
    key: PeerKey,
}

/// Why a key pair could not be generated or loaded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum IdentityError {
    /// The operating system's random number generator failed.
    #[error("cannot get randomness for a new key: {0}")]
    Randomness(getrandom::Error),
    /// The key file could not be read or written.
    #[error("key file {}: {source}; is its folder writable?", path.display())]
    File {
        /// The file's path.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The key file does not hold a key.
    #[error("key file {} does not hold 32 bytes; remove it and the peer gets a new key and a new id", path.display())]
    Malformed {
        /// The file's path.
        path: PathBuf,
    },
}

impl Identity {
    /// Generates a key pair.
    ///
    /// # Errors
    /// When the operating system's random number generator fails.
    pub fn random() -> Result<Self, IdentityError> {
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(IdentityError::Randomness)?;
        Ok(Self::from_seed(&seed))
    }

    /// Derives the key pair from a secret seed (RFC 8032, section 5.1.5).
    #[must_use]
    pub fn from_seed(seed: &[u8; 32]) -> Self {
        let secret = SigningKey::from_bytes(seed);
        let key = PeerKey(secret.verifying_key().to_bytes());
        Self { secret, key }
    }

    /// Like [`Identity::load_or_create`], but does not fsync a new key file. Used for the temporary peers of a run.
    pub(crate) fn provision(folder: &Path) -> Result<Self, IdentityError> {
        Self::load_or_write(folder, |path, seed| {
            fs::create_dir_all(folder)?;
            OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?.write_all(seed)
        })
    }

    /// Loads the key pair in `folder`, so that a restarted peer keeps its id. If there is none, generates one and
    /// writes it to a file that only its owner can read.
    ///
    /// # Errors
    /// When the file cannot be read or written, or does not hold a key.
    pub fn load_or_create(folder: &Path) -> Result<Self, IdentityError> {
        Self::load_or_write(folder, |path, seed| {
            rumormill_fs::create_directories(folder)?;
            rumormill_fs::replace_with(path, rumormill_fs::Access::Private, |file| file.write_all(seed))
        })
    }

    fn load_or_write(folder: &Path, write: impl Fn(&Path, &[u8]) -> io::Result<()>) -> Result<Self, IdentityError> {
        let path = folder.join(KEY_FILE);
        let failed = |source| IdentityError::File { path: path.clone(), source };
        let mut bytes = Vec::with_capacity(33);
        match fs::File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            opened => drop(opened.and_then(|file| file.take(33).read_to_end(&mut bytes)).map_err(failed)?),
        }
        // A full disk can leave an empty file. It never held a key, so it is safe to replace.
        if bytes.is_empty() {
            let fresh = Self::random()?;
            return write(&path, fresh.secret.as_bytes()).map(|()| fresh).map_err(failed);
        }
        Ok(Self::from_seed(&bytes.try_into().map_err(|_| IdentityError::Malformed { path: path.clone() })?))
    }

    /// Returns the public key.
    #[must_use]
    pub fn key(&self) -> PeerKey {
        self.key
    }

    /// Returns the peer id.
    #[must_use]
    pub fn id(&self) -> PeerId {
        self.key.id()
    }

    /// Signs `bytes`.
    #[must_use]
    pub fn sign(&self, bytes: &[u8]) -> Signature {
        Signature(self.secret.sign(bytes).to_bytes())
    }

    pub(crate) fn seed(&self) -> &[u8; 32] {
        self.secret.as_bytes()
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").field("key", &self.key).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn peer_id_derivation_is_stable() {
        let identity = Identity::from_seed(&[7; 32]);
        let hash = blake3::hash(&identity.key().0);
        assert_eq!(identity.id().to_bytes(), hash.as_bytes()[..8]);
        assert!(!format!("{identity:?}").contains("0707"), "the debug output reveals the secret key");
    }

    #[test]
    fn a_key_round_trips_through_its_text_form() {
        let key = Identity::from_seed(&[7; 32]).key();
        assert_eq!(key.to_string().parse(), Ok(key));
        assert_eq!(key.to_string().len(), 64);
        let wrong = ["", "ab", &key.to_string()[1..], &format!("{key}0"), &"x".repeat(64)];
        assert!(wrong.iter().all(|text| text.parse::<PeerKey>() == Err(KeyError)));
    }

    #[test]
    fn a_key_is_persisted_in_a_private_file() {
        let folder = tempfile::tempdir().unwrap();
        let first = Identity::load_or_create(&folder.path().join("peer")).unwrap();
        let again = Identity::load_or_create(&folder.path().join("peer")).unwrap();
        assert_eq!(first.key(), again.key());
        let mode = fs::metadata(folder.path().join("peer").join(KEY_FILE)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn a_malformed_key_file_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        for bytes in [&[1_u8; 31][..], &[1; 33]] {
            fs::write(folder.path().join(KEY_FILE), bytes).unwrap();
            let error = Identity::load_or_create(folder.path()).unwrap_err();
            assert!(matches!(error, IdentityError::Malformed { .. }), "{error}");
        }
        fs::write(folder.path().join(KEY_FILE), []).unwrap();
        let key = || Identity::load_or_create(folder.path()).unwrap().key();
        assert_eq!(key(), key(), "an empty file is replaced once");
    }

    #[test]
    fn signature_verification_rejects_wrong_message_or_key() {
        let (one, other) = (Identity::from_seed(&[1; 32]), Identity::from_seed(&[2; 32]));
        let signature = one.sign(b"rumor");
        assert!(one.key().verify(b"rumor", &signature));
        assert!(!one.key().verify(b"rumour", &signature));
        assert!(!other.key().verify(b"rumor", &signature));
    }
}
