//! Identifiers of members and communities.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A member's identity: an Ed25519 public key, written as 64 hexadecimal digits.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MemberKey(pub [u8; 32]);

/// A community's 20-byte id, which begins each of its packets. As text it is 40 hexadecimal digits.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct CommunityId(pub [u8; 20]);

/// The 20-byte hash of a member's key.
pub(crate) type MemberId = [u8; 20];

fn digest(parts: &[&[u8]]) -> [u8; 20] {
    let hash = blake3::hash(&parts.concat());
    std::array::from_fn(|index| hash.as_bytes()[index])
}

impl MemberKey {
    pub(crate) fn id(&self) -> MemberId {
        digest(&[&self.0])
    }
}

impl CommunityId {
    /// The id of the community with this master and name.
    #[must_use]
    pub fn of(master: MemberKey, name: &str) -> Self {
        Self(digest(&[b"community", &master.0, name.as_bytes()]))
    }
}

macro_rules! hexadecimal {
    ($name:ident, $bytes:literal) => {
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0.iter().map(|byte| format!("{byte:02x}")).collect::<String>())
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{self:.8}")
            }
        }

        impl FromStr for $name {
            type Err = String;

            fn from_str(text: &str) -> Result<Self, String> {
                let digits: Option<Vec<u32>> = text.trim().chars().map(|digit| digit.to_digit(16)).collect();
                let digits = digits.filter(|digits| digits.len() == 2 * $bytes);
                let digits = digits.ok_or_else(|| format!("expected {} hexadecimal digits", 2 * $bytes))?;
                Ok(Self(std::array::from_fn(|index| (digits[2 * index] << 4 | digits[2 * index + 1]) as u8)))
            }
        }
    };
}

hexadecimal!(MemberKey, 32);
hexadecimal!(CommunityId, 20);
