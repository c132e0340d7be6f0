//! The WebSocket on which a page receives a run's live updates or its playback.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::{CloseFrame, Message, WebSocket, close_code};
use serde_json::json;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

use super::Lab;
use super::client_message::ClientMessage;
use crate::playback::{Player, Target, Ticked};
use crate::run_manager::Found;
use crate::view::{View, Watcher};

/// Maximum number of concurrently connected pages.
pub(crate) const PAGES_MAX: usize = 64;

/// Maximum size of a client message.
pub(crate) const MESSAGE_BYTES_MAX: usize = 4096;

/// Maximum number of client messages handled in one batch.
const CLIENT_MESSAGES_MAX: usize = 256;

/// Minimum interval between frames, which limits a page to 20 frames per second.
const FRAME_GAP: Duration = Duration::from_millis(50);

/// The bandwidth limit per page.
const BYTES_PER_SECOND: f64 = 1_000_000.0;

/// A page that blocks a send for this long is disconnected.
const SEND_TIME: Duration = Duration::from_secs(10);

/// One connected page and its position in the run.
pub(super) struct Page {
    lab: Arc<Lab>,
    found: Arc<Found>,
    scene: Scene,
    /// The peer groups that the page has expanded.
    focus: Vec<u32>,
    /// Whether the live view's `hello` message is due.
    is_new: bool,
    /// The time of the last frame or client message, from which playback advances.
    ticked: Instant,
}

/// The source of a page's frames.
enum Scene {
    /// The run's latest state.
    Present(Watcher),
    /// A position in the recording.
    Playback(Box<Player>),
    /// A placeholder while the player is moved to a blocking thread.
    Away,
}

impl Page {
    /// Creates a page that watches the run's latest state.
    pub fn new(lab: Arc<Lab>, found: Found) -> Self {
        let watcher = found.view().watch();
        Self {
            lab,
            found: Arc::new(found),
            scene: Scene::Present(watcher),
            focus: Vec::new(),
            is_new: true,
            ticked: Instant::now(),
        }
    }

    /// Streams frames to the page and handles its messages, until it disconnects or the lab shuts down.
    pub async fn tell(mut self, mut socket: WebSocket, mut is_closing: watch::Receiver<bool>) {
        let mut next = Instant::now();
        loop {
            tokio::select! {
                () = close(&mut is_closing) => return self.say_goodbye(socket).await,
                word = socket.recv() => {
                    let Some(client_messages) = client_messages(word, &mut socket).await else { return };
                    for word in self.handle_messages(client_messages).await {
                        if !send(&mut socket, word).await {
                            return;
                        }
                    }
                },
                () = sleep_until(next) => {
                    let Some(words) = self.advance().await else { return };
                    let bytes: usize = words.iter().map(String::len).sum();
                    for word in words {
                        if !send(&mut socket, word).await {
                            return;
                        }
                    }
                    next = Instant::now() + FRAME_GAP.max(Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND));
                }
            }
        }
    }

    /// Advances the clock of a playing page and returns the new frames; `None` on an internal error.
    async fn advance(&mut self) -> Option<Vec<String>> {
        let passed = self.ticked.elapsed();
        self.ticked = Instant::now();
        if matches!(&self.scene, Scene::Playback(player) if player.is_playing())
            && self.with_player(move |player| player.tick(passed)).await? == Ticked::Present
        {
            self.go_live();
        }
        Some(self.news())
    }

    /// Returns the pending messages for the page: `hello` if it is due, then a frame of changes.
    fn news(&mut self) -> Vec<String> {
        let (hello, frame) = match &mut self.scene {
            Scene::Present(watcher) => {
                let hello = std::mem::take(&mut self.is_new).then(|| watcher.hello());
                (hello, watcher.frame())
            }
            Scene::Playback(player) => (player.hello(), player.frame()),
            Scene::Away => (None, None),
        };
        hello.into_iter().chain(frame).collect()
    }

    /// Handles the page's messages and returns an error text for each that fails.
    async fn handle_messages(&mut self, client_messages: Vec<Result<ClientMessage, String>>) -> Vec<String> {
        let mut words = Vec::new();
        for client_message in last_of_each(client_messages) {
            let granted = match client_message {
                Ok(client_message) => self.grant(client_message).await,
                Err(problem) => Err(problem),
            };
            words.extend(granted.err().map(|problem| self.problem(&problem)));
        }
        self.ticked = Instant::now();
        words
    }

    async fn grant(&mut self, client_message: ClientMessage) -> Result<(), String> {
        match (&mut self.scene, client_message) {
            (_, ClientMessage::Focus(groups)) => {
                self.focus.clone_from(&groups);
                match &mut self.scene {
                    Scene::Present(watcher) => watcher.focus(&groups),
                    Scene::Playback(player) => player.focus(&groups),
                    Scene::Away => {}
                }
                Ok(())
            }
            (Scene::Present(_), ClientMessage::Live) => Ok(()),
            (Scene::Playback(_) | Scene::Away, ClientMessage::Live) => {
                self.go_live();
                Ok(())
            }
            (Scene::Present(_), client_message) => self.enter_playback(client_message).await,
            (Scene::Playback(_) | Scene::Away, client_message) => {
                self.with_player(move |player| client_message.go(player)).await.unwrap_or(Err("internal error".into()))
            }
        }
    }

    /// Switches from live to playback at the current time, then applies the message. Stays live if its target does not
    /// exist.
    async fn enter_playback(&mut self, client_message: ClientMessage) -> Result<(), String> {
        let here = self.found.view().lock().clock();
        let (found, focus) = (Arc::clone(&self.found), self.focus.clone());
        let entered = self.lab.work(move |lab| {
            let past = lab.manager.past(&found).map_err(|error| error.to_string())?;
            let past = past.ok_or("this run is not recorded, so it cannot be played back")?;
            let line = found.view().lock().run().clone();
            let mut player = Player::new(past, line);
            player.focus(&focus);
            if !client_message.is_jump() {
                player.seek(Target::Time(here))?;
            }
            client_message.go(&mut player)?;
            Ok::<_, String>(Box::new(player))
        });
        self.scene = Scene::Playback(entered.await.map_err(|_| "internal error")??);
        Ok(())
    }

    fn go_live(&mut self) {
        let watcher = self.found.view().watch();
        watcher.focus(&self.focus);
        (self.scene, self.is_new) = (Scene::Present(watcher), true);
    }

    /// Calls `work` with the player on a blocking thread. Returns `None` if there is no player or `work` panics.
    async fn with_player<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Player) -> T + Send + 'static,
    ) -> Option<T> {
        let mut player = match std::mem::replace(&mut self.scene, Scene::Away) {
            Scene::Playback(player) => player,
            other => {
                self.scene = other;
                return None;
            }
        };
        let done = tokio::task::spawn_blocking(move || (work(&mut player), player)).await;
        let (done, player) = done.ok()?;
        self.scene = Scene::Playback(player);
        Some(done)
    }

    /// Returns a frame that reports a failed request and the page's current time.
    fn problem(&self, problem: &str) -> String {
        let t = match &self.scene {
            Scene::Present(watcher) => View::clock(&watcher.view().lock()).as_secs_f64(),
            Scene::Playback(player) => player.place().t,
            Scene::Away => 0.0,
        };
        json!({ "type": "frame", "t": t, "problem": problem }).to_string()
    }

    /// Sends a live page one last frame, then closes the socket.
    async fn say_goodbye(mut self, mut socket: WebSocket) {
        if matches!(self.scene, Scene::Present(_)) {
            for word in self.news() {
                if !send(&mut socket, word).await {
                    return;
                }
            }
        }
        let goodbye = CloseFrame { code: close_code::AWAY, reason: "the lab is shutting down".into() };
        let _ = timeout(Duration::from_secs(1), socket.send(Message::Close(Some(goodbye)))).await;
    }
}

/// Drops the seeks and steps that a later absolute seek supersedes. Messages queue up while a slow seek runs.
fn last_of_each(client_messages: Vec<Result<ClientMessage, String>>) -> Vec<Result<ClientMessage, String>> {
    let last_jump =
        client_messages.iter().rposition(|client_message| client_message.as_ref().is_ok_and(ClientMessage::is_jump));
    let is_void = |place: usize, client_message: &Result<ClientMessage, String>| {
        last_jump.is_some_and(|last| place < last)
            && client_message.as_ref().is_ok_and(|client_message| client_message.is_jump() || client_message.is_step())
    };
    client_messages
        .into_iter()
        .enumerate()
        .filter(|(place, client_message)| !is_void(*place, client_message))
        .map(|(_, client_message)| client_message)
        .collect()
}

/// Receives the page's next message and any others already queued; `None` when the page has disconnected.
async fn client_messages(
    first: Option<Result<Message, axum::Error>>,
    socket: &mut WebSocket,
) -> Option<Vec<Result<ClientMessage, String>>> {
    let mut client_messages = Vec::new();
    let mut word = first;
    loop {
        match word {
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
        word = match timeout(Duration::ZERO, socket.recv()).await {
            Ok(word) => word,
            Err(_) => return Some(client_messages),
        };
    }
}

/// Waits until the lab shuts down.
async fn close(is_closing: &mut watch::Receiver<bool>) {
    let _ = is_closing.wait_for(|&closing| closing).await;
}

async fn send(socket: &mut WebSocket, text: String) -> bool {
    matches!(timeout(SEND_TIME, socket.send(Message::Text(text.into()))).await, Ok(Ok(())))
}
