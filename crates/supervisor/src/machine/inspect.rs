//! What a debugger can do with a machine.

use std::path::Path;

use rumormill_core::facts::Refusal;
use rumormill_core::secrets::Masks;
use rumormill_kernel::SECOND;
use rumormill_kernel::driver::{Clocks, Input};
use rumormill_kernel::fs::FileSystem;
use rumormill_kernel::linux::Pid;
use rumormill_kernel::state::HostState;

use super::job::Purpose;
use super::{Activation, Cause, Job, JobEnd, Machine};
use crate::inquiry::{Core, Output};

/// The virtual time that a debugger's command has.
const COMMAND_SECONDS_MAX: u64 = 60;

impl Machine {
    pub fn state(&mut self) -> HostState {
        self.with_guest(|kernel, guest| kernel.state(guest))
    }

    pub fn files(&mut self) -> FileSystem {
        self.with_guest(|kernel, guest| kernel.files(guest))
    }

    pub fn write_core(&self, pid: Pid, folder: &Path) -> Result<Core, String> {
        self.processes.real().write_core(pid, self.state.program.last_thread, None, folder)
    }

    /// Runs a command, and returns its exit code. The machine goes on alone for that, so its run cannot continue.
    pub fn run_alone(
        &mut self,
        command: Vec<String>,
        is_up: bool,
        output: Output,
        masks: &Masks,
    ) -> Result<i32, String> {
        let start = self.state.kernel.clocks();
        let activate = |machine: &mut Self, time: u64, cause| {
            let clocks = Clocks {
                monotonic: time,
                realtime: start.realtime + time.saturating_sub(start.monotonic).cast_signed(),
            };
            machine
                .activate(Activation::new(clocks, cause), Default::default(), &mut |_| None)
                .map_err(Refusal::into_why)
        };
        if !is_up {
            activate(self, start.monotonic, Cause::Input(Input::Kill))?;
        }
        self.state.jobs.clear();
        self.state.program.job_output = Some(output);
        let job = Job { purpose: Purpose::Debugging, command };
        let mut outcome = activate(self, start.monotonic, Cause::Job(job))?;
        loop {
            match (outcome.ended_jobs.pop(), outcome.effects.deadline) {
                (Some((_, JobEnd::Exited(code))), _) => return Ok(code),
                (Some((job, end)), _) => return Err(format!("has a command {} that {end}", job.shown(masks))),
                (None, Some(time)) if time < start.monotonic + COMMAND_SECONDS_MAX * SECOND => {
                    outcome = activate(self, time, Cause::Input(Input::Time))?;
                }
                (None, _) => {
                    return Err(format!(
                        "has not finished the command in {COMMAND_SECONDS_MAX} s. It reaches no other host"
                    ));
                }
            }
        }
    }
}
