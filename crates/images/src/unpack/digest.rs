//! SHA-256 digests: the only text of an archive that may name something in the cache.

use std::fmt;
use std::io::{self, Read};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::damaged;

const HEX_DIGITS: usize = 64;

/// Always 64 hexadecimal digits in lower case.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Digest(String);

impl Digest {
    pub fn of(bytes: &[u8]) -> Self {
        Self::finish(Sha256::new_with_prefix(bytes))
    }

    pub fn of_stream(input: &mut impl Read) -> io::Result<Self> {
        let mut hash = Sha256::new();
        let mut buffer = vec![0; super::stream::BUFFER_BYTES];
        while let count @ 1.. = input.read(&mut buffer)? {
            hash.update(&buffer[..count]);
        }
        Ok(Self::finish(hash))
    }

    fn finish(hash: Sha256) -> Self {
        Self(hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect())
    }

    /// Reads the digits, with or without `sha256:`.
    pub fn parse(text: &str) -> Option<Self> {
        let hex = text.strip_prefix("sha256:").unwrap_or(text);
        let is_hex = hex.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
        (is_hex && hex.len() == HEX_DIGITS).then(|| Self(hex.into()))
    }

    /// The digest that the name of an archive's member promises for its contents.
    pub fn in_name(member: &str) -> Option<Self> {
        Self::parse(member.trim_start_matches("blobs/sha256/").trim_end_matches(".json"))
    }

    pub fn hex(&self) -> &str {
        &self.0
    }

    pub fn verify(&self, found: &Self) -> io::Result<()> {
        if self == found { Ok(()) } else { Err(damaged(format!("wrong digest: expected {self}, found {found}"))) }
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "sha256:{}", self.0)
    }
}

impl TryFrom<String> for Digest {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text).ok_or_else(|| format!("{text:?} is not sha256: and {HEX_DIGITS} hexadecimal digits"))
    }
}

impl From<Digest> for String {
    fn from(digest: Digest) -> Self {
        digest.to_string()
    }
}

/// Hashes what is read through it.
pub struct Hashing<R> {
    input: R,
    hash: Sha256,
}

impl<R: Read> Hashing<R> {
    pub fn new(input: R) -> Self {
        Self { input, hash: Sha256::new() }
    }

    /// Reads the rest, and compares the digest of the whole.
    pub fn verify(mut self, expected: &Digest) -> io::Result<()> {
        io::copy(&mut self, &mut io::sink())?;
        expected.verify(&Digest::finish(self.hash))
    }
}

impl<R: Read> Read for Hashing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        self.hash.update(&buffer[..count]);
        Ok(count)
    }
}
