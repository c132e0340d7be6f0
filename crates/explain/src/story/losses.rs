//! Tells the changes of files and the messages that were lost.
//!
//! A cited operation is one that the violation refers to, such as a client's call. `facts.operations` holds only those.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::facts::{FileChange, Harm};
use rumormill_core::plan::{DiskFate, Fault};

use super::{Story, rank};
use crate::journal::Step;
use crate::losses::Loss;
use crate::wording;

/// The maximum number of lost changes of files that are told.
const FILES_MAX: usize = 4;

/// The maximum number of links whose lost messages are told.
const LINKS_MAX: usize = 3;

/// A link that loses messages, and the reason why it does.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LossyLink<'a> {
    from: u32,
    to: u32,
    reason: &'a str,
}

impl<'a> Story<'a> {
    /// Tells what power cuts have lost: all changes if they are few, and otherwise one for each of a few files.
    pub(super) fn add_losses(&mut self) {
        let mut losses = self.losses_by_relevance();
        let count = losses.len();

        // If a write of a cited operation is lost, drop what boots before the first such write have found lost. Those
        // earlier power cuts would only distract.
        let of_operations = losses.iter().filter(|loss| self.operation_of(loss).is_some());
        if let Some(first_write) = of_operations.filter_map(|loss| loss.written).min() {
            losses.retain(|loss| loss.booted >= first_write);
        }
        if losses.len() > FILES_MAX {
            // Keep only the most relevant loss of each file.
            let mut seen_files = BTreeSet::new();
            losses.retain(|loss| seen_files.insert((loss.peer, loss.last_path())));
            losses.truncate(FILES_MAX);
        }
        self.omit(count - losses.len(), "lost file change");

        for (place, loss) in losses.into_iter().enumerate() {
            self.add_loss(loss, if place == 0 { rank::ESSENTIAL } else { rank::DETAIL });
        }
    }

    /// Returns the losses by power cuts up to the failure. First comes what was written during a cited operation, then
    /// files that the violation or unusual output names, then writes and renames, and then the latest.
    fn losses_by_relevance(&self) -> Vec<&'a Loss> {
        let mut mentioned = BTreeSet::new();
        mentioned.extend(possible_file_names(self.explainer.report.failure_text()));
        for line in self.unusual_output() {
            mentioned.extend(possible_file_names(&line.text));
        }

        let mut losses: Vec<&Loss> =
            self.losses().filter(|loss| loss.booted <= self.end && !self.may_be_from_disk_fault(loss)).collect();
        losses.sort_by_cached_key(|loss| {
            let is_named = loss.last_path().rsplit('/').next().is_some_and(|name| mentioned.contains(name));
            let has_data = matches!(loss.change, FileChange::Write { .. } | FileChange::Rename { .. });
            Reverse((self.operation_of(loss).is_some(), is_named, has_data, loss.written))
        });
        losses
    }

    /// Tells a lost change, and the power cut that has lost it.
    fn add_loss(&mut self, loss: &Loss, rank: u8) {
        self.involved.insert(loss.peer);
        let power_cut = self.power_cut_of(loss);
        let time = match loss.written {
            Some(written) if written < loss.booted => written,
            // A change with no known time before the boot is told just before the power cut. A store to a mapped file,
            // for example, is found only afterwards.
            _ => power_cut.map_or(loss.booted, |crash| crash.time.saturating_sub(1)),
        };
        self.add(time, loss.peer, rank, self.describe_loss(loss));
        if let Some(crash) = power_cut {
            // A higher rank matters less, so the power cut is at most `IMPORTANT`, even if its loss is `ESSENTIAL`.
            self.add_step(crash, rank.max(rank::IMPORTANT));
        }
    }

    /// Returns the id of the cited operation that was in progress when a lost change was made, and was acknowledged.
    fn operation_of(&self, loss: &Loss) -> Option<u64> {
        let written = loss.written?;
        let in_progress = self.run.facts.operations.values().filter(|operation| operation.span().contains(&written));
        let acknowledged = in_progress.filter(|operation| operation.has_succeeded());
        // Take the one that began last: a call that has long been waiting is unlikely to have made the change.
        acknowledged.max_by_key(|operation| operation.invoked).map(|operation| operation.id)
    }

    /// Whether a fault of the disk, and not a power cut, may have removed the change.
    fn may_be_from_disk_fault(&self, loss: &Loss) -> bool {
        let scheduled_faults = &self.run.engine.shards[0].timeline;
        scheduled_faults.iter().any(|entry| {
            matches!(entry.fault, Fault::Disk { .. } | Fault::Restart { disk: DiskFate::Lost, .. })
                && (loss.written.unwrap_or(0)..=loss.booted).contains(&entry.at)
                && entry.names(loss.peer)
        })
    }

    /// Returns the peer's last crash before the boot that has found a loss.
    fn power_cut_of(&self, loss: &Loss) -> Option<&'a Step> {
        self.run.journal.steps.iter().rfind(|step| {
            step.time <= loss.booted
                && matches!(self.explainer.fault(step), Some(Fault::Crash { .. }))
                && self.explainer.taken_down(step).contains(&loss.peer)
        })
    }

    fn describe_loss(&self, loss: &Loss) -> String {
        let mut change = wording::file_change(&loss.change);
        if let Some(path) = &loss.renamed {
            change += &format!(" (later renamed to {})", path.trim_start_matches("/host/"));
        }
        if let Some(id) = self.operation_of(loss) {
            change += &format!(" during #{id}");
        }
        let object = if loss.change.is_of_directory() { "the directory" } else { "the file" };
        let harm = match loss.harm {
            Harm::Lost => "undoes this",
            Harm::Torn => "tears this",
            _ => "leaves zeros there",
        };
        format!("{change}, but has not synced {object} when the power cut {harm}")
    }

    /// Tells in one event how many messages a few links have lost between the first cited call and the failure. Links
    /// of involved hosts come first, and then those that have lost the most.
    pub(super) fn add_lost_messages(&mut self) {
        let Some(start) = self.run.facts.operations.values().map(|operation| operation.invoked).min() else { return };
        let mut links: Vec<_> = self.lost_messages_since(start).into_iter().collect();
        let Some(&first_loss) = links.iter().flat_map(|(_, times)| times).min() else { return };

        links.sort_by_key(|(link, times)| {
            let involved_ends = [link.from, link.to].into_iter().filter(|peer| self.involved.contains(peer)).count();
            Reverse((involved_ends, times.len()))
        });
        self.omit(links.iter().skip(LINKS_MAX).map(|(_, times)| times.len()).sum(), "lost message");
        let mut counts = Vec::new();
        for (LossyLink { from, to, reason }, times) in links.into_iter().take(LINKS_MAX) {
            counts.push(format!("{} from {} to {} ({reason})", times.len(), self.name(from), self.name(to)));
        }
        // Peer 0 stands for the network.
        self.add(first_loss, 0, rank::DETAIL, format!("messages lost from here on: {}", counts.join(", ")));
    }

    /// Returns for each link the times at which its lost messages were sent, from `start` until the failure.
    fn lost_messages_since(&self, start: u64) -> BTreeMap<LossyLink<'a>, Vec<u64>> {
        let journal = &self.run.journal;
        let mut links: BTreeMap<LossyLink<'a>, Vec<u64>> = BTreeMap::new();
        for sent in journal.sends.values().filter(|sent| !sent.is_delivered && !sent.input.is_transport()) {
            if let Some(reason) = &sent.loss
                && let Some(sender) = sent.origin.and_then(|id| journal.step(id))
                && (start..=self.end).contains(&sender.time)
            {
                let link = LossyLink { from: sender.peer, to: sent.to as u32, reason };
                links.entry(link).or_default().push(sender.time);
            }
        }
        links
    }
}

/// Returns the words of a text that may be names of files.
fn possible_file_names(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"._-".contains(letter))
        .filter(|word| word.contains(char::is_alphabetic))
}
