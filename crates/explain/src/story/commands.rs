//! Tells how hosts have judged themselves, by their health checks and their test commands.

use super::{Story, rank};

impl Story<'_> {
    /// Tells since when each host has been unhealthy, if the failure is that one stays so.
    pub(super) fn add_illnesses(&mut self) {
        if !self.explainer.stays_unhealthy() {
            return;
        }
        for illness in self.run.facts.commands.illnesses() {
            let (peer, text) = match illness.text.strip_prefix(&format!("{} ", self.name(illness.peer))) {
                Some(rest) => (illness.peer, rest),
                None => (0, illness.text.as_str()),
            };
            self.add(illness.time, peer, rank::ESSENTIAL, format!("{text}; it never recovers"));
        }
    }

    /// Tells the last test commands, and the output that has a value of a failed assertion.
    pub(super) fn add_commands(&mut self) {
        let commands = &self.run.facts.commands;
        self.omit(commands.omitted_count(), "earlier command");

        // The start of a command comes before all else of its instant, so these events go to the front.
        let mut others = std::mem::take(&mut self.events);
        for event in commands.events() {
            self.add(event.time, event.peer, rank::IMPORTANT, event.text);
        }
        others.retain(|other| !self.events.iter().any(|told| told.time == other.time && told.text == other.text));
        self.events.extend(others);
    }
}
