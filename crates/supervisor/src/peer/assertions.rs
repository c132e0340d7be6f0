//! Turns the [reports](crate::machine::sdk) of a host's programs into violations, coverage and notes.

use std::collections::BTreeSet;

use rumormill_core::assertions::{ANY_CHECK, ASSERTION, Standing};
use rumormill_core::coverage::hash;
use rumormill_core::facts::{Citations, Complaint, Symptom};
use rumormill_core::time::nanos;
use rumormill_core::trace::{SETUP_COMPLETE, STOP_FAULTS};
use rumormill_core::{Context, Duration, escape};

use super::{Config, Supervised};
use crate::deployment::test_templates::assertion_of;
use crate::machine::sdk::{Assertion, Report};

const DETAILS_BYTES_MAX: usize = 2_000;

/// Longer than any run.
const QUIET_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

/// What programs have shown of their own tests.
#[derive(Clone, Default)]
pub struct Seen {
    /// Whether one has reported `setup_complete`.
    pub has_reported_setup: bool,
    /// The names of the checks that they have got to, and that a search must get to as well.
    pub checks: BTreeSet<String>,
}

#[derive(Default)]
pub(super) struct Assertions {
    pub failure: Option<Complaint>,
    /// Hashes of the satisfied assertions and the guidance of the latest turn.
    pub guidance: Vec<u64>,
    seen: Seen,
    has_reported: bool,
    /// A hash of each note so far. Every new process repeats its reports.
    published: BTreeSet<u64>,
}

impl Supervised {
    /// Whether a program has used an SDK.
    pub(crate) fn has_reported(&self) -> bool {
        self.assertions.has_reported
    }

    pub(crate) fn seen(&self) -> &Seen {
        &self.assertions.seen
    }

    /// Without a template, a service that ends by itself may be the test, and its exit code the check.
    pub(crate) fn note_end(&mut self, cx: &mut Context<'_, Self>) {
        if cx.config.deployment.own_tests.needs_checks && !cx.config.deployment.has_templates() {
            let name = self.see_end(cx.config);
            self.publish_standing(cx, &name, Standing::Satisfied);
        }
    }

    /// Counts a good or a bad end of the host as a check, and returns its name.
    pub(super) fn see_end(&mut self, config: &Config) -> String {
        let name = format!("the end of {}", self.name(config));
        self.assertions.seen.checks.insert(name.clone());
        name
    }

    /// Says what a search must see. Each host speaks for all, since another may never start.
    pub(super) fn declare_checks(&mut self, cx: &mut Context<'_, Self>) {
        let tests = &cx.config.deployment.own_tests;
        self.publish_standing(cx, ANY_CHECK, if tests.needs_checks { Standing::Required } else { Standing::Expected });
        for name in tests.commands.iter().map(assertion_of).chain(tests.must_reach.iter().flatten().cloned()) {
            self.publish_standing(cx, &name, Standing::Required);
        }
    }

    pub(crate) fn publish_standing(&mut self, cx: &mut Context<'_, Self>, name: &str, standing: Standing) {
        if self.assertions.published.insert(hash(&(name, standing as u64))) {
            cx.publish(ASSERTION, standing as u64, format_args!("{name}"));
        }
    }

    /// `how` continues the sentence after the host's name.
    pub(crate) fn fail_assertion(
        &mut self,
        cx: &mut Context<'_, Self>,
        name: &str,
        how: &str,
        details: &str,
        cited: Citations,
    ) {
        // An explanation omits a step that has no effect.
        cx.note(format_args!("{name} fails"));
        let how = if details.is_empty() { how } else { &format!("{how}, with {details}") };
        let symptom = Symptom::Assertion { name: name.into(), details: details.into(), cited };
        let text = format!("{name} fails at {}{}{}", self.name(cx.config), escape::terminal(how), self.tail.describe());
        self.assertions.failure.get_or_insert(Complaint::Failed(symptom, text));
        self.assertions.seen.checks.insert(name.into());
    }

    /// Returns whether the report is an event, which belongs in the log.
    pub(super) fn read_report(&mut self, cx: &mut Context<'_, Self>, text: &str) -> bool {
        self.assertions.has_reported = true;
        match Report::parse(text).unwrap_or_else(|why| self.refuse(cx.config, why)) {
            Report { assertion: Some(assertion), .. } => self.read_assertion(cx, &assertion),
            Report { guidance: Some(guidance), .. } => self.assertions.guidance.push(guidance.state()),
            Report { setup: Some(setup), .. } if setup["status"] == "complete" => {
                self.assertions.seen.has_reported_setup = true;
                cx.publish(SETUP_COMPLETE, 1, format_args!("{} reports setup_complete", self.name(cx.config)));
            }
            Report { version, .. } => return version.is_none(),
        }
        false
    }

    fn read_assertion(&mut self, cx: &mut Context<'_, Self>, assertion: &Assertion) {
        if cx.config.deployment.own_tests.skipped.contains(&assertion.message) {
            return;
        }
        let name = format!("{:?}", cx.config.masks().mask(&assertion.message));
        match (assertion.hit, assertion.can_fail()) {
            (true, _) if assertion.holds() => {
                self.assertions.guidance.push(hash(&name));
                if assertion.can_fail() && assertion.must_hit {
                    self.assertions.seen.checks.insert(name.clone());
                }
                self.publish_standing(cx, &name, Standing::Satisfied);
            }
            (true, true) => {
                if !assertion.is_unreachable() {
                    self.publish_standing(cx, &name, Standing::Expected);
                }
                let how = if assertion.is_unreachable() { "it was reached" } else { "its condition is false" };
                let details = cx.config.masks().mask(&assertion.details.to_string()).into_owned();
                let details = match &details[..details.floor_char_boundary(DETAILS_BYTES_MAX)] {
                    "null" | "{}" => "",
                    details => details,
                };
                self.fail_assertion(cx, &name, &format!("{}: {how}", assertion.place()), details, Citations::default());
            }
            (false, true) if assertion.must_hit => self.publish_standing(cx, &name, Standing::Required),
            _ if assertion.is_unreachable() => {}
            _ => self.publish_standing(cx, &name, Standing::Expected),
        }
        // An `Unreachable` does its work by being there.
        if assertion.hit && assertion.can_fail() || assertion.is_unreachable() {
            self.publish_standing(cx, ANY_CHECK, Standing::Satisfied);
        }
    }

    /// Passes on the argument of `$ANTITHESIS_STOP_FAULTS`.
    pub(super) fn ask_for_quiet(&self, cx: &mut Context<'_, Self>, seconds: &str) {
        if !cx.config.deployment.has_readiness() {
            self.refuse(
                cx.config,
                "ran $ANTITHESIS_STOP_FAULTS, which needs a plan that waits for its hosts; give one a `ready`",
            );
        }
        match seconds.trim().parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()) {
            Some(time) => cx.publish(STOP_FAULTS, nanos(time.min(QUIET_MAX)), format_args!("no faults for {time:?}")),
            None => self
                .refuse(cx.config, format!("ran $ANTITHESIS_STOP_FAULTS with {seconds:?}; pass a number of seconds")),
        }
    }
}
