//! Checker options, and the checking logic common to all models.

use super::order::ByTime;
use super::{
    Analysis, BadInput, Consistency, Datum, Entry, History, Model, Operation, bank, counter, keys, linear, queue, sets,
    txn, vacuity,
};

/// A model and its options.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Checker {
    /// The model.
    pub model: Model,
    /// The consistency models that transactions must satisfy. The default is strict serializability.
    pub consistency: Vec<Consistency>,
    /// Whether each key is checked independently. Keys come from the `key` field or from `[key value]` pairs. For
    /// registers, pairs are detected automatically.
    pub is_independent: bool,
    /// For `bank`: the expected sum of all balances. Defaults to the sum in the first read.
    pub total: Option<i64>,
    /// For `bank`: whether balances may be negative.
    pub allows_negative_balances: bool,
    /// For `bank` in a simulation: the number of accounts, and the greatest amount of a transfer.
    pub(super) accounts: u32,
    pub(super) max_transfer: u32,
    /// For `queue` and `set`: whether no element may be delivered twice, or be twice in one read.
    pub is_exactly_once: bool,
    /// In a simulation whose clients also have operations that the model does not see: what the `f` of its own start with.
    pub prefix: Option<String>,
    /// The initial value of every register, string or counter. For transactions, it may be a map from key to value.
    pub initial: Datum,
    /// For `rw-register`: whether each key's versions follow real time (Elle's `linearizable-keys?`). Implied by strict
    /// models at repeatable read or stronger.
    pub has_linearizable_keys: bool,
    /// For `rw-register`: whether each key's versions follow process order (`sequential-keys?`). Implied by
    /// strong-session models at repeatable read or stronger.
    pub has_sequential_keys: bool,
    /// For `rw-register`: whether writes follow reads within a transaction (`wfr-keys?`). The default is true.
    pub has_wfr_keys: bool,
    /// A multiplier for the search limits, beyond which a check is undecided. The default is 1.
    pub limit_scale: usize,
}

/// Parses a model's name, followed by consistency models and options: `list-append snapshot-isolation`, or
/// `bank accounts=8 total=100`.
impl std::str::FromStr for Checker {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut words = text.split_whitespace();
        let mut checker = Self::new(words.next().unwrap_or_default().parse()?);
        let mut consistency = Vec::new();
        for word in words {
            match word.parse() {
                Ok(model) => consistency.push(model),
                Err(_) if matches!(checker.model, Model::Bank | Model::Queue | Model::Set) => {
                    checker.set_option(word)?
                }
                Err(why) => return Err(why),
            }
        }
        Ok(if consistency.is_empty() { checker } else { Self { consistency, ..checker } })
    }
}

impl Checker {
    /// Creates a checker with the default options.
    #[must_use]
    pub fn new(model: Model) -> Self {
        Self {
            model,
            consistency: vec![Consistency::STRICT_SERIALIZABLE],
            is_independent: false,
            total: None,
            allows_negative_balances: false,
            accounts: 4,
            max_transfer: 5,
            is_exactly_once: false,
            prefix: None,
            initial: Datum::Nil,
            has_linearizable_keys: false,
            has_sequential_keys: false,
            has_wfr_keys: true,
            limit_scale: 1,
        }
    }

    fn set_option(&mut self, word: &str) -> Result<(), String> {
        let (name, value) = word.split_once('=').unwrap_or((word, ""));
        let at_least = |least: u32| {
            let number = value.parse().ok().filter(|number| *number >= least);
            number.ok_or_else(|| format!("{word:?} needs a number from {least} to {}, as in {name}=8", u32::MAX))
        };
        match (self.model, name) {
            (Model::Bank, "accounts") => self.accounts = at_least(2)?,
            (Model::Bank, "max-transfer") => self.max_transfer = at_least(1)?,
            (Model::Bank, "total") => self.total = Some(at_least(0)?.into()),
            (Model::Bank, _) if word == "negative-balances" => self.allows_negative_balances = true,
            (Model::Bank, _) => {
                return Err(format!(
                    "bank has no option {word:?}; choose accounts=N, total=N, max-transfer=N or negative-balances"
                ));
            }
            _ if word == "exactly-once" => self.is_exactly_once = true,
            _ => return Err(format!("this workload has no option {word:?}; its only one is exactly-once")),
        }
        Ok(())
    }

    /// Checks a history.
    ///
    /// # Errors
    /// When the model does not support an operation, or needs values or ordering that the history does not record.
    pub fn check(&self, history: &History) -> Result<Analysis, BadInput> {
        self.validate_input(history)?;
        let mut analysis = Analysis { notes: history.source.notes.clone(), ..Analysis::default() };
        let parts = keys::partition(self, history, &mut analysis.notes)?;
        parts.iter().try_for_each(|entries| self.check_key(entries, true, &mut analysis))?;
        if !self.model.is_transactional() && !matches!(self.model, Model::Mutex | Model::Bank) {
            let is_changed = |entry: &&Entry<'_>| !entry.operation.is_read() && entry.value() != entry.argument;
            let changed = parts.iter().flatten().find(is_changed).map(|entry| entry.operation);
            let note = |first| format!("updates have the values of their completions, which differ, as in {first}");
            analysis.notes.extend(changed.map(note));
        }
        vacuity::check_vacuity(self.model, history, &mut analysis);
        if let Some(by_time) = history.source.by_time.as_ref().filter(|_| self.orders().is_real_time) {
            self.recheck_by_time(by_time, &parts, &mut analysis)?;
        }
        analysis.stable_latencies.sort_unstable();
        Ok(analysis)
    }

    /// Returns an error if the model needs values, real-time order or process order that the history does not record.
    fn validate_input(&self, history: &History) -> Result<(), BadInput> {
        if let Some(error) = history.source.missing_value.as_ref().filter(|_| self.model != Model::Mutex) {
            return Err(error.clone());
        }
        let orders = self.orders();
        let lacking = if history.is_unordered && orders.is_real_time {
            "invocations, so its real-time order"
        } else if history.source.lacks_processes && orders.is_by_process && !orders.is_real_time {
            "processes, so the order of each"
        } else {
            return Ok(());
        };
        let remedy = "add them, or check transactions against a model such as serializable";
        Err(BadInput { line: 0, text: format!("the history has no {lacking} is unknown; {remedy}") })
    }

    fn check_key(&self, entries: &[Entry<'_>], needs_witness: bool, analysis: &mut Analysis) -> Result<(), BadInput> {
        match self.model {
            Model::Register | Model::CasRegister | Model::Kv | Model::Mutex | Model::MultiRegister => {
                linear::check(self, entries, needs_witness, analysis)
            }
            Model::Counter => counter::check(self, entries, analysis),
            Model::Bank => bank::check(self, entries, analysis),
            Model::Queue => queue::check(self, entries, analysis),
            Model::Set | Model::SetFull => sets::check(self, entries, analysis),
            Model::RwRegister | Model::ListAppend => txn::check(self, entries, analysis),
        }
    }

    /// Repeats the check with events sorted by their `time` field, and reports undecided if the verdict changes.
    fn recheck_by_time(
        &self,
        by_time: &ByTime,
        parts: &[Vec<Entry<'_>>],
        analysis: &mut Analysis,
    ) -> Result<(), BadInput> {
        let may_change = |&is_valid: &bool| if is_valid { by_time.may_invalidate } else { by_time.may_validate };
        let Some(is_valid) = analysis.is_valid().filter(may_change) else { return Ok(()) };
        let mut other = Analysis::default();
        for entries in parts {
            let placed: Vec<Operation> = entries.iter().map(|entry| by_time.place(entry.operation)).collect();
            let entries = entries.iter().zip(&placed).map(|(entry, operation)| Entry { operation, ..*entry });
            let mut entries: Vec<Entry<'_>> = entries.collect();
            entries.sort_by_key(|entry| entry.operation.invoked);
            self.check_key(&entries, false, &mut other)?;
        }
        let verdicts = match (is_valid, other.is_valid()) {
            (true, Some(false)) => "valid in the order of the file, but invalid",
            (true, None) => "valid in the order of the file, but undecided",
            (false, Some(true)) => "invalid in the order of the file, but valid",
            _ => return Ok(()),
        };
        analysis.anomalies.clear();
        analysis.undecided =
            Some(format!("the history is {verdicts} in that of `time`; choose the true one with --order"));
        Ok(())
    }

    /// Returns which orders the verdict depends on: real-time order, process order, both or neither.
    fn orders(&self) -> Orders {
        let any = |has: fn(Consistency) -> bool| self.consistency.iter().copied().any(has);
        let is_register = self.model == Model::RwRegister;
        Orders {
            is_real_time: !matches!(self.model, Model::RwRegister | Model::ListAppend)
                || any(Consistency::is_real_time)
                || is_register && self.has_linearizable_keys,
            is_by_process: any(Consistency::is_by_process) || is_register && self.has_sequential_keys,
        }
    }

    /// Returns the initial value of `key` in a transactional history.
    pub(super) fn initial_of(&self, key: &Datum) -> &Datum {
        // Also compare the key as a string, because JSON object keys are always strings.
        let is_key = |known: &Datum| known == key || known.text().is_some_and(|name| name == key.to_string());
        let Some(entries) = self.initial.entries() else { return &self.initial };
        entries.iter().find(|(known, _)| is_key(known)).map_or(&Datum::Nil, |(_, value)| value)
    }
}

struct Orders {
    is_real_time: bool,
    is_by_process: bool,
}
