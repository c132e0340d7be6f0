//! The released paths of [`rumormill_supervisor`], and what joins it with lock step and Maelstrom.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use rumormill_core::coverage::Coverage;
use rumormill_core::plan::Plan;
use rumormill_core::property::Property;
use rumormill_core::{Duration, ParameterError, Parameters, Wire};
pub use rumormill_supervisor::{
    Code, Config, Environment, Message, OpenImage, Reaction, Seen, Stimulus, Supervised, SwitchPoint, Timer,
    await_last_entry, await_ready, inquire, share_start,
};
use rumormill_supervisor::{Deployment, Request as Current};
use serde_json::Value;

use crate::lock_step::{self, packets::packet_of};
use crate::{Packet, maelstrom};

/// Returns the packet in an encoded message between hosts, be they whole programs or the peers of a lock-step program.
#[must_use]
pub fn decode_packet(bytes: &[u8]) -> Option<Packet> {
    let of_lock_step = || packet_of(&lock_step::Message::decode(bytes).ok()?);
    Message::decode(bytes).map_or_else(|_| of_lock_step(), Message::into_packet)
}

/// Deprecated: use [`rumormill_supervisor::Request`], which has these and later ones. Released programs match all of these.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(i32)]
#[allow(missing_docs, reason = "see rumormill_supervisor::Request")]
pub enum Request {
    Report = Current::Report as i32,
    Note = Current::Note as i32,
    FaultPoint = Current::FaultPoint as i32,
    Fail = Current::Fail as i32,
    Refuse = Current::Refuse as i32,
    Prepared = Current::Prepared as i32,
    Order = Current::Order as i32,
    OrderOrIdle = Current::OrderOrIdle as i32,
}

/// Deprecated: use [`Deployment`], which documents these methods, and [`maelstrom::deploy`].
pub struct Programs(Arc<Deployment>);

#[allow(missing_docs, reason = "see Deployment")]
impl Programs {
    pub fn servers(arguments: Value, folder: &Path, timeout: Duration) -> Result<Arc<Self>, String> {
        Self::servers_with_images(arguments, folder, timeout, &mut |_, _| {
            Err("an image needs Programs::servers_with_images".into())
        })
    }

    pub fn servers_with_images(
        arguments: Value,
        folder: &Path,
        timeout: Duration,
        open: OpenImage<'_>,
    ) -> Result<Arc<Self>, String> {
        Deployment::servers(arguments, folder, timeout, open).map(Self).map(Arc::new)
    }

    pub fn maelstrom(
        command: Vec<String>,
        arguments: Value,
        folder: &Path,
        timeout: Duration,
    ) -> Result<Arc<Self>, String> {
        maelstrom::deploy(command, arguments, folder, timeout).map(Self).map(Arc::new)
    }

    pub fn hosting(code: Code) -> Self {
        Self(Deployment::hosting(code).into())
    }

    /// Has no effect while a [`Config`] of these programs exists.
    pub fn inherit(&mut self, environment: Environment) {
        if let Some(deployment) = Arc::get_mut(&mut self.0) {
            deployment.inherit(environment);
        }
    }

    /// Has no effect while a [`Config`] of these programs exists.
    pub fn set_snapshot_memory(&mut self, bytes: usize) {
        if let Some(deployment) = Arc::get_mut(&mut self.0) {
            deployment.set_snapshot_memory(bytes);
        }
    }

    pub fn properties(&self) -> Vec<Property<Supervised>> {
        self.0.properties()
    }

    pub fn coverage(&self) -> Vec<Coverage<Supervised>> {
        self.0.coverage()
    }

    pub fn are_nodes(&self) -> bool {
        self.0.are_nodes()
    }

    pub fn numbers(&self, are_clients: bool) -> Vec<u32> {
        self.0.numbers(are_clients)
    }

    pub fn hashes(&self) -> BTreeMap<String, String> {
        self.0.hashes()
    }

    pub fn has_templates(&self) -> bool {
        self.0.has_templates()
    }

    pub fn warnings(&self) -> Vec<String> {
        self.0.warnings()
    }

    pub fn aim(&self, plan: &mut Plan) {
        self.0.aim(plan)
    }

    pub fn needs_trial(&self) -> bool {
        self.0.needs_trial()
    }

    pub fn inherits(&self) -> bool {
        self.0.inherits()
    }

    pub fn is_eventual(&self) -> bool {
        self.0.is_eventual()
    }

    pub fn needs_final_reads(&self) -> bool {
        self.0.needs_final_reads()
    }

    pub fn final_reads_at(&self) -> Option<Duration> {
        self.0.final_reads_at()
    }

    pub fn has_readiness(&self) -> bool {
        self.0.has_readiness()
    }

    pub fn snapshot_obstacles(&self) -> Vec<String> {
        self.0.snapshot_obstacles()
    }

    pub fn try_out(self: &Arc<Self>) -> Seen {
        self.0.try_out()
    }

    pub fn config(self: &Arc<Self>, parameters: &Parameters) -> Result<Config, ParameterError> {
        self.0.config(parameters)
    }

    pub fn config_of(self: &Arc<Self>, names: &[String], has_disk_errors: bool) -> Result<Config, ParameterError> {
        self.0.config_of(names, has_disk_errors)
    }
}
