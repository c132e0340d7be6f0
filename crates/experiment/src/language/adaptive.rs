//! The built-in functions for targeted faults, NAT, the nemesis, clients, and settings such as sessions.
#![allow(clippy::too_many_arguments, reason = "experiment files pass them by name")]

use rumormill_core::Duration;
use rumormill_core::plan::{
    Clients, Fault, FaultKind, FileSystemModel, FinalReads, FirstStart, Intercept, Messages, NatKind, Nemesis, Peers,
    SESSION_TIMEOUT, Stress, Timed, Trigger,
};
use starlark::environment::GlobalsBuilder;
use starlark::starlark_module;
use starlark::values::Value;
use starlark::values::list_or_tuple::UnpackListOrTuple;
use starlark::values::tuple::UnpackTuple;

use super::data::{Data, Datum};
use super::functions::{fault, time};
use super::read;

#[starlark_module]
pub(super) fn functions(builder: &mut GlobalsBuilder) {
    /// The peers that are in this state when the fault happens.
    fn role(state: &str) -> anyhow::Result<Data> {
        Ok(Data(Datum::Peers(Peers::Role(state.into()))))
    }

    /// Within `when`: the peer at which the trigger occurred.
    fn that_peer() -> anyhow::Result<Data> {
        Ok(Data(Datum::Peers(Peers::Triggering)))
    }

    /// A selection of messages.
    fn messages<'v>(
        senders: Option<Value<'v>>,
        receivers: Option<Value<'v>>,
        #[starlark(require = named)] kind: Option<&str>,
    ) -> anyhow::Result<Data> {
        Ok(Data(Datum::Messages(Messages {
            from: or_all(senders)?,
            to: or_all(receivers)?,
            kind: kind.map(Into::into),
        })))
    }

    /// Drops the next selected message, or all of them for the duration `during`.
    fn drop<'v>(messages: Value<'v>, during: Option<&str>) -> anyhow::Result<Data> {
        intercept(messages, during.map(time).transpose()?.map_or(Intercept::DropNext, Intercept::DropFor))
    }

    /// Holds the selected messages for the duration `during`, or until `release`.
    fn hold<'v>(messages: Value<'v>, during: Option<&str>) -> anyhow::Result<Data> {
        intercept(messages, during.map(time).transpose()?.map_or(Intercept::Hold, Intercept::HoldFor))
    }

    /// Releases the messages held by a `hold` with the same selection, or all held messages by default.
    fn release<'v>(messages: Option<Value<'v>>) -> anyhow::Result<Data> {
        match messages {
            Some(messages) => intercept(messages, Intercept::Release),
            None => fault(Fault::Intercept { messages: Messages::ALL, action: Intercept::Release }),
        }
    }

    /// Delays the next selected message.
    fn delay_next<'v>(messages: Value<'v>, by: &str) -> anyhow::Result<Data> {
        intercept(messages, Intercept::DelayNext(time(by)?))
    }

    /// Delivers the next selected message twice.
    fn duplicate_next<'v>(messages: Value<'v>, after: &str) -> anyhow::Result<Data> {
        intercept(messages, Intercept::DuplicateNext(time(after)?))
    }

    /// Until the next `heal`, partitions and cuts also drop messages in flight.
    fn drop_in_flight() -> anyhow::Result<Data> {
        fault(Fault::DropInFlight)
    }

    /// Puts each of the peers behind a NAT.
    fn nat<'v>(peers: Value<'v>, kind: &str, #[starlark(default = "30s")] timeout: &str) -> anyhow::Result<Data> {
        let Some(kind) = NatKind::ALL.into_iter().find(|known| known.name() == kind) else {
            anyhow::bail!("unknown NAT \"{kind}\"; choose one of: {}", NatKind::ALL.map(NatKind::name).join(", "));
        };
        fault(Fault::Nat { peers: read::peers(peers)?, kind, timeout: time(timeout)? })
    }

    /// Makes all links behave like TCP connections.
    fn sessions(timeout: Option<&str>) -> anyhow::Result<Data> {
        fault(Fault::Sessions { timeout: timeout.map_or(Ok(SESSION_TIMEOUT), time)? })
    }

    /// Makes a fault point fire when one of the peers next reaches it.
    fn fault_point<'v>(name: &str, peers: Option<Value<'v>>) -> anyhow::Result<Data> {
        fault(Fault::FaultPoint { peers: or_all(peers)?, name: name.into() })
    }

    /// Fixes the random numbers of the handlers that the peers run at this instant.
    fn reseed<'v>(peers: Value<'v>, seed: u32) -> anyhow::Result<Data> {
        fault(Fault::Reseed { peers: read::peers(peers)?, seed })
    }

    /// Gives the rest of the run another timing.
    fn retime(timing: u32) -> anyhow::Result<Data> {
        fault(Fault::Retime(rumormill_core::plan::Timing(timing)))
    }

    /// Keeps the run from completing before this fault's time.
    fn wait() -> anyhow::Result<Data> {
        fault(Fault::Wait)
    }

    /// Triggers after a handler has written to its disk.
    fn after_write() -> anyhow::Result<Data> {
        Ok(Data(Datum::Trigger(Trigger::AfterWrite)))
    }

    /// Triggers before a message is sent.
    fn before_send(kind: Option<&str>) -> anyhow::Result<Data> {
        Ok(Data(Datum::Trigger(Trigger::BeforeSend(kind.map(Into::into)))))
    }

    /// Triggers after a handler has reached a named point.
    fn reached(point: &str) -> anyhow::Result<Data> {
        Ok(Data(Datum::Trigger(Trigger::Reached(point.into()))))
    }

    /// Triggers after a handler has entered a state.
    fn entered(state: &str) -> anyhow::Result<Data> {
        Ok(Data(Datum::Trigger(Trigger::Entered(state.into()))))
    }

    /// Injects faults when a trigger fires; wrapping a fault in `at` delays it.
    fn when<'v>(
        trigger: Value<'v>,
        #[starlark(args)] faults: UnpackTuple<Value<'v>>,
        #[starlark(require = named)] peers: Option<Value<'v>>,
        #[starlark(require = named, default = 1)] nth: u32,
    ) -> anyhow::Result<Data> {
        let Some(Data(Datum::Trigger(trigger))) = Data::from_value(trigger) else {
            anyhow::bail!("when() begins with a moment such as after_write(), not {}", read::describe(trigger));
        };
        anyhow::ensure!(!faults.items.is_empty(), "when() needs a fault, such as crash(that_peer())");
        let timed = |value| match Data::from_value(value) {
            Some(Data(Datum::Fault(faults))) => Ok(super::functions::timed(Duration::ZERO, faults)),
            Some(Data(Datum::Timed(timed))) => Ok(timed),
            _ => anyhow::bail!("expected a fault in when(), not {}", read::describe(value)),
        };
        let faults: Vec<Timed> = faults.items.into_iter().map(timed).collect::<anyhow::Result<Vec<_>>>()?.concat();
        anyhow::ensure!(!faults.iter().any(|it| matches!(it.fault, Fault::When { .. })), "when() cannot be nested");
        fault(Fault::When { trigger, peers: or_all(peers)?, nth, faults })
    }

    /// Injects random faults for `duration`. A duration of 0 disables it.
    fn nemesis<'v>(
        duration: &str,
        #[starlark(require = named)] settle: Option<&str>,
        #[starlark(require = named)] kinds: Option<UnpackListOrTuple<String>>,
        #[starlark(require = named)] peers: Option<Value<'v>>,
        #[starlark(require = named)] down_max: Option<u32>,
        #[starlark(require = named)] lose_disks: Option<Value<'v>>,
        #[starlark(require = named)] requests: Option<UnpackListOrTuple<String>>,
    ) -> anyhow::Result<Data> {
        let kind = |name: &String| {
            let all = || FaultKind::ALL.into_iter().chain(FaultKind::PARTS_OF_CRASH).chain(FaultKind::OF_SERVERS);
            let known = all().map(FaultKind::name).collect::<Vec<_>>().join(", ");
            let found = all().find(|kind| kind.name() == name);
            found.ok_or_else(|| anyhow::anyhow!("unknown nemesis kind \"{name}\"; choose one of: {known}"))
        };
        let defaults = Nemesis::new(time(duration)?);
        fault(Fault::Nemesis(Nemesis {
            settle: settle.map_or(Ok(defaults.settle), time)?,
            kinds: kinds.map_or(Ok(defaults.kinds), |kinds| kinds.items.iter().map(kind).collect())?,
            peers: or_all(peers)?,
            down_max,
            lose_disks: lose_disks.map_or(Ok(defaults.lose_disks), read::peers)?,
            requests: requests.map(|requests| requests.items).unwrap_or_default(),
            duration: defaults.duration,
        }))
    }

    /// Runs clients that invoke the protocol's operations for `duration`.
    fn clients<'v>(
        count: u32,
        duration: &str,
        #[starlark(require = named)] timeout: Option<&str>,
        #[starlark(require = named)] peers: Option<Value<'v>>,
    ) -> anyhow::Result<Data> {
        let defaults = Clients::new(count, time(duration)?);
        fault(Fault::Clients(Clients {
            timeout: timeout.map_or(Ok(defaults.timeout), time)?,
            peers: or_all(peers)?,
            ..defaults
        }))
    }

    /// After the last fault, calls the service until it answers again, which it must do `within` this time.
    fn final_reads<'v>(
        #[starlark(require = named)] within: Option<&str>,
        #[starlark(require = named)] peers: Option<Value<'v>>,
    ) -> anyhow::Result<Data> {
        let mut reads = FinalReads::new(within.map_or(Ok(FinalReads::WITHIN), time)?);
        reads.peers = or_all(peers)?;
        fault(Fault::FinalReads(reads))
    }

    /// Chooses what a power cut leaves of the files of simulated hosts.
    fn file_system(model: &str) -> anyhow::Result<Data> {
        let Some(&model) = FileSystemModel::ALL.iter().find(|known| known.name() == model) else {
            anyhow::bail!(
                "unknown file system \"{model}\"; choose default (ext4, xfs and btrfs) or strict (only POSIX)"
            );
        };
        fault(Fault::FileSystem(model))
    }

    /// Names the version of the rules by which hosts run. A saved failure has it.
    fn host_format(version: u32) -> anyhow::Result<Data> {
        fault(Fault::HostFormat(version))
    }

    /// Chooses whether a power cut can lose what hosts have written while they first started.
    fn first_start(kind: &str) -> anyhow::Result<Data> {
        let Some(&start) = FirstStart::ALL.iter().find(|known| known.name() == kind) else {
            anyhow::bail!("unknown first start \"{kind}\"; choose durable, fresh or mixed");
        };
        fault(Fault::FirstStart(start))
    }

    /// Chooses which seeds of a test of servers are stress runs: without a nemesis, and with many calls at once.
    fn stress(when: &str) -> anyhow::Result<Data> {
        let Some(&stress) = Stress::ALL.iter().find(|known| known.name() == when) else {
            anyhow::bail!("unknown value \"{when}\" of stress(..); choose never, sometimes or always");
        };
        fault(Fault::Stress(stress))
    }

    /// Gives updates this time to spread before the final reads.
    fn convergence(within: &str) -> anyhow::Result<Data> {
        fault(Fault::Convergence(time(within)?))
    }

    /// Makes a run with more events than this violate `no_storm`.
    fn event_limit(events: u64) -> anyhow::Result<Data> {
        fault(Fault::EventLimit { events })
    }

    /// Lets this many seeds begin alike, until a time.
    fn shared_start(until: Option<&str>, #[starlark(require = named)] seeds: Option<u32>) -> anyhow::Result<Data> {
        let seeds = seeds.unwrap_or(rumormill_core::plan::SharedStart::SEEDS);
        anyhow::ensure!(seeds > 0, "seeds must be at least 1, which gives each seed a start of its own");
        fault(Fault::SharedStart { until: until.map(time).transpose()?.unwrap_or_default(), seeds })
    }
}

fn or_all(peers: Option<Value<'_>>) -> anyhow::Result<Peers> {
    peers.map_or(Ok(Peers::All), read::peers)
}

fn intercept(messages: Value<'_>, action: Intercept) -> anyhow::Result<Data> {
    match Data::from_value(messages) {
        Some(Data(Datum::Messages(messages))) => fault(Fault::Intercept { messages, action }),
        _ => {
            anyhow::bail!("expected messages such as messages(1, 2, kind = \"vote\"), not {}", read::describe(messages))
        }
    }
}
