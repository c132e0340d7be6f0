//! The breadth-first search of one set of budgets. All threads finish a depth before any begins the next.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Mutex, MutexGuard};

use rumormill_sim::catch_panic;

use crate::Check;
use crate::ExhaustiveError;
use crate::budgets::Budgets;
use crate::continuation::{Continuations, Unsettled};
use crate::raising::UNITS;
use crate::space::{Id, Space, Stop};
use crate::successors::{Move, PEERS, Step, Successors, lock};
use crate::verdict::Extent;
use crate::visited::Visited;

/// The number of states that a thread takes at once.
const BLOCK_STATES: usize = 256;

/// The number of shortest counterexamples among which one that has a real timing is sought.
const PATHS_MAX: usize = 200;

/// The check looks for a message storm only from this many states, or from this depth, so that a nearer violation is
/// found first.
const STORM_STATES: u64 = 10_000;
const STORM_DEPTH: usize = 64;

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
pub(crate) type Path = (Vec<Step>, Id);

pub(crate) enum End {
    /// With the steps to a state that does not settle, if there is one.
    Completed(Option<(Vec<Step>, Unsettled)>),
    /// A message of a storm, whose states have no end.
    Storm(Id),
    /// What has ended the search early.
    Limit(&'static str),
    /// The shortest paths to violations.
    Violated(Vec<Path>),
}

pub(crate) struct Explorer<'s, 'a> {
    space: &'s Mutex<Space<'a>>,
    workers: Vec<Worker<'s, 'a>>,
    check: &'s Check<'s>,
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
    continuations: Continuations,
    /// The first state that does not settle: the length of its path, its link, and what happens instead.
    unsettled: Option<(usize, Link, Unsettled)>,
    /// The state with the most messages in flight.
    longest: Vec<u32>,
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
    pub fn new(space: &'s Mutex<Space<'a>>, check: &'s Check<'s>) -> Self {
        let worker = |_| {
            let successors = Successors::new(space);
            Worker {
                successors,
                moves: Default::default(),
                current: Default::default(),
                filled: Default::default(),
                found: Default::default(),
                continuations: Default::default(),
                unsettled: Default::default(),
                longest: Default::default(),
                transitions: 0,
                finals: 0,
            }
        };
        Self { space, workers: (0..check.threads).map(worker).collect(), check }
    }

    pub fn space(&self) -> MutexGuard<'s, Space<'a>> {
        lock(self.space)
    }

    fn initial(&self) -> Vec<u32> {
        [&[0], &self.space().initial[..]].concat()
    }

    pub fn explore(&mut self, budgets: Budgets) -> Result<(Extent, End), Stop> {
        let initial = self.initial();
        let model = self.space().model;
        let mut shared = Shared {
            budgets,
            limit: budgets.pack(model.down_max),
            depth: 0,
            peers: model.roles.len(),
            visited: Visited::new(),
            queue: Mutex::new(vec![(0, [&[initial.len() as u32], &initial[..]].concat())]),
            links: vec![Box::default()],
            states: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            is_full: AtomicBool::new(false),
            end: Mutex::new(None),
        };
        for worker in &mut self.workers {
            worker.successors.limiting = 0;
            worker.transitions = 0;
            worker.finals = 0;
            worker.unsettled = None;
            worker.longest = Vec::new();
        }
        let mut calm_length = 0;
        let end = loop {
            self.work(&shared);
            let ended = lock(&shared.end).take().transpose()?;
            let is_full = std::mem::take(shared.is_full.get_mut());
            let may_grow = self.bytes(&shared) + shared.visited.bytes() <= self.check.options.memory_limit;
            if is_full && may_grow && ended.is_none() {
                let share = shared.visited.segments.len().div_ceil(self.workers.len());
                // A child process sends its signs of life when it asks whether the check is over.
                in_parallel(shared.visited.segments.chunks_mut(share), |share| {
                    for segment in share {
                        segment.grow();
                        (self.check.is_over)();
                    }
                });
            } else if self.workers.iter().any(|worker| !worker.found.is_empty()) {
                break End::Violated(self.paths(&shared)?);
            } else if is_full || ended.is_some() {
                break End::Limit(ended.unwrap_or(MEMORY));
            } else if !self.deepen(&mut shared) {
                break End::Completed(self.unsettled(&shared)?);
            } else if let Some(message) = self.storm(&shared, &mut calm_length)? {
                break End::Storm(message);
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
        let threads = lock(&shared.queue).len();
        let Self { space, check, .. } = *self;
        let memory_limit = check.options.memory_limit;
        let is_over = check.is_over;
        in_parallel(self.workers.iter_mut().take(threads), |worker| {
            worker.successors.update_images(&lock(space));
            let mut interned = 0;
            while !shared.is_full.load(Relaxed) && lock(&shared.end).is_none() && worker.found.len() < PATHS_MAX {
                let Some((number, words)) = lock(&shared.queue).pop() else { break };
                interned = space.try_lock().map_or(interned, |space| space.bytes);
                let end = match catch_panic(|| worker.expand(shared, number, words, is_over)) {
                    Err(why) => Err(Stop::Invalid(ExhaustiveError::Panic(why))),
                    Ok(Err(stop)) => Err(stop),
                    _ if interned + shared.visited.bytes() + shared.bytes.load(Relaxed) > memory_limit => Ok(MEMORY),
                    Ok(Ok(is_whole)) if !is_whole || is_over() => {
                        Ok(if (check.is_cancelled)() { "an interruption" } else { "the time budget" })
                    }
                    _ => {
                        let states = shared.states.load(Relaxed);
                        let depth = shared.depth.saturating_sub(shared.peers) as u64;
                        (check.progress)(shared.budgets, states, depth);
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
        if !queue.is_empty() {
            shared.depth += 1;
        }
        !queue.is_empty()
    }

    /// Returns a message of a storm that the longest state can start. States up to `calm_length` have been tried.
    fn storm(&mut self, shared: &Shared, calm_length: &mut usize) -> Result<Option<Id>, Stop> {
        let is_due = shared.states.load(Relaxed) >= STORM_STATES || shared.depth >= STORM_DEPTH;
        let longest = self.workers.iter_mut().max_by_key(|worker| worker.longest.len());
        let Some(worker) = longest.filter(|worker| is_due && worker.longest.len() > *calm_length) else {
            return Ok(None);
        };
        *calm_length = worker.longest.len();
        super::continuation::storm(&mut worker.successors, &worker.longest, self.check.is_over)
    }

    fn unsettled(&mut self, shared: &Shared) -> Result<Option<(Vec<Step>, Unsettled)>, Stop> {
        let nearest = self.workers.iter().filter_map(|worker| worker.unsettled).min_by_key(|found| (found.0, found.1));
        nearest.map(|(length, link, unsettled)| Ok((self.steps(shared, length, link)?, unsettled))).transpose()
    }

    /// Returns the paths to the nearest violations.
    fn paths(&mut self, shared: &Shared) -> Result<Vec<Path>, Stop> {
        let mut found = Vec::from_iter(self.workers.iter_mut().flat_map(|worker| worker.found.drain(..)));
        found.sort_unstable();
        let nearest = found.iter().take_while(|failure| failure.0 == found[0].0).take(PATHS_MAX);
        nearest.map(|&(length, link, violation)| Ok((self.steps(shared, length, link)?, violation))).collect()
    }

    /// Repeats the moves that have led to a state.
    fn steps(&mut self, shared: &Shared, length: usize, mut link: Link) -> Result<Vec<Step>, Stop> {
        let mut choices = Vec::new();
        for _ in 0..length {
            choices.push(link.1 as usize / BLOCK_STATES);
            link = *shared.links[link.0 as usize].get(link.1 as usize % BLOCK_STATES).unwrap_or(&link);
        }
        let mut state = self.initial();
        let mut steps = Vec::new();
        let Worker { successors, moves, .. } = &mut self.workers[0];
        for (depth, choice) in choices.into_iter().rev().enumerate() {
            moves.clear();
            successors.moves(&state, depth, shared.limit, moves)?;
            steps.push(successors.step(&state, &moves[choice]));
            successors.apply(&std::mem::take(&mut state), &moves[choice], &mut state);
        }
        Ok(steps)
    }
}

const MEMORY: &str = "the memory limit";

/// Runs a function on each item, on as many threads.
fn in_parallel<T: Send>(mut items: impl Iterator<Item = T>, run: impl Fn(T) + Sync) {
    let first = items.next();
    let run = &run;
    std::thread::scope(|scope| {
        for item in items {
            scope.spawn(move || run(item));
        }
        if let Some(first) = first {
            run(first);
        }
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
        let mut rest = &words[..];
        let mut states = Vec::with_capacity(BLOCK_STATES);
        let mut finals = Vec::new();
        self.moves.clear();
        while let Some((length, more)) = rest.split_first() {
            let state = &more[..*length as usize];
            let first = self.moves.len();
            let is_final = self.successors.moves(state, shared.depth, shared.limit, &mut self.moves)?;
            if is_final && self.successors.checks_finals {
                finals.push((states.len(), self.successors.check_final(&state[PEERS..][..shared.peers])?));
            }
            self.successors.canonicalize(state, &mut self.moves[first..]);
            states.push((state, first..self.moves.len(), is_final));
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
        self.found
            .extend(failed.map(|(index, violation)| (shared.depth, shared.links[number as usize][index], violation)));
        std::hint::black_box(self.moves.iter().fold(0, |all, next| all ^ shared.visited.touch(next.fingerprint)));
        let mut new = 0;
        for (index, (state, moves, is_final)) in states.into_iter().enumerate() {
            // A state settles if a due successor does. A new successor is deeper, so that argument is never circular.
            let mut may_be_stuck = self.successors.checks_finals && !is_final && shared.depth >= shared.peers;
            for (choice, place) in moves.enumerate() {
                let next = &self.moves[place];
                let link = Link(number, (choice * BLOCK_STATES + index) as u32);
                let mut violation = next.violation;
                if violation == 0 && shared.visited.insert(next.fingerprint) {
                    let Block { words, links } = &mut self.current;
                    let start = words.len() + 1;
                    words.push(0);
                    self.successors.apply(state, next, words);
                    words[start - 1] = (words.len() - start) as u32;
                    violation = self.successors.check(next, &words[start..])?;
                    may_be_stuck = may_be_stuck && !self.successors.is_due(state, next);
                    if words.len() - start > self.longest.len() {
                        self.longest = words[start..].into();
                    }
                    links.push(link);
                    new += 1;
                    if links.len() == BLOCK_STATES {
                        self.seal(&shared.bytes);
                    }
                }
                if violation != 0 {
                    self.found.push((shared.depth + 1, link, violation));
                }
            }
            if may_be_stuck && self.unsettled.is_none() && self.found.is_empty() {
                let unsettled = self.continuations.settle(&mut self.successors, state)?;
                self.unsettled =
                    unsettled.map(|unsettled| (shared.depth, shared.links[number as usize][index], unsettled));
                if std::mem::take(&mut self.successors.has_missed) && is_over() {
                    return Ok(false);
                }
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
