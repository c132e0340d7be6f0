//! Former names of public items, kept as deprecated aliases.

use crate::{ChartDescriptor, Message, Publisher, Stamp, TraceAdapter, fuzz_batch};

/// The former name of [`crate::Transport`].
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use crate::Transport as Carrier;

/// The former name of [`TraceAdapter`].
#[deprecated(note = "renamed to `TraceAdapter`")]
pub type Chronicle = TraceAdapter;

/// The former name of [`crate::ListenerEvent`].
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use crate::ListenerEvent as Heard;

/// The former name of [`ChartDescriptor`].
#[deprecated(note = "renamed to `ChartDescriptor`")]
pub type Portrait = ChartDescriptor;

/// The former name of [`Message`].
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use crate::Message as Said;

/// The former name of [`Publisher`].
#[deprecated(note = "renamed to `Publisher`")]
pub type Speaker = Publisher;

/// The former name of [`crate::SnoopEvent`].
#[doc(hidden)] // A re-export, because variants cannot be imported through a type alias.
pub use crate::SnoopEvent as Told;

/// The former name of [`fuzz_batch`].
#[deprecated(note = "renamed to `fuzz_batch`")]
pub fn fuzz_parcel(bytes: &[u8]) {
    fuzz_batch(bytes);
}

impl Publisher {
    /// The former name of [`Publisher::publish`].
    #[deprecated(note = "renamed to `publish`")]
    pub async fn say(&self, key: impl Into<String>, message: &Message) {
        self.publish(key, message).await;
    }

    /// The former name of [`Publisher::publish_stamped`].
    #[deprecated(note = "renamed to `publish_stamped`")]
    pub async fn say_as(&self, key: impl Into<String>, message: &Message, stamp: Option<&Stamp>) {
        self.publish_stamped(key, message, stamp).await;
    }
}
