//! Names the [sites](SiteSet) to which threads come, and carries out what strikes them there.
//!
//! A visit without a strike changes nothing, so a run is the same whichever sites are watched.

use rumormill_core::facts::{Deed, Site, SiteKind};
use rumormill_core::plan::{SiteSet, Strike, template_of};
use rumormill_core::time::nanos;

use super::file::SyncJob;
use super::file::regular::Regular;
use super::prelude::*;
use super::wait::{State, Then, Wait};
use super::{Call, Completion};
use crate::net::SocketId;
use crate::net::ports::EPHEMERAL_PORTS;

/// While a thread is slow, it is late after each call by up to this part of that time.
const SLOW_STEPS: u64 = 50;

const OPENS: [i64; 3] = [libc::SYS_open, libc::SYS_openat, libc::SYS_openat2];

/// What has struck a thread, and what it has done last. Its times are monotonic ones.
#[derive(Clone, Copy, Default)]
pub struct Pace {
    pub stalled_until: Option<u64>,
    slow_until: u64,
    delay_max: u64,
    /// Its last three calls, which tell the places apart from which a program makes the same call.
    calls: [&'static str; 3],
}

impl Kernel {
    /// Sets the sites at which the guest is asked whether a fault strikes.
    pub fn watch_sites(&mut self, sites: SiteSet) {
        self.watched = sites;
    }

    /// A sync with nothing to write is no site. A recovery can sync hundreds of such files, which would draw most strikes.
    pub(super) fn is_sync_site(&self, node: Node) -> bool {
        self.is_mapped(node) || self.files.is_dirty(node)
    }

    pub(super) fn site_path(&self, node: Node) -> String {
        template_of(&self.files.name(node))
    }
}

/// A port that the kernel has chosen would make each visit a site of its own, which a search takes for a rare one.
fn site_port(port: u16) -> String {
    if EPHEMERAL_PORTS.contains(&port) { "#".into() } else { port.to_string() }
}

impl Context<'_> {
    fn watches(&self, kind: SiteKind) -> bool {
        self.kernel.watched.groups(kind) != 0
    }

    /// Carries out a strike that any site can have, and returns it.
    fn visit(&mut self, site: &Site) -> Option<Strike> {
        let strike = self.kernel.watched.contains(site).then(|| self.guest.visit(site))??;
        self.suffer(strike);
        Some(strike)
    }

    pub(super) fn suffer(&mut self, strike: Strike) {
        let length = strike.length().map_or(0, nanos);
        let end = self.kernel.clocks.monotonic + length;
        match strike {
            Strike::Stall(_) => self.stall_until(end),
            Strike::Slow(_) => {
                self.thread_mut().pace.slow_until = end;
                self.thread_mut().pace.delay_max = length / SLOW_STEPS;
            }
            Strike::Freeze(_) => self.kernel.scheduler.freeze = Some(length.max(1)),
            Strike::FillDisk(_) => self.kernel.disk_full_until = end,
            Strike::Fail | Strike::FlipBit(_) | Strike::Truncate(_) => {}
        }
    }

    fn stall_until(&mut self, time: u64) {
        let thread = self.thread_mut();
        let end = match &mut thread.state {
            State::Waiting(Wait { deadline, then: Then::Sync(..), .. }) => deadline,
            _ => &mut thread.pace.stalled_until,
        };
        *end = Some(time).max(*end);
        self.kernel.scheduler.review_at(time);
    }

    /// Prepares for the sites of a call that is about to begin.
    pub(super) fn watch_changes(&mut self) {
        let is_watched = self.watches(SiteKind::Write) || self.watches(SiteKind::Metadata);
        self.kernel.files.watched_changes = is_watched.then(Vec::new);
    }

    /// Visits the sites of a call that has its result.
    pub(super) fn visit_sites_of(&mut self, call: Call) {
        let changes = self.kernel.files.watched_changes.take().unwrap_or_default();
        if let Some(site) = changes.iter().rev().find_map(Site::after_change) {
            self.visit(&site);
        }
        match &self.thread().state {
            State::Waiting(Wait { then: Then::Sync(jobs, _), .. }) => self.visit_sync_start(jobs[0].node()),
            &State::Ready(Completion::Return(fd @ 0..)) if OPENS.contains(&call.0) => {
                self.visit_open(Fd(fd as i32));
            }
            _ => {}
        }
        let Pace { calls: [_, first, second], slow_until, delay_max, .. } = self.thread().pace;
        self.thread_mut().pace.calls = [first, second, call.name()];
        if self.watches(SiteKind::Call) && !first.is_empty() {
            self.visit(&Site::after_calls([first, second, call.name()]));
        }
        if self.kernel.clocks.monotonic < slow_until {
            let delay = self.kernel.scheduler.rng.below(delay_max + 1);
            self.stall_until(slow_until.min(self.kernel.clocks.monotonic + delay));
        }
        if let Some(end) = self.kernel.draw_delay_after_call(call) {
            self.stall_until(end);
        }
    }

    fn visit_sync_start(&mut self, node: Option<Node>) {
        let is_on_disk = |node: &Node| !self.kernel.files.inode(*node).is_volatile;
        if let Some(node) = node.filter(|node| self.watches(SiteKind::BeforeSync) && is_on_disk(node))
            && self.kernel.is_sync_site(node)
            && self.visit(&Site::new(Deed::BeginSync, self.kernel.site_path(node))) == Some(Strike::Fail)
            && let State::Waiting(Wait { then: Then::Sync(jobs, _), .. }) = &mut self.thread_mut().state
        {
            jobs[0] = SyncJob::Failing(node);
        }
    }

    pub(super) fn visit_sync_end(&mut self, node: Option<Node>) {
        if let Some(node) = node.filter(|_| self.watches(SiteKind::AfterSync)) {
            self.visit(&Site::new(Deed::EndSync, self.kernel.site_path(node)));
        }
    }

    /// Names the port of the service, since that of its client differs each time.
    fn route_of(&mut self, socket: SocketId) -> Option<String> {
        let network = &mut self.kernel.network;
        match (network.getsockname(socket).ok()?, network.getpeername(socket)) {
            (_, Ok(remote)) if remote.ip().to_canonical().is_loopback() => None,
            (local, Ok(remote)) if !network.listens_at(local.port()) => {
                Some(format!("to port {}", site_port(remote.port())))
            }
            (local, _) => Some(format!("from port {}", site_port(local.port()))),
        }
    }

    /// If a fault strikes, the call begins anew after it.
    pub(super) fn visit_send_start(&mut self, socket: SocketId) -> Result {
        let has_begun = self.progress.is_retry || self.progress.transferred > 0 || self.progress.messages > 0;
        if self.watches(SiteKind::BeforeSend)
            && !has_begun
            && let Some(route) = self.route_of(socket)
            && let [_, first, second] = self.thread().pace.calls
            && self.visit(&Site::new(Deed::BeginSend, format_args!("{route}, after {first}, {second}"))).is_some()
        {
            let deadline = Some(self.kernel.clocks.monotonic);
            return Err(Error::Blocked(Wait { channels: Vec::new(), deadline, then: Then::Retry }));
        }
        Ok(())
    }

    pub(super) fn visit_send(&mut self, socket: SocketId) {
        if self.watches(SiteKind::Send)
            && let Some(route) = self.route_of(socket)
        {
            self.visit(&Site::new(Deed::Send, route));
        }
    }

    fn visit_open(&mut self, fd: Fd) {
        let file = self.watches(SiteKind::Open).then(|| self.file(fd).ok()).flatten();
        let Some(File { kind: Kind::Regular(Regular(node)), .. }) = file else { return };
        let inode = self.kernel.files.inode(node);
        // The files with which a host starts, such as its configuration, have no time.
        let is_data = !inode.is_volatile && inode.origin.is_none() && self.kernel.files.modified(node) > 0;
        if is_data
            && inode.contents.size() > 0
            && let Some(strike) = self.visit(&Site::new(Deed::Open, self.kernel.site_path(node)))
        {
            _ = self.damage(node, strike);
        }
    }

    fn damage(&mut self, node: Node, strike: Strike) -> Result {
        let (Strike::FlipBit(place) | Strike::Truncate(place)) = strike else { return Ok(()) };
        // Logs are often allocated in advance, and nothing reads their zeros.
        let chunks = self.kernel.files.inode(node).contents.chunks();
        let last_used = chunks.filter_map(|(start, bytes)| Some(start + bytes.iter().rposition(|it| *it != 0)?)).last();
        let offset = (place / u8::BITS) as usize % (last_used.unwrap_or(0) + 1);
        let what = if let Strike::FlipBit(_) = strike {
            let mut byte = self.read_node(node, offset, 1)?;
            byte[0] ^= 1 << (place % u8::BITS);
            self.update_memory(node, |memory| memory.write(node, offset, &byte))?;
            self.kernel.files.write(node, offset as u64, &byte);
            "flipped a bit in"
        } else {
            self.resize(node, offset)?;
            "lost all from"
        };
        self.kernel.files.sync_range(node, offset..offset + 1);
        self.kernel.losses.push(format!("the failing disk {what} byte {offset} of {}", self.kernel.files.name(node)));
        Ok(())
    }
}
