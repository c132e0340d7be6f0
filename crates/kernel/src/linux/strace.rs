//! Logs a host's system calls as `strace -f -ttt -y` would. The types of the handlers' arguments say how to show them.

mod arguments;

use std::collections::BTreeMap;

use rumormill_core::secrets::Masks;

use super::prelude::*;
use super::{Call, Completion, Exit};

/// Results down to this one are negated error numbers.
const LAST_ERROR: i64 = -4095;

/// The names of numbers, which the caller's C library has.
#[derive(Clone, Copy)]
pub struct Names {
    /// Returns a text such as `ENOENT (No such file or directory)`.
    pub of_error: fn(Errno) -> String,
    /// Returns a text such as `SIGTERM`.
    pub of_signal: fn(i32) -> String,
}

#[derive(Clone)]
pub(super) struct CallLog {
    names: Names,
    masks: Masks,
    lines: Vec<String>,
    /// The calls that have yet to return.
    pending: BTreeMap<Tid, Call>,
    /// The thread whose call is the last line, without its result.
    open: Option<Tid>,
}

impl CallLog {
    fn extend_line(&mut self, text: &str) {
        self.lines.last_mut().into_iter().for_each(|line| line.push_str(text));
    }

    fn interrupt_line(&mut self) {
        if self.open.take().is_some() {
            self.extend_line(" <unfinished ...>");
        }
    }

    fn add_line(&mut self, tid: Tid, time: u64, text: &str) {
        self.interrupt_line();
        self.lines.push(format!("{tid:<5} {}.{:06} {text}", time / SECOND, time % SECOND / 1000));
    }

    /// Ends a thread's call with its remaining arguments and its result.
    fn finish(&mut self, tid: Tid, time: u64, rest: &str, result: &str) {
        let Some(call) = self.pending.remove(&tid) else { return };
        if self.open.take_if(|open| *open == tid).is_none() {
            self.add_line(tid, time, &format!("<... {} resumed>", call.name()));
        }
        self.extend_line(&format!("{rest}) = {result}"));
    }
}

impl Kernel {
    /// Logs the system calls from now on, with these masks for their data.
    pub fn log_calls(&mut self, names: Names, masks: Masks) {
        self.call_log =
            Some(Box::new(CallLog { names, masks, lines: Vec::new(), pending: BTreeMap::new(), open: None }));
    }

    /// Returns the new lines of that log.
    pub fn take_logged_calls(&mut self) -> Vec<String> {
        let Some(log) = &mut self.call_log else { return Vec::new() };
        log.interrupt_line();
        std::mem::take(&mut log.lines)
    }

    pub(super) fn log_signal(&mut self, tid: Tid, signal: i32) {
        if let Some(log) = &mut self.call_log {
            log.add_line(tid, self.clocks.monotonic, &format!("--- {} ---", (log.names.of_signal)(signal)));
        }
    }

    pub(super) fn log_end(&mut self, exit: Exit) {
        let Some(log) = &mut self.call_log else { return };
        let threads = self.threads.keys_where(|thread| thread.process == exit.pid());
        let exits =
            |tid: &Tid| log.pending.get(tid).is_some_and(|it| [libc::SYS_exit, libc::SYS_exit_group].contains(&it.0));
        // A process that the simulator kills has the status 0.
        let how = match exit.signal().or((!threads.iter().any(exits)).then_some(libc::SIGKILL)) {
            Some(signal) => format!("killed by {}", (log.names.of_signal)(signal)),
            None => format!("exited with {}", exit.code()),
        };
        for tid in threads {
            log.finish(tid, self.clocks.monotonic, "", "?");
        }
        log.add_line(exit.pid(), self.clocks.monotonic, &format!("+++ {how} +++"));
    }
}

impl Context<'_> {
    pub(super) fn log_call(&mut self, call: Call) {
        let Some(mut log) = self.kernel.call_log.take() else { return };
        let text = format!("{}({}", call.name(), arguments::at_entry(self, call, &log.masks));
        log.add_line(self.tid, self.kernel.clocks.monotonic, &text);
        log.pending.insert(self.tid, call);
        log.open = Some(self.tid);
        self.kernel.call_log = Some(log);
    }

    /// Logs the end of the thread's call, unless that has been done.
    pub(super) fn log_result(&mut self, completion: Completion) {
        let Some(mut log) = self.kernel.call_log.take() else { return };
        if let Some(&call) = log.pending.get(&self.tid) {
            let (value, result) = match completion {
                Completion::Return(error @ LAST_ERROR..0) => {
                    (None, format!("-1 {}", (log.names.of_error)(-error as Errno)))
                }
                Completion::Return(value) => (Some(value.cast_unsigned()), arguments::number(value.into())),
                Completion::Restart => (None, "? ERESTARTSYS (To be restarted)".into()),
                Completion::Unchanged => (None, "0".into()),
            };
            let rest = arguments::at_exit(self, call, value, &log.masks);
            log.finish(self.tid, self.kernel.clocks.monotonic, &rest, &result);
        }
        self.kernel.call_log = Some(log);
    }
}
