//! Finds the handler of a system call, and decodes its arguments. `calls/rows.rs` is the table.

mod rows;
#[cfg(test)]
mod tests;

use super::abi::{Argument, Shape};
use super::prelude::*;
use super::wait::State;
use super::{Call, Completion};
use rows::ROWS;

/// One more than the highest number in Linux 6.1.
const NUMBERS: usize = 451;

#[derive(Clone, Copy)]
struct Entry {
    perform: fn(&mut Context<'_>, [u64; 6]) -> Result<State>,
    shapes: &'static [Shape],
}

struct Row {
    number: i64,
    /// The name with libc's prefix `SYS_`.
    constant: &'static str,
    support: Support,
}

/// How far a call is simulated. The texts go into the manual.
#[cfg_attr(not(test), expect(dead_code, reason = "a test generates the manual"))]
enum Support {
    Whole(Entry),
    /// With what is missing, which the handler refuses, declines or reports as ignored.
    Partial(Entry, &'static str),
    /// It concerns only the caller's memory and registers, so a tracer lets the real kernel perform it.
    Native,
    /// It returns 0, for this reason.
    Ignored(&'static str),
    /// It fails as on the kernel, or for the process, that the text describes.
    Declined(Errno, &'static str),
    Refused,
}

static BY_NUMBER: [Option<&Row>; NUMBERS] = {
    let mut table = [None; NUMBERS];
    let mut index = 0;
    while index < ROWS.len() {
        let row = &ROWS[index];
        assert!(table[row.number as usize].replace(row).is_none(), "a call has two rows");
        index += 1;
    }
    table
};

impl Row {
    fn name(&self) -> &'static str {
        &self.constant["SYS_".len()..]
    }
}

impl Call {
    fn row(self) -> Option<&'static Row> {
        *BY_NUMBER.get(usize::try_from(self.0).ok()?)?
    }

    /// Returns the call's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.row().map_or("a call that Linux 6.1 does not have", Row::name)
    }

    /// Returns the shapes of the arguments that the call's handler reads, if it has one.
    pub(super) fn shapes(self) -> Option<&'static [Shape]> {
        match self.row()?.support {
            Support::Whole(entry) | Support::Partial(entry, _) => Some(entry.shapes),
            _ => None,
        }
    }

    /// Returns the numbers of the calls that a tracer leaves to the real kernel.
    pub fn native_numbers() -> impl Iterator<Item = i64> {
        ROWS.iter().filter(|row| matches!(row.support, Support::Native)).map(|row| row.number)
    }
}

/// Performs a call, and returns the state in which it leaves its thread.
pub fn dispatch(cx: &mut Context<'_>, call: Call) -> Result<State> {
    let Some(row) = call.row() else { return cx.decline(call.name(), ENOSYS) };
    match row.support {
        Support::Whole(entry) | Support::Partial(entry, _) => (entry.perform)(cx, call.1),
        // A guest without a tracer has no signal handlers, and so never needs their stack.
        Support::Native if call.0 == libc::SYS_sigaltstack => Ok(().into_state()),
        Support::Ignored(_) => {
            cx.ignore(row.name());
            Ok(().into_state())
        }
        Support::Declined(errno, _) => cx.decline(row.name(), errno),
        Support::Native | Support::Refused => refuse(format!("the system call {}", row.name())),
    }
}

pub fn is_poll(call: Call) -> bool {
    use libc::{SYS_epoll_pwait, SYS_epoll_pwait2, SYS_epoll_wait, SYS_poll, SYS_ppoll, SYS_pselect6, SYS_select};
    [SYS_poll, SYS_ppoll, SYS_select, SYS_pselect6, SYS_epoll_wait, SYS_epoll_pwait, SYS_epoll_pwait2].contains(&call.0)
}

/// What a handler can return.
trait Outcome {
    fn into_state(self) -> State;
}

impl Outcome for State {
    fn into_state(self) -> State {
        self
    }
}

impl Outcome for () {
    fn into_state(self) -> State {
        0.into_state()
    }
}

impl Outcome for Fd {
    fn into_state(self) -> State {
        self.0.into_state()
    }
}

macro_rules! integer_outcomes {
    ($($integer:ty)*) => {$(
        impl Outcome for $integer {
            fn into_state(self) -> State {
                State::Ready(Completion::Return(self as i64))
            }
        }
    )*};
}

integer_outcomes!(i32 u32 u64 usize);

/// A function whose parameters after the context are a call's arguments.
trait Handler<Arguments> {
    const SHAPES: &'static [Shape];

    fn handle(self, cx: &mut Context<'_>, registers: [u64; 6]) -> Result<State>;
}

const fn shapes_of<Arguments, Function: Handler<Arguments>>(_: &Function) -> &'static [Shape] {
    Function::SHAPES
}

macro_rules! handlers {
    ($(($($argument:ident $index:literal),*))*) => {$(
        impl<Function, Output: Outcome, $($argument: Argument),*> Handler<($($argument,)*)> for Function
        where
            Function: FnOnce(&mut Context<'_>, $($argument),*) -> Result<Output>,
        {
            const SHAPES: &'static [Shape] = &[$($argument::SHAPE),*];

            fn handle(self, cx: &mut Context<'_>, _registers: [u64; 6]) -> Result<State> {
                self(cx, $($argument::decode(_registers[$index])?),*).map(Output::into_state)
            }
        }
    )*};
}

handlers! {
    ()
    (A 0)
    (A 0, B 1)
    (A 0, B 1, C 2)
    (A 0, B 1, C 2, D 3)
    (A 0, B 1, C 2, D 3, E 4)
    (A 0, B 1, C 2, D 3, E 4, F 5)
}
