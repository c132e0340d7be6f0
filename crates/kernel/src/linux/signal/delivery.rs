//! Runs signal handlers before a thread returns to its program.

use super::{ActionFlags, Disposition, SignalSet};
use crate::linux::abi::SignalInfo;
use crate::linux::prelude::*;
use crate::linux::scheduler::failure;
use crate::linux::wait::State;
use crate::linux::{Completion, Handler, Stop};

impl Context<'_> {
    /// Acts on the thread's pending signals. Returns how it goes on, unless it is now stopped or about to be killed.
    pub fn handle_signals(&mut self, mut completion: Completion) -> Result<Option<Completion>, Stop> {
        // ppoll(2): the temporary mask lets a signal through only if that has ended the call.
        if completion != failure(EINTR) {
            self.restore_mask();
        }
        loop {
            let deliverable = self.kernel.deliverable(self.tid).fold(SignalSet(0), SignalSet::with);
            let Some(info) = (deliverable.0 != 0).then(|| self.take_signal(deliverable)).flatten() else { break };
            self.kernel.log_signal(self.tid, info.signal);
            match self.process().signals.disposition(info.signal) {
                Disposition::Handle => {
                    self.enter_handler(completion, &info, false)?;
                    completion = Completion::Unchanged;
                }
                disposition => self.kernel.take_default_action(self.pid, info.signal, disposition),
            }
            if self.thread().is_stopped || !self.kernel.scheduler.doomed.is_empty() {
                self.thread_mut().state = State::Ready(completion);
                return Ok(None);
            }
        }
        self.restore_mask();
        Ok(Some(completion))
    }

    /// A fault cannot wait, so without a handler that may run now it kills the process: see sigprocmask(2).
    pub fn handle_fault(&mut self, signal: i32, code: i32) -> Result<(), Stop> {
        self.kernel.log_signal(self.tid, signal);
        let has_handler = self.process().signals.disposition(signal) == Disposition::Handle;
        if has_handler && !self.thread().signals.mask.contains(signal) {
            self.enter_handler(Completion::Unchanged, &SignalInfo { signal, code, ..Zeroable::zeroed() }, true)
        } else {
            self.kernel.end_process(self.guest, self.pid, signal)
        }
    }

    fn enter_handler(&mut self, mut completion: Completion, info: &SignalInfo, is_fault: bool) -> Result<(), Stop> {
        let signal = info.signal;
        let action = self.process().signals.action(signal);
        if completion == Completion::Restart && !action.has(ActionFlags::SA_RESTART) {
            completion = failure(EINTR);
        }
        let signals = &mut self.thread_mut().signals;
        let blocked = SignalSet(signals.mask.0 | action.mask);
        let handler = Handler {
            signal,
            info: bytes_of(info),
            is_fault,
            address: action.handler,
            restorer: action.restorer,
            is_on_stack: action.has(ActionFlags::SA_ONSTACK),
            mask: signals.saved_mask.take().unwrap_or(signals.mask).0,
        };
        let tracer = self.guest.tracer().ok_or_else(|| Stop::Unsupported("a signal handler".into()))?;
        if tracer.enter_handler(self.tid, completion, &handler).is_err() {
            // sigaltstack(2): the stack has no room for the frame.
            self.kernel.scheduler.doomed.push((self.pid, libc::SIGSEGV));
        }
        if action.has(ActionFlags::SA_RESETHAND) {
            self.process_mut().signals.actions.remove(&signal);
        }
        self.set_mask(if action.has(ActionFlags::SA_NODEFER) { blocked } else { blocked.with(signal) });
        Ok(())
    }

    fn restore_mask(&mut self) {
        if let Some(mask) = self.thread_mut().signals.saved_mask.take() {
            self.set_mask(mask);
        }
    }
}
