//! The checker of the bank model.

use std::collections::{BTreeMap, BTreeSet};

use super::{Analysis, BadInput, Checker, Datum, Entry, Outcome};

/// The most sets of balances that the transfers with unknown outcomes are followed through.
const STATES_MAX: usize = 1 << 12;

pub(super) fn check(checker: &Checker, entries: &[Entry<'_>], analysis: &mut Analysis) -> Result<(), BadInput> {
    check_totals(checker, entries, analysis)?;
    let reads = Vec::from_iter(entries.iter().filter(|entry| entry.operation.f == "read" && entry.is_ok()));
    let Some(first) = reads.iter().min_by_key(|read| read.operation.completed) else { return Ok(()) };
    for last in reads.iter().filter(|read| read.operation.is_final) {
        if analysis.anomalies.is_empty() && first.operation.completed < Some(last.operation.invoked) {
            check_final_read(entries, first, last, analysis);
        }
    }
    Ok(())
}

/// Checks that the balances in every read add up to the expected total, which transfers preserve.
fn check_totals(checker: &Checker, entries: &[Entry<'_>], analysis: &mut Analysis) -> Result<(), BadInput> {
    let mut expected = checker.total.map(|total| (i128::from(total), None));
    let mut reads = 0;
    for entry in entries {
        match &*entry.operation.f {
            "read" if entry.is_ok() => analysis.checked += 1,
            "read" | "transfer" => continue,
            _ => return Err(entry.expected("read or transfer")),
        }
        let mut total = 0;
        let balances = entry.result.entries().ok_or_else(|| entry.expected("a map of balances"))?;
        reads += usize::from(!balances.is_empty());
        for (account, balance) in balances {
            let mut report = |name| analysis.report(name, [entry.index], || format!("account {account} has {balance}"));
            match balance {
                Datum::Nil => report("nil-balance"),
                Datum::Int(..0) if !checker.allows_negative_balances => report("negative-value"),
                Datum::Int(_) => {}
                _ => return Err(entry.expected("integer balances")),
            }
            total += i128::from(balance.int().unwrap_or(0));
        }
        let (expected, first) = *expected.get_or_insert((total, Some(entry.index)));
        if total != expected {
            let witness = first.into_iter().chain([entry.index]);
            analysis.report("wrong-total", witness, || format!("the balances add up to {total}, not {expected}"));
        }
    }
    match expected {
        Some((_, Some(_))) if reads < 2 => {
            analysis.undecided = Some("fewer than two reads have balances to compare; give --total-amount".into());
        }
        Some((total, Some(_))) => {
            analysis.note(format!("the total of {total} is that of the first read; see --total-amount"))
        }
        _ => {}
    }
    Ok(())
}

/// Returns an account's name. The keys of a map are texts in JSON, even where transfers have numbers.
fn account(name: &Datum) -> String {
    name.text().map_or_else(|| name.to_string(), String::from)
}

fn balances(read: &Entry<'_>) -> BTreeMap<String, i128> {
    let entries = read.result.entries().unwrap_or_default().iter();
    entries.map(|(name, balance)| (account(name), balance.int().unwrap_or(0).into())).collect()
}

/// A transfer whose accounts are indexes into a read's balances.
#[derive(Clone, Copy)]
struct Transfer {
    from: usize,
    to: usize,
    amount: i128,
}

impl Transfer {
    fn parse(value: &Datum, accounts: &[&String]) -> Option<Self> {
        let index = |field| accounts.binary_search(&&account(value.get(field)?)).ok();
        Some(Self { from: index("from")?, to: index("to")?, amount: value.get("amount")?.int()?.into() })
    }

    fn undo(self, balances: &mut [i128]) {
        balances[self.from] += self.amount;
        balances[self.to] -= self.amount;
    }
}

/// Checks that the balances have changed between two reads by all transfers that were acknowledged in between, and
/// by some of the others. The initial balances are unknown, and only the final read is known not to be stale.
fn check_final_read(entries: &[Entry<'_>], first: &Entry<'_>, last: &Entry<'_>, analysis: &mut Analysis) {
    let (before, after) = (balances(first), balances(last));
    let accounts = Vec::from_iter(after.keys());
    let mut unexplained = Vec::from_iter(after.iter().map(|(name, balance)| balance - before.get(name).unwrap_or(&0)));
    let mut optional = Vec::new();
    for entry in entries {
        let operation = entry.operation;
        let is_later = Some(operation.invoked) > last.operation.completed;
        if operation.f != "transfer" || operation.outcome == Outcome::Fail || is_later {
            continue;
        }
        let has_ended = operation.acknowledged().is_some_and(|end| end < last.operation.invoked);
        match Transfer::parse(entry.argument, &accounts) {
            Some(transfer) if has_ended && first.operation.completed < Some(operation.invoked) => {
                transfer.undo(&mut unexplained);
            }
            Some(transfer) => optional.push(transfer),
            None => {
                let why = "because the final read lacks an account of a transfer";
                return analysis.note(format!("not ruled out: lost transfers, {why}"));
            }
        }
    }
    match is_sum_of_some(&unexplained, &mut optional) {
        Some(true) => {}
        Some(false) => analysis.report("lost-transfer", [first.index, last.index], || {
            let wrong = accounts.iter().zip(&unexplained).filter(|(_, amount)| **amount != 0);
            let wrong = Vec::from_iter(wrong.map(|(name, amount)| format!("account {name} is off by {amount:+}")));
            format!("the final read does not have each acknowledged transfer once: {}", wrong.join(", "))
        }),
        None => analysis.note("not ruled out: lost transfers, because many others have unknown outcomes".into()),
    }
}

/// Whether some of the transfers together make these changes, or `None` if there are too many combinations.
fn is_sum_of_some(changes: &[i128], transfers: &mut [Transfer]) -> Option<bool> {
    if changes.iter().all(|change| *change == 0) {
        return Some(true);
    }
    // This order settles one account after another, which keeps the remainders few.
    transfers.sort_by_key(|transfer| (transfer.from.min(transfer.to), transfer.from.max(transfer.to)));
    let mut remainders = BTreeSet::from([changes.to_vec()]);
    for (index, transfer) in transfers.iter().enumerate() {
        for mut remainder in remainders.clone() {
            transfer.undo(&mut remainder);
            remainders.insert(remainder);
        }
        let bounds = bounds(&transfers[index + 1..], changes.len());
        remainders
            .retain(|rest| rest.iter().zip(&bounds).all(|(change, [least, most])| (least..=most).contains(&change)));
        if remainders.len() > STATES_MAX {
            return None;
        }
    }
    Some(!transfers.is_empty() && !remainders.is_empty())
}

/// Returns the least and the greatest change that some of the transfers can make to each account.
fn bounds(transfers: &[Transfer], accounts: usize) -> Vec<[i128; 2]> {
    let mut bounds = vec![[0; 2]; accounts];
    for transfer in transfers {
        for (account, change) in [(transfer.from, -transfer.amount), (transfer.to, transfer.amount)] {
            bounds[account][usize::from(change > 0)] += change;
        }
    }
    bounds
}
