//! What the services of a Compose file mean for its search: the rows of its table, its times, and what a pass rests on.

use std::collections::BTreeMap;

use rumormill_core::plan::{Round, TableFault, TableFaultKind};
use rumormill_core::{Duration, Parameters};

use super::Deployment;
use super::declared::{Declared, Ready};
use super::trial::Repeats;

/// The length of a brief fault.
const BRIEF: &str = "2s";

/// With more services than this, the only pairs are those of which one depends on the other.
const ALL_PAIRS_MAX: usize = 6;

/// The words in the name of a service, or of its program, that suggest tests.
const TEST_WORDS: [&str; 13] = [
    "test", "tests", "tester", "e2e", "sut", "smoke", "pytest", "unittest", "jest", "mocha", "rspec", "phpunit",
    "newman",
];

fn list(names: &[&str]) -> String {
    names.join(", ")
}

impl Deployment {
    /// Whether it has a health check or a port, which says more than that it runs.
    pub(crate) fn shows_health(&self, number: u32) -> bool {
        self.declared(number).probing.is_some() || !self.usual(number).ports.is_empty()
    }

    /// Whether this is the experiment of a Compose file whose programs know nothing of faults.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        let has_harness = self.has_templates() || self.own_tests.trial.iter().any(|trial| trial.has_harness);
        self.own_tests.compose_options.is_some() && !has_harness
    }

    pub(crate) fn looks_like_test(&self, host: &Declared) -> bool {
        let command = host.container.iter().flat_map(|container| container.command(host.command.clone()));
        // The shell has a `test` of its own.
        let command = Vec::from_iter(command).join(" ").replace("test -", "").replace("test !", "");
        let mut words =
            [&host.name, &command].into_iter().flat_map(|text| text.split(|it: char| !it.is_alphanumeric()));
        let is_needed = self.declared.iter().flat_map(Declared::predecessors).any(|name| *name == host.name);
        let may_be_one = host.from_compose && !host.has_tests() && !host.is_server && !is_needed;
        may_be_one && words.any(|word| TEST_WORDS.contains(&&*word.to_lowercase()))
    }

    /// Lets the faults wait for the services that do their work and exit, since those were not written for faults.
    /// An optional service that does not even start without faults need not work after them.
    pub(super) fn await_tasks(&mut self) {
        for number in self.numbers(false) {
            self.declared[number as usize - 1].may_die |= self.usual(number).is_left_out;
        }
        let is_task = |number: &u32| self.is_plain() && self.usual(*number).is_task;
        let tasks = Vec::from_iter(self.numbers(false).into_iter().filter(is_task));
        let is_test = |number: u32| tasks.contains(&number) && self.looks_like_test(self.declared(number));
        let (tests, others): (Vec<u32>, Vec<u32>) = self.numbers(false).into_iter().partition(|it| is_test(*it));
        let others = Vec::from_iter(others.into_iter().map(|number| self.declared(number).name.clone()));
        for number in tasks {
            let host = &mut self.declared[number as usize - 1];
            if host.probing.is_none_or(|probing| probing.may_exit) {
                host.ready = Some(Ready::Exit);
                host.probing = None;
            }
            if tests.contains(&number) {
                host.after = Some(others.clone());
            }
        }
    }

    /// Returns hints about the team's tests.
    pub(super) fn remarks_on_tests(&self) -> impl Iterator<Item = String> {
        (1..).zip(&self.declared).filter_map(|(number, host)| {
            let name = &host.name;
            let usual = self.usual(number);
            match usual.suite.map(|suite| suite.repeats) {
                Some(Repeats::Once) => Some(format!(
                    "the tests in {name} cannot run twice on the same data, so they run only after the faults"
                )),
                Some(Repeats::Whole) => Some(format!(
                    "the tests in {name} trip over what an interrupted run leaves, so they pause during the faults"
                )),
                None if self.is_plain() && self.looks_like_test(host) && !self.shows_health(number) => {
                    Some(format!("{name} looks like a test; to run it during and after the faults, add --test {name}"))
                }
                _ => None,
            }
        })
    }

    /// Returns for each host the heaviest chain of `depends_on` that ends at it.
    fn chains(&self, weight: impl Fn(&Declared) -> Duration) -> Vec<Duration> {
        let mut chains = vec![Duration::ZERO; self.declared.len()];
        loop {
            let chain_of = |name: &String| Some(chains[self.declared.iter().position(|host| host.name == *name)?]);
            let extend =
                |host: &Declared| weight(host) + host.predecessors().filter_map(chain_of).max().unwrap_or_default();
            let longer = Vec::from_iter(self.declared.iter().map(extend));
            if longer == chains {
                return chains;
            }
            chains = longer;
        }
    }

    /// Returns the time that the health checks grant a start of all services.
    #[must_use]
    pub fn start_allowance(&self) -> Duration {
        let granted = |host: &Declared| host.probing.map(|it| it.start_period + it.interval).unwrap_or_default();
        self.chains(granted).into_iter().max().unwrap_or_default()
    }

    /// Returns how long after the common deadline a service fails the run. The likely cause goes first: a service that
    /// has exited, or else one that the others depend on.
    pub(crate) fn turn_to_fail(&self, number: u32, has_exited: bool) -> Duration {
        let turns = self.own_tests.turns.get_or_init(|| self.chains(|_| Duration::from_millis(10)));
        if has_exited { Duration::ZERO } else { turns[number as usize - 1] }
    }

    /// Whether a service's own settings rule out a kind of fault.
    fn is_spared(&self, number: u32, kind: TableFaultKind) -> bool {
        match kind {
            TableFaultKind::Kill | TableFaultKind::Unplug => !self.may_be_killed(number),
            TableFaultKind::PowerOff => !self.may_be_killed(number) || self.traits_of(number).keeps_files,
            TableFaultKind::Recreate => !self.may_move(number),
            _ => false,
        }
    }

    /// Returns the services that have no health check, each with whether it at least has a port to watch.
    #[must_use]
    pub fn unchecked(&self, parameters: &Parameters) -> BTreeMap<String, bool> {
        let mut unchecked = BTreeMap::new();
        for number in self.numbers(false) {
            let host = self.declared(number);
            if host.probing.is_none() || host.role_check || !self.watches_health(parameters) {
                unchecked.insert(host.name.clone(), self.shows_health(number));
            }
        }
        unchecked
    }

    /// Returns the faults of the table.
    #[must_use]
    pub fn rows(&self, parameters: &Parameters) -> Vec<TableFault> {
        let is_on = |name| parameters.flag(name).unwrap_or(false);
        let is_wanted = is_on("table") && is_on("nemesis") && parameters.text("fault").is_ok_and(str::is_empty);
        if self.own_tests.compose_options.is_none() || !is_wanted {
            return Vec::new();
        }
        let long = format!("{}s", parameters.span("outage").unwrap_or_default().as_secs_f64());
        let has_crashes = is_on("crashes") || is_on("power_cuts");
        let has_network = self.declared.len() > 1;
        // Each kind, whether it is tried, and whether it is also tried for a long time.
        let kinds = [
            (TableFaultKind::Stop, has_crashes, true),
            (TableFaultKind::Kill, has_crashes, true),
            (TableFaultKind::Unplug, has_crashes && has_network, false),
            (TableFaultKind::PowerOff, is_on("power_cuts"), false),
            (TableFaultKind::Freeze, true, true),
            (TableFaultKind::CutOff, has_network, true),
            (TableFaultKind::Slow, has_network, true),
            (TableFaultKind::Rewind, is_on("clock_skew"), false),
        ];
        let instant_kinds = [
            (TableFaultKind::Reset, has_network),
            (TableFaultKind::Forget, has_network),
            (TableFaultKind::Recreate, has_network && has_crashes),
        ];
        let mut victims = self.victims(true);
        let mut rows = vec![TableFault::new(Round::Calm, TableFaultKind::Nothing, &[], "")];
        for number in self.numbers(false) {
            let host = self.declared(number);
            for (kind, is_tried, may_last) in kinds {
                if !is_tried || !victims.contains(&number) || self.is_spared(number, kind) {
                    continue;
                }
                rows.push(TableFault::new(Round::Brief, kind, &[&host.name], BRIEF));
                if may_last {
                    rows.push(TableFault::new(Round::Long, kind, &[&host.name], &long));
                }
            }
            for (kind, is_tried) in instant_kinds {
                if is_tried && victims.contains(&number) && !self.is_spared(number, kind) {
                    rows.push(TableFault::new(Round::Brief, kind, &[&host.name], ""));
                }
            }
            if self.is_plain() && has_network && (victims.contains(&number) || !self.looks_like_test(host)) {
                rows.push(TableFault::new(Round::Brief, TableFaultKind::LateStart, &[&host.name], ""));
            }
        }
        let kind = if has_crashes { TableFaultKind::Kill } else { TableFaultKind::Freeze };
        victims.retain(|number| !self.is_spared(*number, kind));
        // The first of a pair comes back first, so it should be the one that needs the other.
        victims.sort_by_key(|number| std::cmp::Reverse(self.turn_to_fail(*number, false)));
        let hosts = Vec::from_iter(victims.into_iter().map(|number| self.declared(number)));
        for (index, first) in hosts.iter().enumerate() {
            for second in &hosts[index + 1..] {
                if hosts.len() <= ALL_PAIRS_MAX || first.predecessors().any(|name| *name == second.name) {
                    rows.push(TableFault::new(Round::Pairs, kind, &[&first.name, &second.name], BRIEF));
                }
            }
        }
        rows
    }

    /// Says what a pass of a Compose file rests on, and what it does not.
    #[must_use]
    pub fn basis(&self, parameters: &Parameters) -> Vec<String> {
        if self.own_tests.compose_options.is_none() {
            return Vec::new();
        }
        let [mut checked, mut listening, mut running, mut tested, mut others] = [const { Vec::new() }; 5];
        for (number, host) in (1..).zip(&self.declared) {
            tested.extend(host.has_tests().then_some(&*host.name));
            match self.usual(number) {
                _ if !host.is_under_test() || !self.watches_health(parameters) => {}
                usual if usual.runs_for.is_none() || host.may_die => others.push(&*host.name),
                _ if host.probing.is_some() && !host.role_check => checked.push(&*host.name),
                usual if usual.ports.is_empty() => running.push(&*host.name),
                _ => listening.push(&*host.name),
            }
        }
        let has_crashes = ["crashes", "power_cuts"].iter().any(|name| parameters.flag(name).unwrap_or(false));
        let has_list = self.declared.iter().flat_map(|host| &host.requests).any(|it| it.get("list").is_some());
        let lines = [
            (!checked.is_empty(), format!("Healthy again after the faults: {}.", list(&checked))),
            (!listening.is_empty(), format!("Only seen to listen, for lack of a health check: {}.", list(&listening))),
            (!running.is_empty(), format!("Only seen to run, for lack of a health check: {}.", list(&running))),
            (!others.is_empty(), format!("Not required to keep running: {}.", list(&others))),
            (!tested.is_empty(), format!("Your tests in {} passed after the faults.", list(&tested))),
            (!self.is_plain(), "The services' own assertions and test commands held.".into()),
            (has_list, "Everything that was acknowledged was listed in the end, exactly once.".into()),
            (
                self.has_requests() && !has_list,
                "Everything that was acknowledged could be fetched in the end; a `list` would also show doubles."
                    .into(),
            ),
            (
                self.is_plain() && tested.is_empty(),
                "None of your tests ran after a fault; name them with --test SERVICE.".into(),
            ),
            (
                self.is_plain() && self.workload.is_none(),
                "No data was checked for loss or doubling; add a `create` and a `list` request under x-rumormill."
                    .into(),
            ),
            (!has_crashes, "No crashes were tried; add --crashes.".into()),
            (
                !parameters.flag("power_cuts").unwrap_or(false),
                "Power cuts, which lose what is not synced, were not tried; add --power-cuts.".into(),
            ),
        ];
        lines.into_iter().filter_map(|(holds, line)| holds.then_some(line)).collect()
    }

    pub(crate) fn watches_health(&self, parameters: &Parameters) -> bool {
        self.own_tests.watches_health && parameters.flag("health_checks").unwrap_or(true)
    }
}
