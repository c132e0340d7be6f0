//! One exchange of HTTP/1.1 on a connection of its own. `ureq-proto` writes the request and parses the response.

use std::io;

use ureq_proto::BodyMode;
use ureq_proto::client::state::{RecvBody, RecvResponse};
use ureq_proto::client::{Call, RecvResponseResult, SendRequestResult};
use ureq_proto::http::header::{CONNECTION, CONTENT_LENGTH};
use ureq_proto::http::{HeaderValue, Method, Request, Response, Uri};

use super::tls::Tls;
use super::world::{Socket, World};

/// The most bytes of a request's head.
const HEAD_BYTES_MAX: usize = 64 << 10;

/// The most bytes of a response's body. One that never ends would otherwise fill the memory.
const BODY_BYTES_MAX: usize = 64 << 20;

/// A request that is ready to be sent.
pub(super) struct Encoded {
    url: Uri,
    bytes: Vec<u8>,
    call: Call<RecvResponse>,
}

/// Encodes a request. The error says why it is invalid.
pub(super) fn encode(request: Request<&[u8]>) -> Result<Encoded, String> {
    let (mut head, body) = request.into_parts();
    let url = head.uri.clone();
    let has_body = !body.is_empty() || [Method::POST, Method::PUT, Method::PATCH].contains(&head.method);
    head.headers.insert(CONNECTION, HeaderValue::from_static("close"));
    if has_body {
        head.headers.insert(CONTENT_LENGTH, body.len().into());
    }
    match write(Request::from_parts(head, ()), body, has_body) {
        Ok(Some((bytes, call))) => Ok(Encoded { url, bytes, call }),
        Ok(None) => Err("its headers are too long, or have an `Expect`".into()),
        Err(error) => Err(error.to_string()),
    }
}

type Written = Option<(Vec<u8>, Call<RecvResponse>)>;

fn write(head: Request<()>, body: &[u8], has_body: bool) -> Result<Written, ureq_proto::Error> {
    let mut call = Call::new(head)?;
    if has_body {
        call.force_send_body();
    }
    let mut call = call.proceed();
    let mut bytes = vec![0; HEAD_BYTES_MAX + body.len()];
    let mut length = call.write(&mut bytes[..HEAD_BYTES_MAX])?;
    let call = match call.proceed()? {
        Some(SendRequestResult::RecvResponse(call)) => Some(call),
        Some(SendRequestResult::SendBody(mut call)) => {
            length += call.write(body, &mut bytes[length..])?.1;
            call.proceed()
        }
        _ => None,
    };
    bytes.truncate(length);
    Ok(call.map(|call| (bytes, call)))
}

/// Sends a request, and returns its whole response.
pub(super) async fn exchange(world: &World, request: Encoded) -> io::Result<Response<Vec<u8>>> {
    let Encoded { url, bytes, mut call } = request;
    let mut connection = Connection::open(world, &url).await?;
    connection.write_all(&bytes).await?;
    let head = loop {
        let (used, head) = call.try_response(&connection.input, false).map_err(io::Error::other)?;
        connection.input.drain(..used);
        match head {
            Some(head) => break head,
            None if used > 0 || connection.read_more().await? => {}
            None => return Err(io::Error::other("the connection is closed without an answer")),
        }
    };
    let body = match call.proceed() {
        Some(RecvResponseResult::RecvBody(call)) => connection.read_body(call).await?,
        _ => Vec::new(),
    };
    Ok(head.map(|()| body))
}

struct Connection {
    socket: Socket,
    tls: Option<Tls>,
    /// The bytes that have come, and are not parsed yet.
    input: Vec<u8>,
}

impl Connection {
    async fn open(world: &World, url: &Uri) -> io::Result<Self> {
        let name = url.host().unwrap_or_default();
        let is_secure = url.scheme_str() == Some("https");
        let socket = Socket::connect(world, name, url.port_u16().unwrap_or(if is_secure { 443 } else { 80 })).await?;
        let tls = if is_secure { Some(Tls::connect(&socket, name).await?) } else { None };
        Ok(Self { socket, tls, input: Vec::new() })
    }

    async fn write_all(&mut self, data: &[u8]) -> io::Result<()> {
        match &mut self.tls {
            Some(tls) => tls.write_all(&self.socket, data).await,
            None => self.socket.write_all(data).await,
        }
    }

    /// Adds to `input`. Returns false if the peer has closed the connection.
    async fn read_more(&mut self) -> io::Result<bool> {
        let before = self.input.len();
        match &mut self.tls {
            Some(tls) => self.input.extend(tls.read(&self.socket).await?),
            None => self.input.extend_from_slice(&self.socket.read().await?),
        }
        Ok(self.input.len() > before)
    }

    async fn read_body(&mut self, mut call: Call<RecvBody>) -> io::Result<Vec<u8>> {
        let ends_with_connection = call.body_mode() == BodyMode::CloseDelimited;
        let mut body = Vec::new();
        while body.len() <= BODY_BYTES_MAX {
            let start = body.len();
            body.resize(start + self.input.len(), 0);
            let (used, decoded) = call.read(&self.input, &mut body[start..]).map_err(io::Error::other)?;
            self.input.drain(..used);
            body.truncate(start + decoded);
            if !ends_with_connection && call.can_proceed() {
                return Ok(body);
            }
            if used == 0 && !self.read_more().await? {
                let is_whole = ends_with_connection || call.is_ended_chunked();
                return if is_whole { Ok(body) } else { Err(io::Error::other("the answer is cut short")) };
            }
        }
        Err(io::Error::other(format!("the answer has more than {} MiB", BODY_BYTES_MAX >> 20)))
    }
}
