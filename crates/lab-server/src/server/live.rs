//! The WebSocket that streams a run's live updates or its playback to a browser client.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::{CloseFrame, Message, WebSocket, close_code};
use serde_json::json;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

use super::Lab;
use super::client_message::ClientMessage;
use crate::playback::{Player, Target, TickResult};
use crate::run_manager::Found;
use crate::view::{View, Watcher};

/// Maximum number of concurrently connected browser clients.
pub(crate) const PAGES_MAX: usize = 64;

/// Maximum size of a client message.
pub(crate) const MESSAGE_BYTES_MAX: usize = 4096;

/// Maximum number of client messages handled in one batch.
const CLIENT_MESSAGES_MAX: usize = 256;

/// Minimum interval between frames, which limits a browser client to 20 frames per second.
const FRAME_GAP: Duration = Duration::from_millis(50);

/// The bandwidth limit per browser client.
const BYTES_PER_SECOND: f64 = 1_000_000.0;

/// A browser client is disconnected if a send to it blocks for longer than this.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// One connected browser client and its position in the run.
pub(super) struct Page {
    lab: Arc<Lab>,
    found: Arc<Found>,
    source: Source,
    /// The peer groups that the browser client has expanded.
    focus: Vec<u32>,
    /// Whether the client must be sent the live view's `hello` message before its next frame.
    needs_hello: bool,
    /// When playback last advanced, or a client message was last handled.
    ticked: Instant,
}

enum Source {
    /// The run's latest state.
    Live(Watcher),
    /// A position in the recording.
    Playback(Box<Player>),
    /// A placeholder while the player is in use on a blocking thread.
    Detached,
}

impl Page {
    /// Creates the state of a browser client that follows the live run.
    pub fn new(lab: Arc<Lab>, found: Found) -> Self {
        let watcher = found.view().watch();
        Self {
            lab,
            found: Arc::new(found),
            source: Source::Live(watcher),
            focus: Vec::new(),
            needs_hello: true,
            ticked: Instant::now(),
        }
    }

    /// Streams frames to the browser client and handles its messages, until it disconnects or the lab shuts down.
    pub async fn serve(mut self, mut socket: WebSocket, mut is_closing: watch::Receiver<bool>) {
        let mut next = Instant::now();
        loop {
            tokio::select! {
                () = close(&mut is_closing) => return self.close_gracefully(socket).await,
                message = socket.recv() => {
                    let Some(client_messages) = client_messages(message, &mut socket).await else { return };
                    for message in self.handle_messages(client_messages).await {
                        if !send(&mut socket, message).await {
                            return;
                        }
                    }
                },
                () = sleep_until(next) => {
                    let Some(messages) = self.advance().await else { return };
                    let bytes: usize = messages.iter().map(String::len).sum();
                    for message in messages {
                        if !send(&mut socket, message).await {
                            return;
                        }
                    }
                    next = Instant::now() + FRAME_GAP.max(Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND));
                }
            }
        }
    }

    /// Advances playback, unless paused, and returns the messages to send. Returns `None` on an internal error.
    async fn advance(&mut self) -> Option<Vec<String>> {
        let passed = self.ticked.elapsed();
        self.ticked = Instant::now();
        if matches!(&self.source, Source::Playback(player) if player.is_playing())
            && self.with_player(move |player| player.tick(passed)).await? == TickResult::CaughtUp
        {
            self.go_live();
        }
        Some(self.pending_messages())
    }

    fn pending_messages(&mut self) -> Vec<String> {
        let (hello, frame) = match &mut self.source {
            Source::Live(watcher) => {
                let hello = std::mem::take(&mut self.needs_hello).then(|| watcher.hello());
                (hello, watcher.frame())
            }
            Source::Playback(player) => (player.hello(), player.frame()),
            Source::Detached => (None, None),
        };
        hello.into_iter().chain(frame).collect()
    }

    /// Handles the browser client's messages and returns an error frame for each failure.
    async fn handle_messages(&mut self, client_messages: Vec<Result<ClientMessage, String>>) -> Vec<String> {
        let mut messages = Vec::new();
        for client_message in drop_superseded(client_messages) {
            let result = match client_message {
                Ok(client_message) => self.handle_message(client_message).await,
                Err(problem) => Err(problem),
            };
            messages.extend(result.err().map(|problem| self.problem(&problem)));
        }
        self.ticked = Instant::now();
        messages
    }

    async fn handle_message(&mut self, client_message: ClientMessage) -> Result<(), String> {
        match (&mut self.source, client_message) {
            (_, ClientMessage::Focus(groups)) => {
                self.focus.clone_from(&groups);
                match &mut self.source {
                    Source::Live(watcher) => watcher.focus(&groups),
                    Source::Playback(player) => player.focus(&groups),
                    Source::Detached => {}
                }
                Ok(())
            }
            (Source::Live(_), ClientMessage::Live) => Ok(()),
            (Source::Playback(_) | Source::Detached, ClientMessage::Live) => {
                self.go_live();
                Ok(())
            }
            (Source::Live(_), client_message) => self.enter_playback(client_message).await,
            (Source::Playback(_) | Source::Detached, client_message) => self
                .with_player(move |player| client_message.apply(player))
                .await
                .unwrap_or(Err("internal error".into())),
        }
    }

    /// Switches from live to playback at the current time, then applies the message. Stays live if either step fails.
    async fn enter_playback(&mut self, client_message: ClientMessage) -> Result<(), String> {
        let here = self.found.view().lock().clock();
        let (found, focus) = (Arc::clone(&self.found), self.focus.clone());
        let entered = self.lab.work(move |lab| {
            let playback = lab.manager.playback(&found).map_err(|error| error.to_string())?;
            let playback = playback.ok_or("this run is not recorded, so it cannot be played back")?;
            let line = found.view().lock().run().clone();
            let mut player = Player::new(playback, line);
            player.focus(&focus);
            if !client_message.is_jump() {
                player.seek(Target::Time(here))?;
            }
            client_message.apply(&mut player)?;
            Ok::<_, String>(Box::new(player))
        });
        self.source = Source::Playback(entered.await.map_err(|_| "internal error")??);
        Ok(())
    }

    fn go_live(&mut self) {
        let watcher = self.found.view().watch();
        watcher.focus(&self.focus);
        (self.source, self.needs_hello) = (Source::Live(watcher), true);
    }

    /// Calls `work` with the player on a blocking thread. Returns `None` if there is no player or `work` panics.
    async fn with_player<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Player) -> T + Send + 'static,
    ) -> Option<T> {
        let mut player = match std::mem::replace(&mut self.source, Source::Detached) {
            Source::Playback(player) => player,
            other => {
                self.source = other;
                return None;
            }
        };
        let done = crate::blocking::run(move || (work(&mut player), player)).await;
        let (done, player) = done.ok()?;
        self.source = Source::Playback(player);
        Some(done)
    }

    /// Returns a frame with the error of a failed request and the browser client's current position in run time.
    fn problem(&self, problem: &str) -> String {
        let t = match &self.source {
            Source::Live(watcher) => View::clock(&watcher.view().lock()).as_secs_f64(),
            Source::Playback(player) => player.playhead().t,
            Source::Detached => 0.0,
        };
        json!({ "type": "frame", "t": t, "problem": problem }).to_string()
    }

    /// Sends a final frame if the client follows the live run, then closes the socket.
    async fn close_gracefully(mut self, mut socket: WebSocket) {
        if matches!(self.source, Source::Live(_)) {
            for message in self.pending_messages() {
                if !send(&mut socket, message).await {
                    return;
                }
            }
        }
        let close_frame = CloseFrame { code: close_code::AWAY, reason: "the lab is shutting down".into() };
        let _ = timeout(Duration::from_secs(1), socket.send(Message::Close(Some(close_frame)))).await;
    }
}

/// Drops the seeks and steps that a later absolute seek supersedes. Messages queue up while a slow seek runs.
fn drop_superseded(client_messages: Vec<Result<ClientMessage, String>>) -> Vec<Result<ClientMessage, String>> {
    let last_jump =
        client_messages.iter().rposition(|client_message| client_message.as_ref().is_ok_and(ClientMessage::is_jump));
    let is_superseded = |index: usize, client_message: &Result<ClientMessage, String>| {
        last_jump.is_some_and(|last| index < last)
            && client_message.as_ref().is_ok_and(|client_message| client_message.is_jump() || client_message.is_step())
    };
    client_messages
        .into_iter()
        .enumerate()
        .filter(|(index, client_message)| !is_superseded(*index, client_message))
        .map(|(_, client_message)| client_message)
        .collect()
}

/// Receives the browser client's next message and any others already queued; `None` when the client has disconnected.
async fn client_messages(
    first: Option<Result<Message, axum::Error>>,
    socket: &mut WebSocket,
) -> Option<Vec<Result<ClientMessage, String>>> {
    let mut client_messages = Vec::new();
    let mut message = first;
    loop {
        match message {
            None | Some(Err(_) | Ok(Message::Close(_))) => return None,
            Some(Ok(Message::Text(text))) => client_messages.push(ClientMessage::parse(&text)),
            Some(Ok(Message::Binary(_))) => {
                client_messages.push(Err("expected a text message, not a binary one".into()))
            }
            Some(Ok(Message::Ping(_) | Message::Pong(_))) => {}
        }
        if client_messages.len() == CLIENT_MESSAGES_MAX {
            return Some(client_messages);
        }
        message = match timeout(Duration::ZERO, socket.recv()).await {
            Ok(message) => message,
            Err(_) => return Some(client_messages),
        };
    }
}

/// Waits until the lab shuts down.
async fn close(is_closing: &mut watch::Receiver<bool>) {
    let _ = is_closing.wait_for(|&closing| closing).await;
}

async fn send(socket: &mut WebSocket, text: String) -> bool {
    matches!(timeout(SEND_TIMEOUT, socket.send(Message::Text(text.into()))).await, Ok(Ok(())))
}
