//! Test helpers: a real RabbitMQ broker and the messages received through it.

use std::time::Duration;

pub use crate::rabbit::Rabbit;
use rumormill_mesh::{Listener, ListenerEvent};
use tokio::time::timeout;

/// Waits for the first event that `wanted` accepts.
pub async fn hear<T>(listener: &mut Listener, mut wanted: impl FnMut(ListenerEvent) -> Option<T>) -> T {
    let heard = async {
        loop {
            let heard = listener.next().await.unwrap();
            if let ListenerEvent::Away(error) = &heard {
                eprintln!("{error}");
            }
            if let Some(found) = wanted(heard) {
                return found;
            }
        }
    };
    timeout(Duration::from_secs(30), heard).await.expect("nobody says it")
}

/// Accepts the event that reports a connection.
pub fn is_here(heard: ListenerEvent) -> Option<()> {
    (heard == ListenerEvent::Here).then_some(())
}
