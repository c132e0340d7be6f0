//! Serves HTTP connections, with limits on their number and idle time.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use crate::{descriptors, tcp};

/// The connection limits of an HTTP server.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The maximum number of concurrent connections. Further ones wait to be accepted.
    pub connections: usize,
    /// The timeout for a request's header, which is also the idle timeout of a connection.
    pub head_within: Duration,
}

/// The default limits.
pub const USUAL: Limits = Limits { connections: 1_024, head_within: Duration::from_secs(30) };

/// Serves clients until the future is dropped.
pub async fn serve(listener: TcpListener, router: Router, limits: Limits) {
    let room = Arc::new(Semaphore::new(limits.connections));
    while let Ok(permit) = Arc::clone(&room).acquire_owned().await
        && let Ok(descriptor) = descriptors::HTTP.acquire().await
    {
        let stream = TokioIo::new(tcp::accept(&listener).await);
        let service = TowerToHyperService::new(router.clone());
        tokio::spawn(async move {
            let mut builder = http1::Builder::new();
            builder.timer(TokioTimer::new()).header_read_timeout(limits.head_within);
            if let Err(error) = builder.serve_connection(stream, service).await {
                tracing::debug!(%error, "a client disconnected");
            }
            drop((permit, descriptor));
        });
    }
}

#[cfg(test)]
mod tests {
    use axum::body::Bytes;
    use axum::middleware;
    use axum::routing::post;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpStream;

    use super::*;
    use crate::middleware::read_body;

    const SHORT: Duration = Duration::from_millis(200);

    /// Starts an echo server with this connection limit.
    async fn echo(connections: usize) -> std::net::SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let router = Router::new()
            .route("/", post(async |body: Bytes| body))
            .layer(middleware::from_fn_with_state((SHORT, 1024), read_body));
        tokio::spawn(serve(listener, router, Limits { connections, head_within: SHORT }));
        address
    }

    /// Sends `text` and reads the response until the server closes the connection.
    async fn exchange(stream: &mut TcpStream, text: &str) -> String {
        stream.write_all(text.as_bytes()).await.unwrap();
        let mut exchange = String::new();
        tokio::time::timeout(50 * SHORT, stream.read_to_string(&mut exchange))
            .await
            .expect("the server closes the connection")
            .unwrap();
        exchange
    }

    #[tokio::test]
    async fn slow_and_idle_clients_are_disconnected() {
        let address = echo(9).await;
        let connect = async || TcpStream::connect(address).await.unwrap();
        let complete = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\nwell";
        assert!(
            exchange(&mut connect().await, complete).await.ends_with("well"),
            "an idle connection is closed after the response"
        );
        for head in ["", "POST / HTTP/1.1\r\nHo"] {
            exchange(&mut connect().await, head).await;
        }
        let body = exchange(&mut connect().await, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nwell").await;
        assert!(body.starts_with("HTTP/1.1 408 ") && body.contains("did not arrive within"), "{body}");
    }

    #[tokio::test]
    async fn connections_beyond_the_limit_wait_to_be_accepted() {
        let address = echo(1).await;
        let mut first = TcpStream::connect(address).await.unwrap();
        let mut second = TcpStream::connect(address).await.unwrap();
        let last = "POST / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 4\r\n\r\nwell";
        second.write_all(last.as_bytes()).await.unwrap();
        let mut byte = [0];
        let early = tokio::time::timeout(SHORT / 2, second.read(&mut byte)).await;
        assert!(early.is_err(), "the first connection holds the only permit");
        exchange(&mut first, last).await;
        assert!(exchange(&mut second, "").await.ends_with("well"));
    }
}
