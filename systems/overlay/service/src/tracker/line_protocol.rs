//! Serves the line protocol over TCP. A stalled or misbehaving client does not block others.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rumormill_overlay_protocol::tracker::{LINE_BYTES, Packet, Reason, Reply};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::AbortHandle;
use tokio::time::timeout;

use super::journal::What;
use super::{AUTH, Shared, UNAUTHORIZED};
use rumormill_service::tcp;

/// Maximum number of concurrent connections. Beyond this limit, the oldest is closed.
const CONNECTIONS_MAX: usize = 4_096;

/// The timeout for reading a request line, and for writing a response.
const IO_TIMEOUT: Duration = Duration::from_secs(60);

/// Accepts and serves nodes' connections until the future is dropped.
pub(super) async fn serve(listener: TcpListener, shared: Arc<Shared>) {
    let open: Arc<Mutex<BTreeMap<u64, AbortHandle>>> = Arc::default();
    let all = || open.lock().unwrap_or_else(PoisonError::into_inner);
    for number in 0..u64::MAX {
        let stream = tcp::accept(&listener).await;
        let (shared, others) = (Arc::clone(&shared), Arc::clone(&open));
        let (begin, begun) = tokio::sync::oneshot::channel();
        let task = tokio::spawn(async move {
            // Wait until this task is in `open`. If it finished before that, its entry would never be removed.
            let _ = begun.await;
            if let Err(error) = serve_connection(stream, &shared).await {
                tracing::debug!(%error, "a node disconnected");
            }
            others.lock().unwrap_or_else(PoisonError::into_inner).remove(&number);
        });
        let mut all = all();
        all.insert(number, task.abort_handle());
        if all.len() > CONNECTIONS_MAX.min(rumormill_service::descriptors::OTHER.available_permits())
            && let Some((_, oldest)) = all.pop_first()
        {
            oldest.abort();
        }
        let _ = begin.send(());
    }
}

/// Responds to each line until either side closes the connection.
async fn serve_connection(stream: TcpStream, shared: &Shared) -> io::Result<()> {
    let from = stream.peer_addr()?.ip().to_canonical().to_string();
    let mut stream = BufReader::new(stream);
    let mut is_authorized = shared.token.is_none();
    loop {
        let mut bytes = Vec::new();
        // Allow for CR LF, and one more byte to detect an overlong line.
        let mut limited = (&mut stream).take(LINE_BYTES as u64 + 3);
        if timeout(IO_TIMEOUT, limited.read_until(b'\n', &mut bytes)).await?? == 0 {
            return Ok(());
        }
        let line = read(&bytes);
        // Handle the authentication line here, so that the access token is never written to the journal.
        if let Some(sent) = line.as_ref().ok().and_then(|line| line.strip_prefix(AUTH)) {
            is_authorized = shared.token.is_none_or(|token| token.matches(sent.as_bytes()));
            continue;
        }
        if !is_authorized {
            timeout(IO_TIMEOUT, stream.write_all(format!("{UNAUTHORIZED}\r\n").as_bytes())).await??;
            return timeout(IO_TIMEOUT, stream.shutdown()).await?;
        }
        let reply = match line {
            Ok(line) => shared.apply(What::Line { from: from.clone(), line }),
            Err(reason) => Reply { lines: vec![Packet::Refused(reason)], close: true },
        };
        if reply.lines.contains(&Packet::Refused(Reason::Syntax)) {
            shared.syntax_log.warn(&from, &bytes, shared.now());
        }
        let text: String = reply.lines.iter().map(|line| format!("{line}\r\n")).collect();
        timeout(IO_TIMEOUT, stream.write_all(text.as_bytes())).await??;
        if reply.close {
            return timeout(IO_TIMEOUT, stream.shutdown()).await?;
        }
    }
}

/// Decodes a line and strips its terminator.
fn read(line: &[u8]) -> Result<String, Reason> {
    let line =
        line.strip_suffix(b"\n").ok_or(if line.len() > LINE_BYTES { Reason::TooLong } else { Reason::Syntax })?;
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    String::from_utf8(line.to_vec()).map_err(|_| Reason::Syntax)
}
