//! Former names of public items, kept as deprecated aliases.

use crate::{
    ChartDescriptor, ListenerEvent, Message, Publisher, SnoopEvent, Stamp, TraceAdapter, Transport, fuzz_batch,
};

/// The former name of [`Transport`].
#[deprecated(note = "renamed to `Transport`")]
pub type Carrier = Transport;

/// The former name of [`TraceAdapter`].
#[deprecated(note = "renamed to `TraceAdapter`")]
pub type Chronicle = TraceAdapter;

/// The former name of [`ListenerEvent`].
#[deprecated(note = "renamed to `ListenerEvent`")]
pub type Heard = ListenerEvent;

/// The former name of [`ChartDescriptor`].
#[deprecated(note = "renamed to `ChartDescriptor`")]
pub type Portrait = ChartDescriptor;

/// The former name of [`Message`].
#[deprecated(note = "renamed to `Message`")]
pub type Said = Message;

/// The former name of [`Publisher`].
#[deprecated(note = "renamed to `Publisher`")]
pub type Speaker = Publisher;

/// The former name of [`SnoopEvent`].
#[deprecated(note = "renamed to `SnoopEvent`")]
pub type Told = SnoopEvent;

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
