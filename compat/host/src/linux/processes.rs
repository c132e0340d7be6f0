//! The processes of a host: `fork`, `execve`, `exit` and `wait`.

use libc::{ECHILD, SIGCHLD, WNOHANG};

use super::descriptors::Descriptors;
use super::signals::Timer;
use super::threads::{Blocked, Thread, Wait};
use super::{Call, Kernel, NewThread, Process, Result, Stop};
use crate::fs::Node;

#[derive(Default)]
pub(super) struct Task {
    /// The parent's id, or 0.
    pub parent: u32,
    /// While the process is the current one, the kernel holds these two.
    descriptors: Descriptors,
    directory: Option<Node>,
    pub alarm: Timer,
    /// Its wait status, once it has ended.
    status: Option<i32>,
}

impl Kernel {
    pub(super) fn task(&mut self, id: u32) -> Option<&mut Task> {
        self.traced.as_mut()?.tasks.get_mut(&id)
    }

    /// Makes a process the current one, to which descriptors and addresses refer.
    pub(super) fn switch_to(&mut self, process: &mut dyn Process, id: u32) {
        let Some(traced) = self.traced.as_mut().filter(|_| id != self.process) else { return };
        for id in [std::mem::replace(&mut self.process, id), id] {
            if let Some(task) = traced.tasks.get_mut(&id) {
                std::mem::swap(&mut task.descriptors, &mut self.descriptors);
                std::mem::swap(&mut task.directory, &mut self.directory);
            }
        }
        process.tracer().into_iter().for_each(|tracer| tracer.select(id));
    }

    pub(super) fn fork(&mut self, child: u32, waits: bool) -> Result<i64, Blocked> {
        let (descriptors, directory) = (self.descriptors.clone(), self.directory);
        let task = Task { parent: self.process, descriptors, directory, ..Task::default() };
        self.traced.as_mut().map(|traced| traced.tasks.insert(child, task));
        self.threads.push(Thread::new(NewThread { id: child, exit_word: 0 }, child));
        if waits { Err(Blocked { wait: Wait::Child(child), deadline: None, result: 0 }) } else { Ok(child.into()) }
    }

    pub(super) fn executed(&mut self) -> Result<i64, Blocked> {
        self.close_all(true);
        self.leave_memory();
        Ok(0)
    }

    /// Forgets the current process's mappings, and releases a parent that has lent it its memory.
    fn leave_memory(&mut self) {
        let id = self.process;
        self.traced.iter_mut().for_each(|traced| traced.mappings.retain(|mapping| mapping.process != id));
        let waits = |it: &&mut Thread| matches!(it.state, Err(Blocked { wait: Wait::Child(child), .. }) if child == id);
        self.threads.iter_mut().filter(waits).for_each(|thread| thread.state = Ok(id.into()));
    }

    /// Ends the current process with a wait status. The host fails if its first process does.
    pub(super) fn exit(&mut self, process: &mut dyn Process, status: i32) -> Result<(), Stop> {
        let id = self.process;
        if status != 0 && self.traced.as_ref().is_none_or(|traced| traced.first == id) {
            return Err(Stop::Failed(match status & 0x7f {
                0 => format!("exited with the code {}", status >> 8),
                signal => format!("was killed by signal {signal}"),
            }));
        }
        self.threads.retain(|thread| thread.process != id);
        process.tracer().into_iter().for_each(|tracer| tracer.end_process(id));
        self.close_all(false);
        self.leave_memory();
        let Some(task) = self.task(id) else { return Ok(()) };
        (task.status, task.alarm) = (Some(status), Timer::default());
        let parent = task.parent;
        self.signal_process(process, parent, SIGCHLD);
        self.changes += 1;
        Ok(())
    }

    /// Kills all processes, which closes their connections.
    pub fn kill_all(&mut self, process: &mut dyn Process) {
        while let Some(id) = self.threads.first().map(|thread| thread.process) {
            self.switch_to(process, id);
            _ = self.exit(process, 0);
        }
    }

    /// Whether all threads have ended.
    #[must_use]
    pub fn has_exited(&self) -> bool {
        self.threads.is_empty()
    }

    /// `wait4` and `waitid`. A group of processes stands for all children.
    pub(super) fn wait(&mut self, process: &mut dyn Process, call: Call) -> Result {
        let Call(number, [a, b, c, d, ..]) = call;
        let (wanted, options) = match number {
            libc::SYS_wait4 => (a as i32, c as i32),
            _ => (if a as u32 == libc::P_PID { b as i32 } else { -1 }, d as i32),
        };
        let (parent, tasks) = (self.process, &mut self.traced.as_mut().ok_or(ECHILD)?.tasks);
        let mut children =
            tasks.iter().filter(|(id, it)| it.parent == parent && (wanted <= 0 || wanted as u32 == **id));
        children.clone().next().ok_or(ECHILD)?;
        let Some((id, status)) = children.find_map(|(id, task)| Some((*id, task.status?))) else {
            return if options & WNOHANG == 0 { self.block(Wait::Retry(call), None, 0) } else { Ok(0) };
        };
        if options & libc::WNOWAIT == 0 {
            tasks.remove(&id);
        }
        if number == libc::SYS_wait4 {
            process.scatter(&[(b, if b == 0 { 0 } else { 4 })], &status.to_ne_bytes())?;
            return Ok(id.into());
        }
        let (code, value) =
            if status & 0x7f == 0 { (libc::CLD_EXITED, status >> 8) } else { (libc::CLD_KILLED, status) };
        process.put_words(c, &[SIGCHLD as u64, code as u64, id.into(), value as u64])
    }
}
