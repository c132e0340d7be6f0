//! An in-process event bus with a cooperative scheduler. The highest-priority machine with a pending event processes it
//! to completion before any other machine runs (Samek 2008, section 6.3.7: the cooperative kernel). The bus uses no
//! threads or clocks.

use std::any::Any;
use std::fmt;

use rumormill_core::Instant;

use crate::{Event, Full, Machine, topic_matches};

/// An event bus for machines that share a payload type. Their data types may differ.
///
/// A [transmitted](crate::Cx::transmit) event goes to every other machine whose topic [matches](topic_matches) the
/// routing key, just as it does over the network.
///
/// ```
/// use rumormill_charts::{Bus, Chart, Event, Machine, State};
///
/// let ring = |cx: &mut rumormill_charts::Cx<'_, ()>, _: &Event| cx.transmit("house.bell", "RING").unwrap_or_default();
/// let bell = Chart::build("bell").state(State::new("still").on("PUSH").hook(ring)).begin("still")?;
/// let dog = Chart::<u32>::build("dog").state(State::new("asleep").on("RING").hook(|cx, _| *cx.data += 1)).begin("asleep")?;
///
/// let mut house = Bus::new();
/// house.join(1, "#", Machine::start(&bell, ()))?;
/// house.join(2, "house.*", Machine::start(&dog, 0))?;
/// house.post("bell", "PUSH")?;
/// house.run();
/// assert_eq!(house.machine::<u32>("dog").map(|dog| *dog.data()), Some(1));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct Bus<P = ()> {
    /// Ordered by descending priority, then by the order of joining.
    members: Vec<Member<P>>,
    lost: u64,
}

struct Member<P> {
    priority: u32,
    topic: String,
    machine: Box<dyn Active<P>>,
}

/// Why adding a machine or posting an event failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BusError {
    /// Duplicate name: another machine has this name.
    #[error("a machine \"{0}\" already exists; give this one another name with Machine::named")]
    Twice(String),
    /// No machine has this name.
    #[error("unknown machine \"{0}\"")]
    Missing(String),
    /// The machine's queue is full.
    #[error(transparent)]
    Full(#[from] Full),
}

impl<P: Clone + Send + 'static> Bus<P> {
    /// Creates an empty bus.
    #[must_use]
    pub const fn new() -> Self {
        Self { members: Vec::new(), lost: 0 }
    }

    /// Adds a machine that subscribes to the pattern `topic`. Higher priorities run first. If time has already
    /// advanced, create the machine with [`Machine::named_at`] and the current time.
    ///
    /// # Errors
    /// If another machine has the same name.
    pub fn join<D: Send + 'static>(
        &mut self,
        priority: u32,
        topic: impl Into<String>,
        machine: Machine<D, P>,
    ) -> Result<(), BusError> {
        if self.members.iter().any(|member| member.machine.name() == machine.name()) {
            return Err(BusError::Twice(machine.name().into()));
        }
        let index = self.members.partition_point(|member| member.priority >= priority);
        self.members.insert(index, Member { priority, topic: topic.into(), machine: Box::new(machine) });
        Ok(())
    }

    /// Returns the machine with this name, if its data has the type `D`.
    #[must_use]
    pub fn machine<D: 'static>(&self, name: &str) -> Option<&Machine<D, P>> {
        let member = self.members.iter().find(|member| member.machine.name() == name)?;
        let machine: &dyn Any = &*member.machine;
        machine.downcast_ref()
    }

    /// Appends an event to one machine's queue.
    ///
    /// # Errors
    /// If there is no such machine, or its queue is full.
    pub fn post(&mut self, machine: &str, event: impl Into<Event<P>>) -> Result<(), BusError> {
        let member = self.members.iter_mut().find(|member| member.machine.name() == machine);
        let member = member.ok_or_else(|| BusError::Missing(machine.into()))?;
        Ok(member.machine.take(event.into())?)
    }

    /// Posts an event to all machines whose topic matches `key`, and returns how many of their queues accepted it.
    pub fn publish(&mut self, key: &str, event: impl Into<Event<P>>) -> usize {
        self.broadcast(None, key, &event.into())
    }

    /// Returns the number of events dropped because a queue was full.
    #[must_use]
    pub const fn lost(&self) -> u64 {
        self.lost
    }

    fn broadcast(&mut self, from: Option<usize>, key: &str, event: &Event<P>) -> usize {
        let mut taken = 0;
        for (nth, member) in self.members.iter_mut().enumerate() {
            if from != Some(nth) && topic_matches(&member.topic, key) {
                match member.machine.take(event.clone()) {
                    Ok(()) => taken += 1,
                    Err(Full) => self.lost += 1,
                }
            }
        }
        taken
    }

    /// Delivers a machine's outgoing events to the others.
    fn deliver_sent(&mut self, nth: usize) {
        for (key, event) in self.members[nth].machine.sent() {
            self.broadcast(Some(nth), &key, &event);
        }
    }

    /// Runs one step of the highest-priority machine with a pending event. Returns `false` if all queues are empty.
    pub fn step(&mut self) -> bool {
        // Deliver events sent at startup here rather than in `join`, so that machines that join later receive them.
        (0..self.members.len()).for_each(|nth| self.deliver_sent(nth));
        let Some(nth) = self.members.iter_mut().position(|member| member.machine.step()) else { return false };
        self.deliver_sent(nth);
        true
    }

    /// Processes events until all queues are empty. It never returns if machines keep sending each other events.
    pub fn run(&mut self) {
        while self.step() {}
    }

    /// Returns when the next timer of any machine is due.
    #[must_use]
    pub fn due(&self) -> Option<Instant> {
        self.members.iter().filter_map(|member| member.machine.next_due()).min()
    }

    /// Advances the time of all machines to `now`, firing their timers in one global order.
    pub fn advance(&mut self, now: Instant) {
        self.run();
        while let Some(due) = self.due().filter(|due| *due <= now) {
            self.members.iter_mut().for_each(|member| member.machine.wake_at(due));
            self.run();
        }
        self.members.iter_mut().for_each(|member| member.machine.wake_at(now));
    }
}

impl<P: Clone + Send + 'static> Default for Bus<P> {
    fn default() -> Self {
        Self::new()
    }
}

impl<P: 'static> fmt::Debug for Bus<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members = self.members.iter().map(|member| (member.machine.name(), member.priority));
        f.debug_struct("Bus").field("machines", &members.collect::<Vec<_>>()).field("lost", &self.lost).finish()
    }
}

/// A machine with its data type erased.
trait Active<P>: Any + Send {
    fn name(&self) -> &str;
    fn take(&mut self, event: Event<P>) -> Result<(), Full>;
    fn step(&mut self) -> bool;
    fn sent(&mut self) -> Vec<(String, Event<P>)>;
    fn next_due(&self) -> Option<Instant>;
    fn wake_at(&mut self, now: Instant);
}

impl<D: Send + 'static, P: Clone + Send + 'static> Active<P> for Machine<D, P> {
    fn name(&self) -> &str {
        self.name()
    }

    fn take(&mut self, event: Event<P>) -> Result<(), Full> {
        self.post(event)
    }

    fn step(&mut self) -> bool {
        self.step()
    }

    fn sent(&mut self) -> Vec<(String, Event<P>)> {
        self.take_sent()
    }

    fn next_due(&self) -> Option<Instant> {
        self.due()
    }

    fn wake_at(&mut self, now: Instant) {
        self.wake(now);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{Chart, Cx, QUEUE_MAX, State};

    type Log = Vec<String>;

    /// Returns a machine that logs its events, and publishes `FIRST` and `SECOND` when it receives `TELL`.
    fn publisher(name: &'static str) -> Machine<Log> {
        let note = |cx: &mut Cx<'_, Log>, event: &Event| cx.data.push(event.signal.to_string());
        let tell = move |cx: &mut Cx<'_, Log>, _: &Event| {
            cx.data.push("TELL".into());
            for signal in ["FIRST", "SECOND"] {
                cx.transmit(format!("news.{name}"), signal).unwrap();
            }
        };
        let state = State::new("here").on("TELL").hook(tell).on("FIRST").hook(note).on("SECOND").hook(note);
        let late = |cx: &mut Cx<'_, Log>, event: &Event| {
            cx.data.push(format!("{}@{}", event.signal, cx.now().as_secs_f64()));
            cx.transmit("news", "FIRST").unwrap();
        };
        let state = state.on("LATE").hook(late).on("SET").hook(|cx, _| _ = cx.after(Duration::from_secs(1), "LATE"));
        Machine::named(&Chart::build("teller").state(state).begin("here").unwrap(), name, Log::new())
    }

    fn bus(members: &[(u32, &str, &'static str)]) -> Bus {
        let mut bus = Bus::new();
        members.iter().for_each(|(priority, topic, name)| bus.join(*priority, *topic, publisher(name)).unwrap());
        bus
    }

    #[test]
    fn bus_dispatches_by_priority_and_does_not_deliver_to_the_sender() {
        let mut bus = bus(&[(1, "#", "low"), (9, "news.*", "high"), (5, "other", "deaf")]);
        bus.post("low", "TELL").unwrap();
        bus.post("high", "TELL").unwrap();
        let mut order = Vec::new();
        let lengths = |bus: &Bus| ["high", "low"].map(|name| bus.machine::<Log>(name).unwrap().data().len());
        let mut before = lengths(&bus);
        while bus.step() {
            let now = lengths(&bus);
            order.push(if now[0] > before[0] { "high" } else { "low" });
            before = now;
        }
        assert_eq!(order, ["high", "low", "high", "high", "low", "low"]);
        assert_eq!(bus.machine::<Log>("high").unwrap().data(), &["TELL", "FIRST", "SECOND"]);
        assert_eq!(bus.machine::<Log>("deaf").unwrap().data().len(), 0);
    }

    #[test]
    fn timers_of_all_machines_fire_in_time_order() {
        let mut bus = bus(&[(1, "#", "one"), (2, "#", "two")]);
        bus.post("one", "SET").unwrap();
        bus.run();
        bus.advance(Instant::ZERO + Duration::from_millis(500));
        bus.post("two", "SET").unwrap();
        bus.advance(Instant::ZERO + Duration::from_secs(9));
        assert_eq!(bus.machine::<Log>("one").unwrap().data(), &["LATE@1", "FIRST"]);
        assert_eq!(bus.machine::<Log>("two").unwrap().data(), &["FIRST", "LATE@1.5"]);
    }

    #[test]
    fn bus_reports_duplicate_names_unknown_names_and_queue_overflow() {
        let mut bus = bus(&[(1, "#", "one")]);
        assert_eq!(bus.join(1, "#", publisher("one")).unwrap_err(), BusError::Twice("one".into()));
        assert_eq!(bus.post("two", "TELL").unwrap_err().to_string(), "unknown machine \"two\"");
        let taken: usize = (0..2 * QUEUE_MAX).map(|_| bus.publish("news", "FIRST")).sum();
        assert_eq!((taken, bus.lost()), (QUEUE_MAX, QUEUE_MAX as u64));
        assert!(bus.machine::<u32>("one").is_none(), "its data is of another type");
    }
}
