//! Validates settings before a run starts.

use std::time::Duration;

use rumormill_core::plan::{
    Churn, Clients, Conditions, DiskFault, Fault, HOST_FORMAT, Intercept, LOST_COMMITS_MAX, Latency, Network, Peers,
    Timed,
};
use rumormill_core::{MAX_PEERS, Topology};

use super::{Settings, SettingsError};
use crate::limits;
use crate::peers::clock::DRIFT_PPM_MAX;

/// The maximum duration, one year. Sums of a few such durations cannot overflow.
const SPAN_MAX: Duration = Duration::from_secs(365 * 24 * 60 * 60);

impl Settings {
    /// Validates every value.
    ///
    /// # Errors
    /// The first invalid value, with the path of its field.
    pub fn validate(&self) -> Result<(), SettingsError> {
        if !(1..=MAX_PEERS).contains(&self.peers) {
            return Err(SettingsError::Peers { peers: self.peers });
        }
        if !(1..=limits::THREADS).contains(&self.threads) {
            return Err(SettingsError::Threads { threads: self.threads });
        }
        span("time_limit", self.time_limit)?;
        self.topology_fits()?;
        network(&self.plan.network)?;
        span("plan.disk.latency", self.plan.disk.latency)?;
        probability("plan.disk.keeps_unsynced", self.plan.disk.keeps_unsynced)?;
        for (index, timed) in self.plan.faults.iter().enumerate() {
            self.check_entry(timed, &self.plan.faults[..index]).map_err(|error| error.in_fault(index))?;
        }
        self.plan.churn.as_ref().map_or(Ok(()), |churn| self.churn(churn))
    }

    /// Validates an entry of the plan that follows the `earlier` ones. The path in the error starts at the entry.
    fn check_entry(&self, timed: &Timed, earlier: &[Timed]) -> Result<(), SettingsError> {
        span(".at", timed.at)?;
        self.check_fault("", &timed.fault)?;
        self.fits_time_limit(timed)?;
        let name = timed.fault.name();
        let is_repeated = || earlier.iter().any(|other| other.fault.name() == name);
        let why = match timed.fault {
            // A script of a run has one for each pause of its final reads.
            Fault::Convergence(_) if is_repeated() && !timed.at.is_zero() => return Ok(()),
            _ if timed.fault.is_setting() && (!timed.at.is_zero() || is_repeated()) => {
                format!("{name}() applies to the whole run; give it once, at time 0")
            }
            Fault::FinalReads(_) if is_repeated() => format!("{name}() follows the last fault; give it once"),
            Fault::HostFormat(version) if version > HOST_FORMAT => {
                format!(
                    "its hosts have format {version}, and this release reads up to {HOST_FORMAT}; upgrade Rumormill"
                )
            }
            Fault::Convergence(_) if self.plan.final_reads().is_none() => {
                format!("{name}() delays the final reads; add at(\"0s\", final_reads())")
            }
            Fault::AwaitReady { .. } if is_repeated() => format!("{name}() is about the first start; give it once"),
            Fault::AwaitReady { .. } if self.plan.churn.is_some() => {
                "churn cannot wait until the hosts are ready; use a nemesis instead".into()
            }
            _ => return Ok(()),
        };
        Err(SettingsError::Value { field: String::new(), why })
    }

    fn topology_fits(&self) -> Result<(), SettingsError> {
        let peers = self.peers;
        let degree = match self.topology {
            Topology::Full => peers - 1,
            Topology::Random { degree } | Topology::Regular { degree } => degree.max(2).min(peers - 1),
            Topology::Ring { reach } => reach.saturating_mul(2).max(2).min(peers - 1),
            _ => 4,
        };
        let is_complete = degree + 1 == peers;
        let fits = if is_complete {
            peers <= limits::PEERS_IN_FULL_TOPOLOGY
        } else {
            u64::from(degree) * u64::from(peers) <= limits::NEIGHBORS_TOTAL
        };
        if fits { Ok(()) } else { Err(SettingsError::Topology { peers, degree: u64::from(degree) }) }
    }

    /// Validates a planned or injected fault.
    pub(crate) fn check_fault(&self, field: &str, fault: &Fault) -> Result<(), SettingsError> {
        let wrong = |why: &str| Err(SettingsError::Value { field: field.into(), why: why.into() });
        match fault {
            _ if fault.peers().contains(&&Peers::Triggering) => {
                wrong("only the faults of when() have a triggering peer")
            }
            Fault::Join { peers: Peers::Role(_) } => wrong("a peer that has not started has no role"),
            Fault::Nemesis(_) | Fault::Clients(_) | Fault::FinalReads(_)
                if fault.peers().iter().any(|peers| matches!(peers, Peers::Role(_))) =>
            {
                wrong("a nemesis, clients and final reads take peers by number, not by role")
            }
            Fault::Nemesis(nemesis) if nemesis.duration.is_zero() => wrong("a nemesis must last longer than 0"),
            Fault::Nemesis(nemesis) if nemesis.kinds.is_empty() && nemesis.requests.is_empty() => {
                wrong("a nemesis needs at least one kind of fault, or a request")
            }
            Fault::Nemesis(nemesis) => {
                span(&format!("{field}.duration"), nemesis.duration)?;
                span(&format!("{field}.settle"), nemesis.settle)?;
                self.peers(&format!("{field}.peers"), &nemesis.peers)?;
                self.peers(&format!("{field}.lose_disks"), &nemesis.lose_disks)
            }
            Fault::Clients(Clients { count, duration, timeout, peers }) => {
                if !(1..=limits::CLIENTS).contains(count) || duration.is_zero() || timeout.is_zero() {
                    let most = limits::CLIENTS;
                    return wrong(&format!("there must be 1 to {most} clients, with a duration and a timeout above 0"));
                }
                span(&format!("{field}.duration"), *duration)?;
                span(&format!("{field}.timeout"), *timeout)?;
                self.peers(&format!("{field}.peers"), peers)
            }
            Fault::FinalReads(reads) if reads.within < Duration::from_millis(1) => {
                wrong("final reads need at least 1 ms")
            }
            Fault::FinalReads(reads) => {
                span(&format!("{field}.within"), reads.within)?;
                self.peers(&format!("{field}.peers"), &reads.peers)
            }
            Fault::Convergence(time) => span(field, *time),
            Fault::Strike { peers, site, strike } => {
                strike.check_at(site).or_else(|why| wrong(&why))?;
                span(&format!("{field}.strike"), strike.length().unwrap_or_default())?;
                self.peers(&format!("{field}.peers"), peers)
            }
            Fault::SetCommand { command, .. } if command.is_empty() => wrong("the command is empty"),
            Fault::SetCommand { peers, .. } | Fault::AwaitReady { peers } => {
                self.peers(&format!("{field}.peers"), peers)
            }
            Fault::When { nth: 0, .. } => wrong("occurrences are counted from 1"),
            Fault::When { peers, faults, .. } => {
                for (index, Timed { at, fault }) in faults.iter().enumerate() {
                    use Fault::{Clients, Join, Nemesis, When};
                    if fault.is_scaffolding() || matches!(fault, When { .. } | Nemesis(_) | Clients(_) | Join { .. }) {
                        return wrong(&format!("{} cannot be triggered; give it a time", fault.name()));
                    }
                    let (field, mut fault) = (format!("{field}.faults[{index}]"), fault.clone());
                    let triggering = fault.peers_mut().into_iter().filter(|peers| **peers == Peers::Triggering);
                    triggering.for_each(|peers| *peers = Peers::All);
                    span(&format!("{field}.at"), *at)?;
                    self.check_fault(&field, &fault)?;
                }
                self.peers(&format!("{field}.peers"), peers)
            }
            Fault::Intercept { messages, action } => {
                use Intercept::{DelayNext, DropFor, DuplicateNext, HoldFor};
                if let DelayNext(length) | DuplicateNext(length) | DropFor(length) | HoldFor(length) = action {
                    span(&format!("{field}.action"), *length)?;
                }
                self.links(field, &messages.from, &messages.to)
            }
            Fault::Partition { groups } => groups
                .iter()
                .enumerate()
                .try_for_each(|(index, group)| self.peers(&format!("{field}.groups[{index}]"), group)),
            Fault::Cut { from, to, .. } => self.links(field, from, to),
            Fault::Link { from, to, conditions: given } => {
                self.links(field, from, to)?;
                given.as_ref().map_or(Ok(()), |given| conditions(&format!("{field}.conditions"), given))
            }
            Fault::Conditions(given) => conditions(&format!("{field}.conditions"), given),
            Fault::Nat { timeout, .. } if timeout.is_zero() => wrong("a NAT's timeout must be longer than 0"),
            Fault::Nat { peers, timeout, .. } => {
                span(&format!("{field}.timeout"), *timeout)?;
                self.peers(&format!("{field}.peers"), peers)
            }
            Fault::Sessions { timeout } if *timeout < Duration::from_millis(1) => {
                wrong("the timeout of sessions must be at least 1 ms")
            }
            Fault::Sessions { timeout } => span(&format!("{field}.timeout"), *timeout),
            Fault::Slow { peers, by } => {
                span(&format!("{field}.by"), *by)?;
                self.peers(&format!("{field}.peers"), peers)
            }
            Fault::Clock { peers, drift_ppm, .. } => {
                if drift_ppm.unsigned_abs() > DRIFT_PPM_MAX {
                    let why = format!("{drift_ppm} is not between -{DRIFT_PPM_MAX} and {DRIFT_PPM_MAX}");
                    return Err(SettingsError::Value { field: format!("{field}.drift_ppm"), why });
                }
                self.peers(&format!("{field}.peers"), peers)
            }
            Fault::Disk { fault: DiskFault::LoseTail { commits }, .. } if !(1..=LOST_COMMITS_MAX).contains(commits) => {
                let why =
                    format!("{commits} is not between 1 and {LOST_COMMITS_MAX}; to lose more, roll back to a copy");
                Err(SettingsError::Value { field: format!("{field}.commits"), why })
            }
            Fault::Crash { peers }
            | Fault::Kill { peers }
            | Fault::Shutdown { peers }
            | Fault::ResetConnections { peers }
            | Fault::ForgetConnections { peers }
            | Fault::Recreate { peers }
            | Fault::Disk { peers, .. }
            | Fault::Restart { peers, .. }
            | Fault::Pause { peers }
            | Fault::Resume { peers }
            | Fault::Join { peers }
            | Fault::FaultPoint { peers, .. }
            | Fault::Reseed { peers, .. }
            | Fault::Request { peers, .. } => self.peers(&format!("{field}.peers"), peers),
            _ => Ok(()),
        }
    }

    /// Rejects a time limit that cuts off the nemesis's settling period or the clients' last timeout, because even a
    /// correct protocol would then fail.
    fn fits_time_limit(&self, timed: &Timed) -> Result<(), SettingsError> {
        let end = timed.end();
        if end <= self.time_limit || !matches!(timed.fault, Fault::Nemesis(_) | Fault::Clients(_)) {
            return Ok(());
        }
        let (name, limit) = (timed.fault.name(), self.time_limit);
        let why = format!("{name}() needs until {end:?}, but the time limit is {limit:?}; raise that, or shorten it");
        Err(SettingsError::Value { field: String::new(), why })
    }

    fn links(&self, field: &str, from: &Peers, to: &Peers) -> Result<(), SettingsError> {
        self.peers(&format!("{field}.from"), from)?;
        self.peers(&format!("{field}.to"), to)
    }

    fn peers(&self, field: &str, peers: &Peers) -> Result<(), SettingsError> {
        match peers {
            Peers::Numbers(numbers) => numbers.iter().try_for_each(|&number| self.peer(field, number)),
            Peers::Share { from, to } => {
                probability(&format!("{field}.from"), *from)?;
                probability(&format!("{field}.to"), *to)
            }
            _ => Ok(()),
        }
    }

    fn peer(&self, field: &str, number: u32) -> Result<(), SettingsError> {
        if (1..=self.peers).contains(&number) {
            return Ok(());
        }
        let why = format!("peer {number} does not exist; they are numbered 1 to {}", self.peers);
        Err(SettingsError::Value { field: field.into(), why })
    }

    fn churn(&self, churn: &Churn) -> Result<(), SettingsError> {
        match churn {
            Churn::Exponential { mean_up, mean_down, peers, until, .. } => {
                for (name, mean) in [("mean_up", mean_up), ("mean_down", mean_down)] {
                    let field = format!("plan.churn.{name}");
                    span(&field, *mean)?;
                    if mean.is_zero() {
                        return Err(SettingsError::Value { field, why: "must be longer than 0".into() });
                    }
                }
                span("plan.churn.until", *until)?;
                self.peers("plan.churn.peers", peers)
            }
            Churn::Schedule { absences, .. } => {
                absences.iter().enumerate().try_for_each(|(index, &(number, from, to))| {
                    let field = format!("plan.churn.absences[{index}]");
                    self.peer(&field, number)?;
                    span(&field, to)?;
                    if from < to {
                        return Ok(());
                    }
                    Err(SettingsError::Value {
                        field,
                        why: format!("the range {from:?} to {to:?} ends before it begins"),
                    })
                })
            }
            _ => Ok(()),
        }
    }
}

fn network(network: &Network) -> Result<(), SettingsError> {
    conditions("plan.network.conditions", &network.conditions)?;
    let field = "plan.network.latency";
    let wrong = |why: String| Err(SettingsError::Value { field: field.into(), why });
    match &network.latency {
        Latency::Constant(latency) => span(field, *latency),
        Latency::Uniform { min, max } if min > max => {
            wrong(format!("the minimum {min:?} is greater than the maximum {max:?}"))
        }
        Latency::Uniform { max, .. } => span(field, *max),
        Latency::LogNormal { min, median, sigma } => {
            span(field, *min)?;
            span(field, *median)?;
            if (0.0..=10.0).contains(sigma) { Ok(()) } else { wrong(format!("sigma {sigma} is not between 0 and 10")) }
        }
        Latency::Matrix(matrix) | Latency::Sites { matrix, .. } => {
            let (sites, given) = (u64::from(matrix.sites), matrix.round_trip_us.len() as u64);
            if sites == 0 || sites * sites != given {
                return wrong(format!("{given} round-trip times for {sites} sites; the matrix must be square"));
            }
            Ok(())
        }
        Latency::Regions(regions) => {
            let (names, given) = (regions.names.len(), regions.latency.len());
            if names == 0 || names * names != given {
                return wrong(format!("{given} latencies for {names} regions; the matrix must be square"));
            }
            regions.latency.iter().try_for_each(|&latency| span(field, latency))?;
            if (0.0..=100.0).contains(&regions.jitter) {
                return Ok(());
            }
            wrong(format!("jitter {} is not between 0 and 100", regions.jitter))
        }
        _ => wrong("the simulator does not support this latency model".into()),
    }
}

fn conditions(field: &str, given: &Conditions) -> Result<(), SettingsError> {
    probability(&format!("{field}.loss"), given.loss)?;
    probability(&format!("{field}.duplication"), given.duplication)?;
    probability(&format!("{field}.reordering"), given.reordering)?;
    span(&format!("{field}.reordering_by"), given.reordering_by)?;
    span(&format!("{field}.delay"), given.delay)?;
    for (name, limit) in [("bandwidth", given.bandwidth), ("upload", given.upload)] {
        if limit == Some(0) {
            let why = "the bandwidth must be above 0; use a cut to block a link".into();
            return Err(SettingsError::Value { field: format!("{field}.{name}"), why });
        }
    }
    Ok(())
}

fn probability(field: &str, value: f64) -> Result<(), SettingsError> {
    // The range check also rejects NaN.
    if (0.0..=1.0).contains(&value) { Ok(()) } else { Err(SettingsError::Probability { field: field.into(), value }) }
}

fn span(field: &str, span: Duration) -> Result<(), SettingsError> {
    if span <= SPAN_MAX {
        return Ok(());
    }
    Err(SettingsError::Value { field: field.into(), why: format!("{span:?} is more than a year") })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rumormill_core::plan::{DiskFate, Matrix, Timed};

    use super::*;

    fn fault_of(change: impl FnOnce(&mut Settings)) -> String {
        let mut settings = Settings::new(1, 10);
        change(&mut settings);
        settings.validate().map_err(|error| error.to_string()).unwrap_err()
    }

    #[test]
    fn valid_settings_are_accepted() {
        assert_eq!(Settings::new(1, 1).validate(), Ok(()));
        assert_eq!(Settings::new(1, MAX_PEERS).validate(), Ok(()));
    }

    #[test]
    fn an_error_names_the_invalid_field() {
        assert_eq!(fault_of(|s| s.peers = 0), "peers: 0 is not between 1 and 16777215");
        assert_eq!(fault_of(|s| s.threads = 0), "threads: 0 is not between 1 and 256");
        assert_eq!(
            fault_of(|s| s.plan.network.conditions.loss = 1.5),
            "plan.network.conditions.loss: 1.5 is not between 0 and 1"
        );
        assert_eq!(
            fault_of(|s| s.plan.network.conditions.loss = f64::NAN),
            "plan.network.conditions.loss: NaN is not between 0 and 1"
        );
        let crash = Fault::Crash { peers: Peers::Numbers(vec![3, 11]) };
        assert_eq!(
            fault_of(|s| s.plan.faults.push(Timed { at: Duration::ZERO, fault: crash })),
            "plan.faults[0].peers: peer 11 does not exist; they are numbered 1 to 10"
        );
        let matrix = Arc::new(Matrix { sites: 2, round_trip_us: vec![1, 2, 3] });
        assert!(
            fault_of(|s| s.plan.network.latency = Latency::Matrix(matrix)).contains("3 round-trip times for 2 sites")
        );
        let absence = (1, Duration::from_secs(2), Duration::from_secs(1));
        let churn = Churn::Schedule { absences: vec![absence], disk: DiskFate::Kept };
        assert!(fault_of(|s| s.plan.churn = Some(churn)).starts_with("plan.churn.absences[0]: the range 2s to 1s"));
        assert!(fault_of(|s| s.time_limit = Duration::MAX).starts_with("time_limit: "));
    }

    #[test]
    fn a_topology_with_too_many_edges_is_rejected() {
        let mut settings = Settings { topology: Topology::Full, ..Settings::new(1, 20_001) };
        assert!(matches!(settings.validate(), Err(SettingsError::Topology { .. })));
        settings.peers = 20_000;
        assert_eq!(settings.validate(), Ok(()));
        let dense = Settings { topology: Topology::Random { degree: 200 }, ..Settings::new(1, 1_000_000) };
        assert!(matches!(dense.validate(), Err(SettingsError::Topology { .. })));
    }
}
