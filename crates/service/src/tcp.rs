//! Accepts TCP connections from clients.

use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};

/// The delay after a failed accept, for example when there are no free file descriptors.
const PAUSE: Duration = Duration::from_millis(50);

/// The idle time before TCP keepalive probes start (Redis's default). They free the connections of dead clients.
const KEEPALIVE_AFTER: Duration = Duration::from_secs(300);

/// Accepts the next connection, retrying after errors.
pub async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                let alive = TcpKeepalive::new().with_time(KEEPALIVE_AFTER);
                let set = stream.set_nodelay(true).and_then(|()| SockRef::from(&stream).set_tcp_keepalive(&alive));
                if let Err(error) = set {
                    // The client has already disconnected, which the first read will report.
                    tracing::debug!(%error, "cannot set a connection's options");
                }
                return stream;
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}
