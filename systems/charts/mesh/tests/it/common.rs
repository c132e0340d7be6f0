//! A real RabbitMQ, and what is heard through it.

use std::time::Duration;

pub use crate::rabbit::Rabbit;
use rumormill_mesh::{Heard, Listener};
use tokio::time::timeout;

/// Waits for something that a network says.
pub async fn hear<T>(listener: &mut Listener, mut wanted: impl FnMut(Heard) -> Option<T>) -> T {
    let heard = async {
        loop {
            let heard = listener.next().await.unwrap();
            if let Heard::Away(error) = &heard {
                eprintln!("{error}");
            }
            if let Some(found) = wanted(heard) {
                return found;
            }
        }
    };
    timeout(Duration::from_secs(30), heard).await.expect("nobody says it")
}

/// The broker is there.
pub fn is_here(heard: Heard) -> Option<()> {
    (heard == Heard::Here).then_some(())
}
