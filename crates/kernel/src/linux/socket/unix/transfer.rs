//! The messages of Unix sockets, with their descriptors and credentials.
//!
//! Unlike Linux, this does not collect sockets that only messages in each other keep open.

use libc::{ENOTCONN, SCM_CREDENTIALS, SCM_RIGHTS, SOCK_STREAM, SOL_SOCKET};

use super::{PASSES_CREDENTIALS, Unix, credentials_of, encode};
use crate::linux::abi::PeerCredentials;
use crate::linux::prelude::*;
use crate::linux::socket::{Control, Incoming, Outgoing};
use crate::net::DEFAULT_BUFFER;

/// What each message takes of its sender's buffer besides its data.
const MESSAGE_OVERHEAD: usize = 768;

/// A stream is sent in pieces of this size, each of which frees its space once it has been read.
const PIECE_BYTES: usize = 36_544;

/// Linux's `SCM_MAX_FD`.
const FILES_MAX: usize = 253;

#[derive(Clone)]
pub struct Message {
    data: Vec<u8>,
    consumed: usize,
    sender: FileId,
    sender_name: Vec<u8>,
    credentials: PeerCredentials,
    /// With a reference to each.
    files: Vec<FileId>,
}

impl Message {
    pub fn unread(&self) -> &[u8] {
        &self.data[self.consumed..]
    }
}

impl Kernel {
    fn send_buffer(&self, file: FileId) -> usize {
        self.option::<u32>(file, (SOL_SOCKET, libc::SO_SNDBUF)).map_or(DEFAULT_BUFFER, |bytes| bytes as usize)
    }

    /// Linux calls a socket writable while it uses at most a quarter of its buffer.
    pub(super) fn has_much_room(&self, file: FileId) -> bool {
        self.open.sockets.unix[file].sent_bytes <= self.send_buffer(file) / 4
    }

    pub(super) fn discard(&mut self, message: Message) {
        if let Some(sender) = self.open.sockets.unix.get_mut(&message.sender) {
            sender.sent_bytes -= message.data.len() + MESSAGE_OVERHEAD;
            if self.has_much_room(message.sender) {
                self.notify(message.sender, Events::WRITABLE);
            }
        }
        for file in message.files {
            self.release_file(file);
        }
    }
}

fn attachments(cx: &Context<'_>, control: &[Control]) -> Result<(Vec<FileId>, PeerCredentials)> {
    let mut files = Vec::new();
    let mut credentials = credentials_of(cx);
    for Control { key: (_, kind), data } in control.iter().filter(|control| control.key.0 == SOL_SOCKET) {
        match *kind {
            SCM_RIGHTS => {
                for fd in data.as_chunks::<{ size_of::<Fd>() }>().0 {
                    files.push(cx.any_file(abi::parse(fd)?)?.id);
                }
            }
            SCM_CREDENTIALS => {
                credentials = abi::parse(data)?;
                let own = cx.credentials();
                let is_true = own.user.includes(credentials.user) && own.group.includes(credentials.group);
                ensure(cx.is_root() || is_true && credentials.pid == cx.pid, EPERM)?;
            }
            _ => return Err(EINVAL.into()),
        }
    }
    ensure(files.len() <= FILES_MAX, EINVAL)?;
    Ok((files, credentials))
}

fn receiver_of(cx: &mut Context<'_>, socket: Unix, file: File, to: &[u8]) -> Result<FileId> {
    let endpoint = cx.kernel.endpoint(file.id);
    if socket.style == SOCK_STREAM {
        ensure(to.is_empty(), if endpoint.peer.is_some() { libc::EISCONN } else { EOPNOTSUPP })?;
    } else if let Some(errno) = endpoint.error.take() {
        return Err(errno.into());
    }
    let is_addressed = !to.is_empty() && !socket.has_connections();
    ensure(is_addressed || endpoint.peer.is_some(), ENOTCONN)?;
    ensure(!endpoint.is_write_shut, EPIPE)?;
    let receiver = if is_addressed { Some(socket.find(cx, to)?) } else { cx.kernel.live_peer(file.id) };
    let Some(receiver) = receiver else {
        // A datagram socket learns only now that its peer is gone, and drops what that had sent.
        cx.kernel.endpoint(file.id).peer = None;
        for message in std::mem::take(&mut cx.kernel.endpoint(file.id).inbox) {
            cx.kernel.discard(message);
        }
        return Err(libc::ECONNREFUSED.into());
    };
    ensure(cx.kernel.endpoint(receiver).peer.is_none_or(|peer| peer == file.id), EPERM)?;
    ensure(!cx.kernel.endpoint(receiver).is_read_shut, EPIPE)?;
    Ok(receiver)
}

pub fn send(cx: &mut Context<'_>, socket: Unix, file: File, message: Outgoing<'_>) -> Result<usize> {
    let (files, credentials) = attachments(cx, message.control)?;
    let receiver = receiver_of(cx, socket, file, message.to)?;
    let capacity = cx.kernel.send_buffer(file.id);
    let data = match message.data {
        [] if socket.style == SOCK_STREAM => return Ok(0),
        data if socket.style == SOCK_STREAM => &data[..data.len().min(PIECE_BYTES).min(capacity / 2)],
        data => ensure(data.len() < capacity, libc::EMSGSIZE).map(|()| data)?,
    };
    let sender = cx.kernel.endpoint(file.id);
    if sender.sent_bytes >= capacity {
        return cx.block_sender(file, receiver);
    }
    sender.sent_bytes += data.len() + MESSAGE_OVERHEAD;
    let message = Message {
        data: data.into(),
        consumed: 0,
        sender: file.id,
        sender_name: sender.name.clone(),
        credentials,
        files,
    };
    for passed in &message.files {
        cx.kernel.retain_file(*passed);
    }
    cx.kernel.endpoint(receiver).inbox.push_back(message);
    cx.kernel.notify(receiver, Events::READABLE);
    Ok(data.len())
}

pub fn receive(cx: &mut Context<'_>, socket: Unix, file: File, length: usize, peeks: bool) -> Result<Incoming> {
    let is_stream = socket.style == SOCK_STREAM;
    let wants_credentials = cx.kernel.has_option(file.id, PASSES_CREDENTIALS);
    let endpoint = cx.kernel.endpoint(file.id);
    ensure(endpoint.peer.is_some() || !socket.has_connections(), if is_stream { EINVAL } else { ENOTCONN })?;
    if let Some(errno) = endpoint.error.take_if(|_| !is_stream || endpoint.inbox.is_empty()) {
        return Err(errno.into());
    }
    let Some(first) = endpoint.inbox.front() else {
        let has_ended = endpoint.is_read_shut && (socket.has_connections() || file.is_blocking());
        return if has_ended { Ok(Incoming::default()) } else { cx.block_receiver(file) };
    };
    let credentials = bytes_of(&first.credentials).to_vec();
    let from = if first.sender_name.is_empty() { Vec::new() } else { encode(&first.sender_name) };
    let mut incoming = Incoming { from, ..Incoming::default() };

    // unix(7): a read of a stream ends after the message that has descriptors, and before one with other credentials.
    let mut finished = 0;
    for message in
        endpoint.inbox.iter_mut().take_while(|it| !wants_credentials || bytes_of(&it.credentials) == credentials)
    {
        let taken = message.unread().len().min(if is_stream { length - incoming.data.len() } else { usize::MAX });
        incoming.data.extend(&message.unread()[..taken]);
        incoming.files.clone_from(&message.files);
        if !peeks {
            message.files.clear();
            message.consumed += taken;
            finished += usize::from(message.unread().is_empty());
        }
        if !is_stream || incoming.data.len() == length || !incoming.files.is_empty() {
            break;
        }
    }
    for message in endpoint.inbox.drain(..finished).collect::<Vec<_>>() {
        cx.kernel.discard(message);
    }
    for passed in incoming.files.iter().filter(|_| peeks) {
        cx.kernel.retain_file(*passed);
    }
    if wants_credentials {
        incoming.control.push(Control { key: (SOL_SOCKET, SCM_CREDENTIALS), data: credentials });
    }
    Ok(incoming)
}
