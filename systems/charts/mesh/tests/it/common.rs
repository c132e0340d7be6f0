//! Test helpers: a real RabbitMQ broker and the messages received through it.

use std::time::Duration;

pub use crate::rabbit::Rabbit;
use rumormill_mesh::{Listener, ListenerEvent};
use tokio::time::timeout;

/// Waits for the first event that `wanted` accepts.
pub async fn wait_for_event<T>(listener: &mut Listener, mut wanted: impl FnMut(ListenerEvent) -> Option<T>) -> T {
    let incoming = async {
        loop {
            let incoming = listener.next().await.unwrap();
            if let ListenerEvent::Away(error) = &incoming {
                eprintln!("{error}");
            }
            if let Some(found) = wanted(incoming) {
                return found;
            }
        }
    };
    timeout(Duration::from_secs(30), incoming).await.expect("timed out waiting for the event")
}

/// Accepts the event that reports a connection.
pub fn is_connected(incoming: ListenerEvent) -> Option<()> {
    (incoming == ListenerEvent::Here).then_some(())
}
