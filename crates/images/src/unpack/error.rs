//! The error of reading an image, which keeps apart what has gone wrong and what to do about damage.

use std::fmt::{self, Display};
use std::io;

use serde::{Deserialize, Serialize};

/// Why an image cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageError {
    /// What has gone wrong, and where.
    pub what: String,
    /// Whether the input is not what its format requires. Then `what` has no advice, since the remedy depends on where
    /// the input has come from. `Display` advises to save the image again.
    pub is_damaged: bool,
}

impl ImageError {
    pub(super) fn damage(what: impl Display) -> Self {
        Self { what: what.to_string(), is_damaged: true }
    }

    /// Adds where it has happened.
    pub(super) fn at(self, place: impl Display) -> Self {
        Self { what: format!("{place}: {}", self.what), ..self }
    }
}

impl From<io::Error> for ImageError {
    fn from(error: io::Error) -> Self {
        match error.downcast::<Self>() {
            Ok(ours) => ours,
            Err(other) => Self { what: other.to_string(), is_damaged: false },
        }
    }
}

impl From<ImageError> for String {
    fn from(error: ImageError) -> Self {
        error.to_string()
    }
}

impl Display for ImageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let advice = if self.is_damaged { "; save the image again" } else { "" };
        write!(f, "{}{advice}", self.what)
    }
}

impl std::error::Error for ImageError {}

#[test]
fn damage_is_still_known_after_places_were_added() {
    let error = ImageError::from(super::at("layer 2")(super::damaged("truncated")));
    assert_eq!((error.what.as_str(), error.is_damaged), ("layer 2: truncated", true));
    assert_eq!(error.to_string(), "layer 2: truncated; save the image again");
    let other = ImageError::from(super::at("layer 2")(io::Error::other("no access")));
    assert_eq!(other.to_string(), "layer 2: no access");
}
