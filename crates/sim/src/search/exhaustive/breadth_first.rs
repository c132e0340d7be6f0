//! The breadth-first search of one set of budgets. All threads finish a depth before any begins the next.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Mutex, MutexGuard};

use super::budgets::{Budgets, UNITS};
use super::space::{Id, Space, Stop};
use super::successors::{Move, Step, Successors, lock};
use super::verdict::Extent;
use super::visited::{Segment, Visited};
use crate::catch_panic;
use crate::search::{Progress, Search};

/// The number of states that a thread takes at once.
const BLOCK_STATES: usize = 256;

/// The number of shortest counterexamples among which one that has a real timing is sought.
const PATHS_MAX: usize = 200;

/// How a state was first reached: the block of its parent, then the index of the move and of the parent in that block.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Link(u32, u32);

/// Some states of one depth, each after its length.
#[derive(Default)]
struct Block {
    words: Vec<u32>,
    links: Vec<Link>,
}

/// The steps to a violation, and its id.
pub(super) type Path = (Vec<Step>, Id);

pub(super) enum End {
    Completed,
    /// What has ended the search early.
    Limit(&'static str),
    /// The shortest paths to violations.
    Violated(Vec<Path>),
}

pub(super) struct Explorer<'s, 'a> {
    space: &'s Mutex<Space<'a>>,
    workers: Vec<Worker<'s, 'a>>,
    search: &'s Search<'s>,
    memory_limit: u64,
    is_over: &'s (dyn Fn() -> bool + Sync),
}

/// Aligned, so that two threads never write to one cache line.
#[repr(align(128))]
struct Worker<'s, 'a> {
    successors: Successors<'s, 'a>,
    moves: Vec<Move>,
    current: Block,
    filled: Vec<Block>,
    /// The violations found, each with the length of its path, and the link to its state.
    found: Vec<(usize, Link, Id)>,
    transitions: u64,
    finals: u64,
}

/// What the threads share.
struct Shared {
    budgets: Budgets,
    limit: u32,
    depth: usize,
    peers: usize,
    visited: Visited,
    /// The blocks of this depth that are left, with their numbers.
    queue: Mutex<Vec<(u32, Vec<u32>)>>,
    /// The links of each block so far.
    links: Vec<Box<[Link]>>,
    states: AtomicU64,
    /// The memory of the blocks and the links.
    bytes: AtomicU64,
    is_full: AtomicBool,
    end: Mutex<Option<Result<&'static str, Stop>>>,
}

impl<'s, 'a> Explorer<'s, 'a> {
    pub fn new(
        space: &'s Mutex<Space<'a>>,
        search: &'s Search<'s>,
        memory_limit: u64,
        is_over: &'s (dyn Fn() -> bool + Sync),
    ) -> Self {
        let worker = |_| {
            let (moves, current, filled, found, transitions, finals) = Default::default();
            Worker { successors: Successors::new(space), moves, current, filled, found, transitions, finals }
        };
        Self { space, workers: (0..search.threads).map(worker).collect(), search, memory_limit, is_over }
    }

    pub fn space(&self) -> MutexGuard<'s, Space<'a>> {
        lock(self.space)
    }

    fn initial(&self) -> Vec<u32> {
        [&[0], &self.space().initial[..]].concat()
    }

    pub fn explore(&mut self, budgets: Budgets) -> Result<(Extent, End), Stop> {
        let (initial, model) = (self.initial(), self.space().model);
        let (states, bytes, is_full, end) = Default::default();
        let mut shared = Shared {
            budgets,
            limit: budgets.pack(model.down_max),
            depth: 0,
            peers: model.roles.len(),
            visited: Visited::new(),
            queue: Mutex::new(vec![(0, [&[initial.len() as u32], &initial[..]].concat())]),
            links: vec![Box::default()],
            states,
            bytes,
            is_full,
            end,
        };
        self.workers.iter_mut().for_each(|it| (it.successors.limiting, it.transitions, it.finals) = (0, 0, 0));
        let end = loop {
            self.work(&shared);
            let ended = lock(&shared.end).take().transpose()?;
            let is_full = std::mem::take(shared.is_full.get_mut());
            let may_grow = self.bytes(&shared) + shared.visited.bytes() <= self.memory_limit;
            if is_full && may_grow && ended.is_none() {
                let share = shared.visited.segments.len().div_ceil(self.workers.len());
                // A child process sends its signs of life when it asks whether the check is over.
                let grow = |segment: &mut Segment| _ = (segment.grow(), (self.is_over)());
                in_parallel(shared.visited.segments.chunks_mut(share), |share| share.iter_mut().for_each(grow));
            } else if self.workers.iter().any(|worker| !worker.found.is_empty()) {
                break End::Violated(self.paths(&shared)?);
            } else if is_full || ended.is_some() {
                break End::Limit(ended.unwrap_or(MEMORY));
            } else if !self.deepen(&mut shared) {
                break End::Completed;
            }
        };
        let limiting = self.workers.iter().fold(0, |units, worker| units | worker.successors.limiting);
        let states = shared.states.into_inner();
        let extent = Extent {
            budgets,
            is_limiting: std::array::from_fn(|kind| limiting & UNITS[kind] != 0),
            states,
            transitions: self.workers.iter().map(|worker| worker.transitions).sum(),
            final_states: self.workers.iter().map(|worker| worker.finals).sum(),
            depth: shared.depth.saturating_sub(shared.peers) as u64,
            // The birthday bound, once for the states and once for the answers of properties.
            collision_chance: (states as f64 * states as f64 * self.space().symmetry.order() as f64) / u64::MAX as f64,
        };
        Ok((extent, end))
    }

    fn bytes(&self, shared: &Shared) -> u64 {
        self.space().bytes + shared.visited.bytes() + shared.bytes.load(Relaxed)
    }

    /// Expands the blocks of this depth, until none is left, the table is full or the search must end.
    fn work(&mut self, shared: &Shared) {
        let (threads, Self { space, search, memory_limit, is_over, .. }) = (lock(&shared.queue).len(), &*self);
        let (space, search, memory_limit, is_over) = (*space, *search, *memory_limit, *is_over);
        in_parallel(self.workers.iter_mut().take(threads), |worker| {
            worker.successors.update_images(&lock(space));
            let mut interned = 0;
            while !shared.is_full.load(Relaxed) && lock(&shared.end).is_none() && worker.found.len() < PATHS_MAX {
                let Some((number, words)) = lock(&shared.queue).pop() else { break };
                interned = space.try_lock().map_or(interned, |space| space.bytes);
                let end = match catch_panic(|| worker.expand(shared, number, words, is_over)) {
                    Err(why) => Err(Stop::Invalid(format!("the check {why}"))),
                    Ok(Err(stop)) => Err(stop),
                    _ if interned + shared.visited.bytes() + shared.bytes.load(Relaxed) > memory_limit => Ok(MEMORY),
                    Ok(Ok(is_whole)) if !is_whole || is_over() => {
                        Ok(if search.is_cancelled() { "an interruption" } else { "the time budget" })
                    }
                    _ => {
                        let (states, depth) =
                            (shared.states.load(Relaxed), shared.depth.saturating_sub(shared.peers) as u64);
                        (search.progress)(Progress::Exhausting { budgets: shared.budgets, states, depth });
                        continue;
                    }
                };
                lock(&shared.end).get_or_insert(end);
            }
        });
    }

    /// Moves on to the next depth, if it has any states.
    fn deepen(&mut self, shared: &mut Shared) -> bool {
        let mut queue = lock(&shared.queue);
        for worker in &mut self.workers {
            worker.seal(&shared.bytes);
            for Block { words, links } in worker.filled.drain(..) {
                queue.push((shared.links.len() as u32, words));
                shared.links.push(links.into());
            }
        }
        shared.depth += usize::from(!queue.is_empty());
        !queue.is_empty()
    }

    /// Repeats the moves that have led to the nearest violations.
    fn paths(&mut self, shared: &Shared) -> Result<Vec<Path>, Stop> {
        let mut found = Vec::from_iter(self.workers.iter_mut().flat_map(|worker| worker.found.drain(..)));
        found.sort_unstable();
        let (initial, shortest) = (self.initial(), found[0].0);
        let Worker { successors, moves, .. } = &mut self.workers[0];
        let path = |&(length, mut link, violation): &(usize, Link, Id)| {
            let mut choices = Vec::new();
            for _ in 0..length {
                choices.push(link.1 as usize / BLOCK_STATES);
                link = *shared.links[link.0 as usize].get(link.1 as usize % BLOCK_STATES).unwrap_or(&link);
            }
            let (mut state, mut steps) = (initial.clone(), Vec::new());
            for (depth, choice) in choices.into_iter().rev().enumerate() {
                moves.clear();
                successors.moves(&state, depth, shared.limit, moves)?;
                steps.push(successors.step(&state, &moves[choice]));
                successors.apply(&std::mem::take(&mut state), &moves[choice], &mut state);
            }
            Ok((steps, violation))
        };
        found.iter().take_while(|it| it.0 == shortest).take(PATHS_MAX).map(path).collect()
    }
}

const MEMORY: &str = "the memory limit";

/// Runs a function on each item, on as many threads.
fn in_parallel<T: Send>(mut items: impl Iterator<Item = T>, run: impl Fn(T) + Sync) {
    let (first, run) = (items.next(), &run);
    std::thread::scope(|scope| {
        items.for_each(|item| drop(scope.spawn(move || run(item))));
        first.into_iter().for_each(run);
    });
}

impl Worker<'_, '_> {
    /// Visits the successors of a block's states. If the table has no room for them, puts the block back.
    /// Returns false if it has given up because the check is over.
    fn expand(
        &mut self,
        shared: &Shared,
        number: u32,
        words: Vec<u32>,
        is_over: &dyn Fn() -> bool,
    ) -> Result<bool, Stop> {
        let (mut rest, mut states, mut finals) = (&words[..], Vec::with_capacity(BLOCK_STATES), Vec::new());
        self.moves.clear();
        while let Some((length, more)) = rest.split_first() {
            let (state, first) = (&more[..*length as usize], self.moves.len());
            if self.successors.moves(state, shared.depth, shared.limit, &mut self.moves)?
                && self.successors.checks_finals
            {
                finals.push((states.len(), self.successors.check_final(state)?));
            }
            self.successors.canonicalize(state, &mut self.moves[first..]);
            states.push((state, first..self.moves.len()));
            rest = &more[*length as usize..];
            if std::mem::take(&mut self.successors.has_missed) && is_over() {
                return Ok(false);
            }
        }
        if !shared.visited.reserve(self.moves.len() as u64) {
            shared.is_full.store(true, Relaxed);
            lock(&shared.queue).push((number, words));
            return Ok(true);
        }
        self.finals += finals.len() as u64;
        let failed = finals.into_iter().filter(|(_, violation)| *violation != 0);
        self.found.extend(failed.map(|(index, it)| (shared.depth, shared.links[number as usize][index], it)));
        std::hint::black_box(self.moves.iter().fold(0, |all, next| all ^ shared.visited.touch(next.fingerprint)));
        let mut new = 0;
        for (index, (state, moves)) in states.into_iter().enumerate() {
            for (choice, place) in moves.enumerate() {
                let (next, link) = (&self.moves[place], Link(number, (choice * BLOCK_STATES + index) as u32));
                let mut violation = next.violation;
                if violation == 0 && shared.visited.insert(next.fingerprint) {
                    let Block { words, links } = &mut self.current;
                    let start = words.len() + 1;
                    words.push(0);
                    self.successors.apply(state, next, words);
                    words[start - 1] = (words.len() - start) as u32;
                    violation = self.successors.check(next, &words[start..])?;
                    links.push(link);
                    new += 1;
                    if links.len() == BLOCK_STATES {
                        self.seal(&shared.bytes);
                    }
                }
                self.found.extend((violation != 0).then_some((shared.depth + 1, link, violation)));
            }
        }
        shared.visited.release(self.moves.len() as u64 - new);
        shared.bytes.fetch_sub(if number == 0 { 0 } else { 4 * words.len() as u64 }, Relaxed);
        // The states before the last peer's start are not counted.
        shared.states.fetch_add(if shared.depth + 1 < shared.peers { 0 } else { new }, Relaxed);
        self.transitions += if shared.depth < shared.peers { 0 } else { self.moves.len() as u64 };
        Ok(true)
    }

    /// Moves the states of the current block to allocations of their exact size.
    fn seal(&mut self, bytes: &AtomicU64) {
        let Block { words, links } = &mut self.current;
        if !links.is_empty() {
            bytes.fetch_add((4 * words.len() + 8 * links.len() + 64) as u64, Relaxed);
            self.filled.push(Block { words: words.clone(), links: links.clone() });
            words.clear();
            links.clear();
        }
    }
}
