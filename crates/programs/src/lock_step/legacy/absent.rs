//! Stands in for the simulated machine, whose system calls are those of Linux on x86-64.

#![allow(dead_code, reason = "no machine ever starts")]

use rumormill_core::Context;
use rumormill_core::facts::Complaint;
use rumormill_sim::lock_step::wire::Reply;

use super::remote::Input;
use super::{Object, Remote};

pub(super) enum SharedMachine {}

impl SharedMachine {
    pub(super) fn boot(_: &mut Context<'_, Remote>, _: u32) -> Result<Self, Complaint> {
        Err(Complaint::invalid("simulated hosts need Linux on x86-64"))
    }

    pub(super) fn activate(&self, _: &mut Context<'_, Remote>, _: &Object, _: Input<'_>) -> Result<Reply, Complaint> {
        match *self {}
    }
}
