//! Helpers for tests that use a real RabbitMQ broker.

use std::time::Duration;

pub use crate::rabbit::Rabbit;
use rumormill_mesh::{Listener, ListenerEvent};
use tokio::time::timeout;

/// Waits for the first event that `wanted` accepts.
pub async fn wait_for_event<T>(listener: &mut Listener, mut wanted: impl FnMut(ListenerEvent) -> Option<T>) -> T {
    let incoming = async {
        loop {
            let incoming = listener.next().await.unwrap();
            if let ListenerEvent::Disconnected(error) = &incoming {
                eprintln!("{error}");
            }
            if let Some(found) = wanted(incoming) {
                return found;
            }
        }
    };
    timeout(Duration::from_secs(30), incoming).await.expect("timed out waiting for the event")
}

/// A `wait_for_event` filter that matches a successful connection.
pub fn is_connected(incoming: ListenerEvent) -> Option<()> {
    (incoming == ListenerEvent::Connected).then_some(())
}
