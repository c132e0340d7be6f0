//! All inputs of a host since its boot, with which it can run again to have
//! [a loop preempted](crate::machine::preemption).

use rumormill_core::Wire;
use rumormill_kernel::driver::Input;

use crate::machine::activation::{Answer, Cause, Task};

/// Beyond this the inputs are dropped, and a loop leaves the run without a verdict.
const BYTES_MAX: usize = 64 << 20;

/// Finding a loop takes the whole timeout in real time, so a host that keeps looping is given up.
const REWINDS_MAX: u32 = 8;

#[derive(Default)]
pub(super) struct History {
    tasks: Vec<Task>,
    bytes: usize,
    rewinds: u32,
}

impl History {
    pub fn extend(&mut self, tasks: &[Task]) {
        self.bytes += tasks.iter().map(bytes_of).sum::<usize>();
        if self.bytes <= BYTES_MAX {
            self.tasks.extend_from_slice(tasks);
        } else {
            self.tasks = Vec::new();
        }
    }

    /// Adds the simulator's answers to the last task, since the simulator must not be asked twice.
    pub fn add_answers(&mut self, answers: Vec<Answer>) {
        if let Some(last) = self.tasks.last_mut() {
            last.answers.extend(answers);
        }
    }

    /// Returns all tasks, if the host may run again.
    pub fn rewind(&mut self) -> Option<Vec<Task>> {
        self.rewinds += 1;
        (self.bytes <= BYTES_MAX && self.rewinds <= REWINDS_MAX).then(|| self.tasks.clone())
    }
}

fn bytes_of(task: &Task) -> usize {
    let data = match &task.activation.cause {
        Cause::Boot(birth) => birth.boot.journal.iter().map(Vec::len).sum(),
        Cause::Input(Input::Packet(_, packet)) => packet.measure().bytes as usize,
        Cause::Input(Input::Text(text)) | Cause::Order(text) => text.len(),
        _ => 0,
    };
    let updates: usize = task.activation.updates.iter().map(|update| update.bytes()).sum();
    size_of::<Task>() + data + updates
}
