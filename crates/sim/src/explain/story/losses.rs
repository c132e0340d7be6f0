//! Tells the changes of files and the messages that were lost.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::facts::{FileChange, Harm};
use rumormill_core::plan::{DiskFate, Fault};

use super::{Story, rank};
use crate::explain::journal::Step;
use crate::explain::losses::Loss;
use crate::explain::{Recorded, wording};

// How many of each are told.
const FILES_MAX: usize = 4;
const LINKS_MAX: usize = 3;

impl Story<'_> {
    /// Returns the cited operation that was in progress when a lost change was made, and that was acknowledged.
    fn operation_of(&self, loss: &Loss) -> Option<u64> {
        let written = loss.written?;
        let during = self.run.facts.operations.values().filter(|operation| operation.span().contains(&written));
        let acknowledged = during.filter(|operation| operation.reply.as_ref().is_some_and(|reply| reply.is_success));
        // A call that has long been waiting is unlikely to have made it.
        acknowledged.max_by_key(|operation| operation.invoked).map(|operation| operation.id)
    }

    /// Whether a fault of the disk, and not a power cut, may have removed the change.
    fn has_other_cause(&self, loss: &Loss) -> bool {
        self.run.engine.shards[0].timeline.iter().any(|entry| {
            matches!(entry.fault, Fault::Disk { .. } | Fault::Restart { disk: DiskFate::Lost, .. })
                && (loss.written.unwrap_or(0)..=loss.booted).contains(&entry.at)
                && entry.names(loss.peer)
        })
    }

    /// Tells a few losses, or of many one for each of a few files.
    ///
    /// It prefers what was written during a cited operation, then files that
    /// the violation or unusual output names, then changes of contents or names over creations, and then the latest.
    pub(super) fn add_losses(&mut self) {
        let mut losses =
            Vec::from_iter(self.losses().filter(|loss| loss.booted <= self.end && !self.has_other_cause(loss)));
        let output = self.unusual_output();
        let texts = output.iter().map(|line| line.text.as_str()).chain([self.explainer.report.failure_text()]);
        let words =
            texts.flat_map(|text| text.split(|letter: char| !letter.is_alphanumeric() && !"._-".contains(letter)));
        let words = BTreeSet::from_iter(words.filter(|word| word.contains(char::is_alphabetic)));
        losses.sort_by_cached_key(|loss| {
            let is_named = loss.last_path().rsplit('/').next().is_some_and(|name| words.contains(name));
            let has_data = matches!(loss.change, FileChange::Write { .. } | FileChange::Rename { .. });
            Reverse((self.operation_of(loss).is_some(), is_named, has_data, loss.written))
        });
        let count = losses.len();
        let mut files = BTreeSet::new();
        // With such a lead, the losses of earlier power cuts would only distract.
        let lead = losses.iter().filter(|loss| self.operation_of(loss).is_some()).filter_map(|loss| loss.written).min();
        losses.retain(|loss| Some(loss.booted) >= lead);
        let are_few = losses.len() <= FILES_MAX;
        losses.retain(|loss| are_few || files.len() < FILES_MAX && files.insert((loss.peer, loss.last_path())));
        self.omit(count - losses.len(), "lost file change");
        for (place, loss) in losses.into_iter().enumerate() {
            self.involved.insert(loss.peer);
            let rank = if place == 0 { rank::ESSENTIAL } else { rank::DETAIL };
            let power_cut = self.power_cut_of(loss);
            // A store to a mapped file is found only afterwards, so it is told just before the power cut.
            let latest = power_cut.map_or(loss.booted, |crash| crash.time.saturating_sub(1));
            let written = loss.written.filter(|&written| written < loss.booted).unwrap_or(latest);
            self.add(written, loss.peer, rank, self.describe_loss(loss));
            power_cut.iter().for_each(|crash| self.add_step(crash, rank.max(rank::LEAD)));
        }
    }

    fn power_cut_of(&self, loss: &Loss) -> Option<Step> {
        let before = self.run.journal.steps.iter().rev().filter(|step| step.time <= loss.booted);
        let mut crashes = before.filter(|step| matches!(self.explainer.fault(step), Some(Fault::Crash { .. })));
        crashes.find(|crash| self.explainer.taken_down(crash).contains(&loss.peer)).copied()
    }

    fn describe_loss(&self, loss: &Loss) -> String {
        let during = self.operation_of(loss).map(|id| format!(" during #{id}")).unwrap_or_default();
        let renamed =
            loss.renamed.as_ref().map(|path| format!(" (later renamed to {})", path.trim_start_matches("/host/")));
        let object = if loss.change.is_of_directory() { "the directory" } else { "the file" };
        let harm = match loss.harm {
            Harm::Lost => "undoes this",
            Harm::Torn => "tears this",
            _ => "leaves zeros there",
        };
        let change = wording::file_change(&loss.change);
        let renamed = renamed.unwrap_or_default();
        format!("{change}{renamed}{during}, but has not synced {object} when the power cut {harm}")
    }

    /// Counts the messages that were lost on each link between the first cited call and the failure.
    pub(super) fn add_lost_messages(&mut self) {
        let Recorded { facts, journal, .. } = self.run;
        let Some(start) = facts.operations.values().map(|operation| operation.invoked).min() else { return };
        let mut links: BTreeMap<(u32, u32, &str), Vec<u64>> = BTreeMap::new();
        for sent in journal.sends.values().filter(|sent| !sent.is_delivered && !sent.input.is_transport()) {
            if let Some(why) = &sent.loss
                && let Some(step) = sent.origin.and_then(|id| journal.position(id)).map(|index| journal.steps[index])
                && (start..=self.end).contains(&step.time)
            {
                links.entry((step.peer, sent.to as u32, why)).or_default().push(step.time);
            }
        }
        let Some(&first) = links.values().flatten().min() else { return };
        let mut links = Vec::from_iter(links);
        links.sort_by_key(|((from, to, _), times)| {
            Reverse(([from, to].iter().filter(|peer| self.involved.contains(peer)).count(), times.len()))
        });
        self.omit(links.iter().skip(LINKS_MAX).map(|(_, times)| times.len()).sum(), "lost message");
        let told = links.iter().take(LINKS_MAX).map(|((from, to, why), times)| {
            format!("{} from {} to {} ({why})", times.len(), self.name(*from), self.name(*to))
        });
        let text = format!("messages lost from here on: {}", Vec::from_iter(told).join(", "));
        self.add(first, 0, rank::DETAIL, text);
    }
}
