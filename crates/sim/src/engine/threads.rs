//! Runs each shard on its own thread.

use std::sync::Mutex;

use rumormill_core::trace::Event as TraceEvent;

use super::emit;
use super::exchange::Exchange;
use super::scheduler::{Scheduler, Step};
use crate::event::{EventOf, Layout, Simulable};
use crate::recording::Recording;
use crate::shard::Shard;

/// Applies `make` to all inputs in parallel, with one thread per input.
pub(super) fn in_parallel<I: Send, T: Send>(inputs: Vec<I>, make: impl Fn(I) -> T + Sync) -> Vec<T> {
    let made: Vec<Mutex<Option<T>>> = inputs.iter().map(|_| Mutex::new(None)).collect();
    std::thread::scope(|scope| {
        let mut work = inputs.into_iter().zip(&made);
        let first = work.next();
        for (input, place) in work {
            let make = &make;
            scope.spawn(move || *place.lock().unwrap_or_else(std::sync::PoisonError::into_inner) = Some(make(input)));
        }
        if let Some((input, place)) = first {
            *place.lock().unwrap_or_else(std::sync::PoisonError::into_inner) = Some(make(input));
        }
    });
    made.into_iter().filter_map(|place| place.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner)).collect()
}

/// Advances a run with one thread for each shard. The calling thread runs the first shard.
pub(super) fn advance<P: Simulable, F: Layout<P>>(
    shards: &mut [Shard<P, F>],
    scheduler: &mut Scheduler,
    until: u64,
    sink: &mut dyn FnMut(&TraceEvent),
) {
    let exchange = Exchange::new(shards.len());
    let start = *scheduler;
    let Some((leader, others)) = shards.split_first_mut() else { return };
    std::thread::scope(|scope| {
        for (index, shard) in others.iter_mut().enumerate() {
            let exchange = &exchange;
            scope.spawn(move || run_shard(exchange, shard, index + 1, start, until, &mut |_| {}));
        }
        *scheduler = run_shard(&exchange, leader, 0, start, until, &mut |events| emit(events, sink));
    });
}

/// The loop of one thread. All threads compute the same next window from the same statuses.
fn run_shard<P: Simulable, F: Layout<P>>(
    exchange: &Exchange<EventOf<P, F>>,
    shard: &mut Shard<P, F>,
    index: usize,
    mut scheduler: Scheduler,
    until: u64,
    recorded: &mut dyn FnMut(&mut Vec<TraceEvent>),
) -> Scheduler {
    let panic_guard = exchange.panic_guard();
    let mut is_last_window = false;
    for window in 0.. {
        let record = shard.take_record();
        exchange.post(window, index, shard.shard_status(), &mut shard.outgoing, record);
        // Another thread has panicked, and the scope propagates its panic.
        let Ok(()) = exchange.wait_for_all() else { break };
        exchange.collect(window, index, |messages| shard.accept(messages));
        if F::Recorder::ON && index == 0 {
            let mut record = exchange.record(window);
            shard.read(&mut record);
            recorded(&mut record);
        }
        if F::Recorder::ON && shard.monitor.is_some() {
            // The first shard may have just found a violation. All shards must see it before choosing the next step.
            exchange.update_status(window, index, shard.shard_status());
            let Ok(()) = exchange.wait_for_all() else { break };
        }
        // Exit only at this point, so that the messages of a partial window are exchanged first.
        if is_last_window {
            break;
        }
        match scheduler.step(&exchange.statuses(window), until) {
            Step::Window { end, time_max } => shard.run(end, time_max),
            Step::Part { end, time_max } => {
                shard.run(end, time_max);
                is_last_window = true;
            }
            Step::Pause | Step::End => break,
        }
    }
    panic_guard.end();
    scheduler
}
