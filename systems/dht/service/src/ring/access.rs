//! A ring's admission policy: open, by allow list, or by invitation.

use std::fmt;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::str::FromStr;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use rumormill_cli::token::is_exposed;
use rumormill_net::{AdmissionPolicy, CapabilityChain, CapabilityError, Identity, PeerKey, Refusal, Right};
use serde::{Deserialize, Serialize};

use super::restore::Origin;
use super::{Contact, RingError, Settings};

/// The file that stores a node's capability chain. Its presence keeps the ring closed across restarts.
const FILE: &str = "pass";

/// The folder of a node's database, which exists from its first start.
const DATABASE: &str = "disk";

/// The prefix that makes an invitation recognizable.
const PREFIX: &str = "rmi1.";

/// Maximum length of an encoded invitation.
const INVITATION_MAX: usize = 4_096;

/// Which nodes may join a ring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Access {
    /// A closed ring stays closed. Any other is open on loopback. Beyond loopback, a new ring is closed, and a node
    /// that belongs to an open ring or looks for one does not start.
    #[default]
    Automatic,
    /// Any node may join, and any client if the node has no token. A node of a closed ring does not start with this.
    Open,
    /// Only nodes that this node has invited, directly or through other invited nodes.
    Closed,
    /// Members of the closed ring that issued this invitation.
    Invited(Box<Invitation>),
    /// Allow list: the nodes with these keys.
    Listed(Vec<PeerKey>),
}

/// An invitation to a ring: a bearer capability, and the contacts to join through.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// The capability.
    pub right: rumormill_net::Invitation,
    /// Members of the ring.
    pub contacts: Vec<Contact>,
}

/// The error for text that is not a valid invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid invitation; an invitation begins with {PREFIX}, and `rumormill ring invite` creates one")]
pub struct InvitationError;

impl Invitation {
    /// Returns whether `text` starts with the invitation prefix.
    #[must_use]
    pub fn is_meant(text: &str) -> bool {
        text.trim().starts_with(PREFIX)
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = postcard::to_vec(self).map_err(|_| fmt::Error)?;
        write!(f, "{PREFIX}{}", BASE64_URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Invitation {
    type Err = InvitationError;

    fn from_str(text: &str) -> Result<Self, InvitationError> {
        let text = text.trim().strip_prefix(PREFIX).ok_or(InvitationError)?;
        if text.len() > INVITATION_MAX {
            return Err(InvitationError);
        }
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).map_err(|_| InvitationError)?;
        match postcard::take_from_bytes(&bytes) {
            Ok((invitation, [])) => Ok(invitation),
            _ => Err(InvitationError),
        }
    }
}

/// Returns the access of a node with these settings. It is [`Access::Automatic`] only for an open ring on loopback.
pub(super) fn choose(settings: &Settings, joins: bool, origin: Option<Origin>) -> Result<Access, RingError> {
    let refuse = |why: String| Err(RingError::Unsafe(why));
    let (folder, chain) = (settings.folder.display(), settings.folder.join(FILE));
    match settings.access {
        Access::Open if chain.exists() => {
            return refuse(format!(
                "{folder} belongs to a closed ring; leave out --open, or to open the ring, delete {} and that file of \
                 every other node",
                chain.display()
            ));
        }
        Access::Automatic if chain.exists() => return Ok(Access::Closed),
        Access::Automatic => {}
        _ => return Ok(settings.access.clone()),
    }
    let exposed = settings.advertise.into_iter().chain([settings.listen]).find(|&address| is_exposed(address));
    let why = match exposed {
        _ if origin.is_some_and(|origin| origin.is_restricted) => format!("{folder} is from a backup of a closed ring"),
        Some(address) => format!("other machines can reach {address}"),
        None => return Ok(Access::Automatic),
    };
    if origin.is_none() && settings.folder.join(DATABASE).exists() {
        return refuse(format!(
            "{why}, and {folder} belongs to a ring that is not closed; to close it, start one node with --closed and \
             the others with --join and an invitation from `rumormill ring invite`; or give all nodes --allow FILE, \
             or --open to admit anyone"
        ));
    }
    if joins {
        return refuse(format!(
            "{why}, and this node has no invitation to the ring that it looks for; use --join with one from \
             `rumormill ring invite`, --allow FILE, --closed for the first node of a new ring, or --open to admit \
             anyone"
        ));
    }
    Ok(Access::Closed)
}

/// Builds and persists the node's admission policy. Returns `None` if the ring is open or has an allow list.
pub(super) fn admission(
    access: &Access,
    folder: &Path,
    identity: &Identity,
) -> Result<Option<AdmissionPolicy>, RingError> {
    let pass = match access {
        Access::Listed(_) => return Ok(None),
        Access::Invited(invitation) => Some(invitation.right.accept(identity.key())?),
        Access::Automatic | Access::Open | Access::Closed => {
            let stored = stored(folder)?;
            stored.or((*access == Access::Closed).then(|| CapabilityChain::founder(identity.key())))
        }
    };
    if let Some(pass) = &pass {
        // An unusable invitation must not replace the chain in the folder.
        let usable = AdmissionPolicy::new(pass.clone()).check(pass, &identity.key(), Right::Write);
        usable.map_err(|error| RingError::Pass(format!("cannot join: {}", Refusal::from(&error))))?;
        store(folder, pass).map_err(|error| RingError::Pass(format!("cannot save the capability chain: {error}")))?;
    }
    Ok(pass.map(AdmissionPolicy::new))
}

fn stored(folder: &Path) -> Result<Option<CapabilityChain>, RingError> {
    let path = folder.join(FILE);
    match fs::read(&path) {
        Ok(bytes) => Ok(Some(CapabilityChain::decode(&bytes)?)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(RingError::Pass(format!("cannot read {}: {error}", path.display()))),
    }
}

fn store(folder: &Path, pass: &CapabilityChain) -> std::io::Result<()> {
    rumormill_fs::replace(&folder.join(FILE), pass.encode())
}

impl From<CapabilityError> for RingError {
    fn from(error: CapabilityError) -> Self {
        Self::Pass(error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use rumormill_net::Granted;

    use super::*;

    #[test]
    fn admission_by_invitation_survives_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let [founder, guest] = [1, 2].map(|seed| Identity::from_seed(&[seed; 32]));
        let pass = CapabilityChain::founder(founder.key());
        let granted = Granted { right: Right::Write, until: u64::MAX };
        let contact = Contact { key: founder.key(), address: ([127, 0, 0, 1], 7300).into() };
        let right = rumormill_net::Invitation::new(&pass, &founder, granted, 0).unwrap();
        let invitation = Invitation { right, contacts: vec![contact] };
        let text = invitation.to_string();
        assert!(Invitation::is_meant(&text) && text.parse() == Ok(invitation.clone()));
        for wrong in ["", "rmi1.", "rmi1.AAAA", &text[5..], &text[..text.len() - 2]] {
            assert_eq!(wrong.parse::<Invitation>(), Err(InvitationError), "{wrong}");
        }

        let invited = Access::Invited(Box::new(invitation));
        let own = admission(&invited, folder.path(), &guest).unwrap().unwrap();
        assert_eq!(own.own().network(), founder.key());
        // The next start needs no invitation.
        let again = admission(&Access::Automatic, folder.path(), &guest).unwrap().unwrap();
        assert_eq!(again.own(), own.own());
        assert!(admission(&Access::Listed(Vec::new()), folder.path(), &guest).unwrap().is_none());
    }

    #[test]
    fn only_closed_rings_have_an_admission_policy() {
        let folder = tempfile::tempdir().unwrap();
        let founder = Identity::from_seed(&[1; 32]);
        assert!(admission(&Access::Open, folder.path(), &founder).unwrap().is_none());
        let own = admission(&Access::Closed, folder.path(), &founder).unwrap().unwrap();
        assert_eq!(*own.own(), CapabilityChain::founder(founder.key()));
        fs::write(folder.path().join(FILE), "no pass").unwrap();
        assert!(
            admission(&Access::Open, folder.path(), &founder)
                .unwrap_err()
                .to_string()
                .contains("malformed capability chain")
        );
    }
}
