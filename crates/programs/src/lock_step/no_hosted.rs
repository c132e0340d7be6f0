//! Stands in for supervised hosts, which need Linux on x86-64. Elsewhere the child refuses to have any.

#![allow(dead_code, reason = "no host ever starts")]

use std::time::Duration;

use rumormill_core::facts::Complaint;
use rumormill_core::secrets::Masks;
use rumormill_core::{Context, ParameterError, Parameters};
use rumormill_search::lock_step::wire::Reply;

use super::extensions::HostedProgram;
use super::remote::Input;
use super::{Object, Remote};

pub(super) struct Supervisors;

pub(super) enum Hosts {}

pub(super) struct Process;

impl Supervisors {
    pub(super) fn new(_: &HostedProgram, _: &Masks, _: Duration, _: usize) -> Self {
        Self
    }

    pub(super) fn hosts(&self, _: &Parameters, _: bool) -> Result<Hosts, ParameterError> {
        Err(ParameterError::Range { name: "protocol".into(), why: "simulated hosts need Linux on x86-64".into() })
    }

    pub(super) fn snapshot_obstacles(&self) -> Vec<String> {
        Vec::new()
    }
}

impl Hosts {
    pub(super) fn reusing(self) -> Self {
        self
    }
}

impl Process {
    pub(super) fn state(&self) -> Result<crate::HostState, String> {
        Ok(Default::default())
    }

    pub(super) fn new(_: &mut Context<'_, Remote>, _: u32) -> Self {
        Self
    }

    pub(super) fn activate(
        &mut self,
        _: &mut Context<'_, Remote>,
        hosts: &Hosts,
        _: &Object,
        _: Input<'_>,
    ) -> Result<Reply, Complaint> {
        match *hosts {}
    }
}
