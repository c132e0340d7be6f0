//! Starts [hosted](crate::roles::hosted) code once, on a machine of its own, and stops it at its `fork`. Each life of each host is a
//! child of that fork, as the workers of a preforking server are.
//!
//! What a template does is part of the meaning of a run: all hosts see the same random numbers in it. So it is never
//! evicted, and exists without snapshots too.

use std::rc::Rc;
use std::sync::Arc;

use rumormill_core::Rng;
use rumormill_core::plan::{FileSystemModel, Situation};
use rumormill_kernel::SECOND;
use rumormill_kernel::driver::{Boot, Clocks, Input};
use rumormill_kernel::linux::{Heritage, Kernel, Pid, Remains};

use super::guest::{Program, Running};
use super::harness::{Harness, Role};
use crate::deployment::HostSpec;
use crate::reuse::tape::Processes;
use crate::roles::hosted::Code;
use crate::tracer::{FrozenProcesses, Tools, Tracees};

/// No host's process has this id.
const PID: Pid = 100;

/// The virtual time after which a template that has not forked is given up.
const TIME_MAX: u64 = 60 * SECOND;

pub(crate) struct Template {
    image: FrozenProcesses,
    pub heritage: Heritage,
}

impl Template {
    /// Returns why there is none if the program fails, or cannot be copied. Each life then makes the whole start itself.
    pub fn new(host: &HostSpec, code: &Arc<Code>, tools: Rc<Tools>) -> Result<Self, String> {
        let situation = Situation::of_today(FileSystemModel::Default);
        let boot = Boot { journal: Vec::new(), situation, power_cut_seed: 0, rng: Rng::new(0) };
        let mut kernel = Kernel::boot(host.machine(situation.behaviours()), boot, Remains::default());
        kernel.take_effects();

        let mut harness = Harness::new(Arc::clone(code), Role::Template);
        harness.orders.extend(code.greeting.bytes());
        let mut program = Program::of(Some(harness));
        let mut processes = Processes::new(Tracees::new(tools, Arc::clone(&host.root), false), None);
        processes.start(PID)?;
        let mut guest = Running { program: &mut program, processes: &mut processes, ask: &mut |_| None };
        kernel.start_command(&mut guest, PID, &host.command, &host.environment).map_err(|_| "it cannot be executed")?;

        let fork = loop {
            kernel.run(&mut guest, Input::Time).map_err(|_| "it fails")?;
            if let Some(Harness { role: Role::Forking(Some(fork)), .. }) = guest.program.harness.as_deref() {
                break *fork;
            }
            let time = kernel.deadline().filter(|time| *time < TIME_MAX).ok_or("it ends or waits")?;
            kernel.set_clocks(Clocks::at(time));
        };
        let heritage = kernel.heritage(fork).map_err(|what| format!("it has {what}"))?;
        let image = processes.real().freeze(usize::MAX)?;
        Ok(Self { image, heritage })
    }

    /// Returns the child, which has this id.
    pub fn fork(&self, pid: Pid) -> Result<Tracees, String> {
        let mut child = self.image.thaw().map_err(|errno| format!("cannot get a process ({})", errno.desc()))?;
        child.renumber(pid);
        Ok(child)
    }
}
