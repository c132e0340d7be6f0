//! The calls of the workload `set`, whose elements are the things that requests create, and their rehearsal.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use rumormill_core::Duration;
use rumormill_core::plan::template_of;
use rumormill_supervisor::{HttpSettings, Rehearsed};
use serde::Deserialize;

use super::ids::{Counts, FORMS, Form};
use super::lock;
use super::reply::{Reply, origin_and_path};
use super::session::{Failure, SeeOther, Session, Template, Values};
use super::world::{Event, World};

/// The pauses before the later attempts of a create, in milliseconds.
const RETRY_PAUSES: [u64; 4] = [500, 1_000, 2_000, 4_000];

const PAGES_MAX: usize = 1_000;

/// More than a run creates by default, so that a list which stops at some length is noticed before it is blamed.
const REHEARSED_IDS: u64 = 200;
const REHEARSAL_TIMEOUT: Duration = Duration::from_secs(180);

/// The names of the two reading requests in [`Rehearsed::mentions`].
const LIST: &str = "list";
const FETCH: &str = "fetch";

/// The arguments of `http_client(..)`.
#[derive(Deserialize)]
struct Requests {
    create: Template,
    list: Option<Template>,
    fetch: Option<Template>,
    login: Option<Template>,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    retry: Option<bool>,
    #[serde(default)]
    allow_errors: bool,
}

/// How a call has ended.
pub(super) enum Outcome {
    Created,
    /// The ids, each as often as it has records, and whether an acknowledged one is missing.
    Read {
        numbers: Vec<u64>,
        has_lost: bool,
    },
    /// Acknowledged ids may yet appear. The simulator then reads again.
    TooEarly,
    /// It has failed for this reason, but may have had an effect.
    Unknown(String),
    Mistake(String),
}

pub(super) struct Client {
    pub world: World,
    session: Session,
    requests: Requests,
    /// The form of the id that the service stores. One in a header, such as an idempotency key, need not be stored.
    form: &'static Form,
    /// `None` during the rehearsal.
    rehearsed: Option<Rehearsed>,
    ledger: Mutex<Ledger>,
}

/// What the client has sent and seen.
#[derive(Default)]
struct Ledger {
    /// How often the create of each id has been sent.
    attempts: BTreeMap<u64, u32>,
    creates_in_flight: usize,
    acknowledged: BTreeMap<u64, Arc<Reply>>,
    is_reading: bool,
    /// The acknowledged ids that the latest look has not found.
    missing: BTreeSet<u64>,
    /// Since when some have been missing, when fewer were missing than before, and when the latest look ended.
    missing_since: Duration,
    progressed_at: Duration,
    looked_at: Duration,
    /// For [`LIST`] and [`FETCH`]: how often plain text has last mentioned each id.
    mentions: BTreeMap<&'static str, Counts>,
}

/// Returns the status and the target's path of a redirect, without the numbers that differ between creates.
fn kind_of_redirect(reply: &Reply) -> Option<String> {
    let target = reply.redirect()?;
    let (origin, _) = origin_and_path(&target);
    Some(format!("{} {}", reply.status.as_u16(), template_of(&target[origin.len()..])))
}

impl Client {
    pub fn new(world: World, settings: &HttpSettings) -> serde_json::Result<Self> {
        let requests = Requests::deserialize(&settings.requests)?;
        let create = &requests.create;
        let in_body = FORMS.iter().find(|form| create.body.contains(form.placeholder));
        let in_url = FORMS.iter().find(|form| create.url.contains(form.placeholder));
        Ok(Self {
            session: Session::new(world.clone(), requests.login.clone(), requests.headers.clone()),
            world,
            form: in_body.or(in_url).unwrap_or(&FORMS[0]),
            requests,
            rehearsed: settings.rehearsed.clone(),
            ledger: Mutex::default(),
        })
    }

    /// Performs the call that adds an element.
    pub async fn add(&self, call: u64, number: u64) {
        lock(&self.ledger).creates_in_flight += 1;
        let result = self.create(number).await;
        lock(&self.ledger).creates_in_flight -= 1;
        let id = self.form.id(number);
        let outcome = match result {
            Ok(reply) => {
                self.world.log(format!("{id} is acknowledged with {}", reply.status.as_u16()));
                Outcome::Created
            }
            Err(Failure::Mistake(why)) => Outcome::Mistake(why),
            Err(failure) => {
                self.world.log(format!("{id} is not acknowledged: {failure}"));
                Outcome::Unknown(failure.to_string())
            }
        };
        self.world.report(Event::Completed(call, outcome));
    }

    /// Sends a create, and repeats it after an error that may pass, as a real client would.
    async fn create(&self, number: u64) -> Result<Arc<Reply>, Failure> {
        let pauses = if self.requests.retry == Some(false) { &[][..] } else { &RETRY_PAUSES };
        let mut attempts = 0;
        loop {
            attempts += 1;
            lock(&self.ledger).attempts.insert(number, attempts);
            let result = self.send(&self.requests.create, Values { number, ..Values::default() }, SeeOther::Stop).await;
            if attempts == 1 {
                self.world.report(Event::FirstAttempt { has_failed: result.as_ref().is_err_and(Failure::is_error) });
            }
            let failure = match result {
                Ok(reply) => return self.acknowledge(number, reply),
                Err(failure) => failure,
            };
            match pauses.get(attempts as usize - 1) {
                Some(&pause) if failure.is_transient() => {
                    self.world.log(format!("{} is sent again, since {failure}", self.form.id(number)));
                    self.world.sleep(Duration::from_millis(pause)).await;
                }
                _ => return Err(failure),
            }
        }
    }

    /// Records the reply to a create. A redirect may lead to an error page, so only the one of the rehearsal counts.
    fn acknowledge(&self, number: u64, reply: Reply) -> Result<Arc<Reply>, Failure> {
        if let Some(rehearsed) = &self.rehearsed
            && let Some(target) = reply.redirect()
            && kind_of_redirect(&reply) != rehearsed.redirect
        {
            let why = format!("it is redirected to {target}, unlike those without faults");
            return Err(Failure::Unanswered { why, status: Some(reply.status) });
        }
        let reply = Arc::new(reply);
        lock(&self.ledger).acknowledged.insert(number, Arc::clone(&reply));
        Ok(reply)
    }

    /// Sends a request, and reports an error of a service that has worked. Before that, it may still be starting.
    async fn send(&self, request: &Template, values: Values<'_>, see_other: SeeOther) -> Result<Reply, Failure> {
        let has_worked = !lock(&self.ledger).acknowledged.is_empty();
        let result = self.session.send(request, values, see_other).await;
        if let Err(failure) = &result
            && failure.is_error()
            && has_worked
            && !self.requests.allow_errors
        {
            self.world.report(Event::Error(failure.to_string()));
        }
        result
    }

    /// Performs the call that reads all elements. Those that are acknowledged have `within` to appear, if that is known.
    pub async fn read(&self, call: u64, within: Option<Duration>) {
        let is_busy = {
            let ledger = lock(&self.ledger);
            ledger.creates_in_flight > 0 || ledger.is_reading
        };
        if is_busy {
            return self.world.report(Event::Completed(call, Outcome::TooEarly));
        }
        lock(&self.ledger).is_reading = true;
        let outcome = match self.read_when_complete(within).await {
            Ok(outcome) => outcome,
            Err(Failure::Mistake(why)) => Outcome::Mistake(why),
            Err(failure) => {
                self.world.log(failure.to_string());
                Outcome::Unknown(failure.to_string())
            }
        };
        lock(&self.ledger).is_reading = false;
        self.world.report(Event::Completed(call, outcome));
    }

    async fn read_when_complete(&self, within: Option<Duration>) -> Result<Outcome, Failure> {
        let now = self.world.now();
        let (missing_for, since_look) = {
            let ledger = lock(&self.ledger);
            (
                if ledger.missing.is_empty() { Duration::ZERO } else { now - ledger.missing_since },
                now - ledger.looked_at,
            )
        };
        // The last tenth of the time is for this answer to arrive.
        let is_time_up = within.is_some_and(|within| missing_for >= within * 9 / 10);
        // Each look costs real time, so they grow rarer.
        if !is_time_up && since_look < missing_for / 3 {
            return Ok(Outcome::TooEarly);
        }
        let counts = self.look().await?;
        let (has_lost, without_progress) = {
            let ledger = lock(&self.ledger);
            (!ledger.missing.is_empty(), ledger.looked_at - ledger.progressed_at)
        };
        match within {
            _ if !has_lost => {}
            Some(within) if is_time_up && without_progress < within / 3 => {
                let why = format!("acknowledged ids are still appearing after {} s; raise --within", within.as_secs());
                return Err(Failure::Mistake(why));
            }
            _ if !is_time_up => return Ok(Outcome::TooEarly),
            _ => {}
        }
        let mut counts = match counts {
            Some(counts) => counts,
            None => self.count().await?,
        };
        // A record that arrives between two pages pushes another onto both.
        if counts.values().any(|count| *count > 1) {
            for (number, again) in self.count().await? {
                counts.entry(number).and_modify(|count| *count = again.min(*count));
            }
        }
        self.log_anomalies(&counts);
        let numbers = counts.into_iter().flat_map(|(number, count)| std::iter::repeat_n(number, count as usize));
        Ok(Outcome::Read { numbers: numbers.collect(), has_lost })
    }

    /// Keeps track of the missing ids, and returns the counts. Fetching all is put off until the missing ones have come.
    async fn look(&self) -> Result<Option<Counts>, Failure> {
        let before = lock(&self.ledger).missing.clone();
        let mut missing = BTreeSet::new();
        if self.requests.list.is_none() {
            for &number in &before {
                if self.fetch(number).await? == 0 {
                    missing.insert(number);
                }
            }
        }
        let counts = if missing.is_empty() { Some(self.count().await?) } else { None };

        let now = self.world.now();
        let mut ledger = lock(&self.ledger);
        if let Some(counts) = &counts {
            missing = ledger.acknowledged.keys().copied().filter(|number| !counts.contains_key(number)).collect();
        }
        if before.is_empty() {
            ledger.missing_since = now;
        }
        if before.is_empty() || !before.is_subset(&missing) {
            ledger.progressed_at = now;
        }
        ledger.looked_at = now;
        ledger.missing = missing;
        Ok(counts)
    }

    /// Counts the records of the ids that have been sent, and leaves out those without any. With both reading requests,
    /// each must find an id.
    async fn count(&self) -> Result<Counts, Failure> {
        let sent = Vec::from_iter(lock(&self.ledger).attempts.keys().copied());
        let listed = match &self.requests.list {
            Some(list) => Some(self.records(LIST, &self.pages(list, PAGES_MAX).await?, None)),
            None => None,
        };
        let mut counts = Counts::new();
        for number in sent {
            let can_fetch = self.can_fetch(number);
            let mut count = match &listed {
                Some(listed) => listed.get(&number).copied().unwrap_or(0),
                None => can_fetch.into(),
            };
            if count > 0 && can_fetch {
                let fetched = self.fetch(number).await?;
                count = if fetched == 0 { 0 } else { count.max(fetched) };
            }
            if count > 0 {
                counts.insert(number, count);
            }
        }
        Ok(counts)
    }

    /// Returns the first `count` pages of the list.
    async fn pages(&self, list: &Template, count: usize) -> Result<Vec<Reply>, Failure> {
        let mut request = list.clone();
        let mut pages: Vec<Reply> = Vec::new();
        loop {
            let page = self.send(&request, Values::default(), SeeOther::Follow).await?;
            let next = page.next_page();
            pages.push(page);
            match next {
                Some(url) if pages.iter().any(|page| page.url == url) => return Ok(pages),
                Some(_) if pages.len() == PAGES_MAX => {
                    let why = format!("`list` has more than {PAGES_MAX} pages; ask for longer ones, or use `fetch`");
                    return Err(Failure::Mistake(why));
                }
                Some(url) if pages.len() < count => request.url = url,
                _ => return Ok(pages),
            }
        }
    }

    /// Whether there is a `fetch`, and all that it needs for this id is known.
    fn can_fetch(&self, number: u64) -> bool {
        let Some(fetch) = &self.requests.fetch else { return false };
        !fetch.mentions("{created") || lock(&self.ledger).acknowledged.contains_key(&number)
    }

    /// Returns how many records `fetch` finds of an id.
    async fn fetch(&self, number: u64) -> Result<u32, Failure> {
        let Some(fetch) = &self.requests.fetch else { return Ok(0) };
        let mut created = lock(&self.ledger).acknowledged.get(&number).cloned();
        // The fields of a create that is answered with a redirect are those of the page that it names.
        if let Some(url) = created.as_ref().and_then(|reply| reply.redirect())
            && fetch.mentions("{created")
        {
            let Some(page) = self.get_if_present(&Template::get(url), Values::default()).await? else { return Ok(0) };
            created = Some(Arc::new(page));
        }
        let values = Values { number, created: created.as_deref(), login: None };
        let Some(reply) = self.get_if_present(fetch, values).await? else { return Ok(0) };
        // What is stored under an id need not repeat it.
        let is_in_body = self.requests.create.body.contains(self.form.placeholder);
        let exists = !is_in_body && !["", "null", "[]", "{}"].contains(&reply.text.trim());
        let records = self.records(FETCH, &[reply], Some(number));
        Ok(records.get(&number).copied().unwrap_or(exists.into()))
    }

    async fn get_if_present(&self, request: &Template, values: Values<'_>) -> Result<Option<Reply>, Failure> {
        match self.send(request, values, SeeOther::Follow).await {
            Err(failure) if failure.has_status(&[404, 410]) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Counts the records in the pages of [`LIST`], or in the answer to the [`FETCH`] of one id.
    fn records(&self, request: &'static str, replies: &[Reply], fetched: Option<u64>) -> Counts {
        let tally = self.form.tally(replies);
        let meant = tally.mentions.iter().filter(|(number, _)| fetched.is_none_or(|fetched| fetched == **number));
        lock(&self.ledger).mentions.entry(request).or_default().extend(meant);
        tally.into_records(self.rehearsed.as_ref().and_then(|rehearsed| rehearsed.mentions.get(request).copied()))
    }

    /// Logs the first id that is lost, and the first that is doubled.
    fn log_anomalies(&self, counts: &Counts) {
        let ledger = lock(&self.ledger);
        if let Some((number, reply)) = ledger.acknowledged.iter().find(|(number, _)| !counts.contains_key(number)) {
            let (id, status) = (self.form.id(*number), reply.status.as_u16());
            self.world.log(format!("{id} was acknowledged with {status}, but never appears"));
        }
        if let Some((number, count)) = counts.iter().find(|(_, count)| **count > 1) {
            let sent = match ledger.attempts[number] {
                1 => "once".into(),
                attempts => format!("{attempts} times"),
            };
            self.world.log(format!("{} was sent {sent}, and appears {count} times", self.form.id(*number)));
        }
    }

    /// Tries whether the requests work without faults, and reports how the service answers then.
    pub async fn rehearse(&self) {
        let verdict = self.try_requests().await.map_err(|failure| failure.to_string());
        self.world.report(Event::Rehearsed(verdict));
    }

    async fn try_requests(&self) -> Result<Rehearsed, Failure> {
        // A service may be ready some time after its health check says so. Reading does no harm, and so can be repeated.
        let deadline = self.world.now() + REHEARSAL_TIMEOUT;
        while let Err(failure) = self.try_reading().await {
            if !failure.is_transient() || self.world.now() > deadline {
                return Err(failure);
            }
            self.world.sleep(Duration::from_secs(5)).await;
        }
        for number in 1..=REHEARSED_IDS {
            // A limit on the rate of requests is no mistake.
            if let Err(failure) = self.create(number).await
                && (!failure.is_transient() || lock(&self.ledger).acknowledged.is_empty())
            {
                return Err(failure);
            }
            self.world.sleep(Duration::from_millis(50)).await;
        }
        self.await_all().await?;

        // No id is doubled without faults, so the least number of mentions is that of one record.
        let ledger = lock(&self.ledger);
        let least = |(request, counts): (&&str, &Counts)| Some((request.to_string(), *counts.values().min()?));
        let redirect = ledger.acknowledged.values().find_map(|reply| kind_of_redirect(reply));
        Ok(Rehearsed { mentions: ledger.mentions.iter().filter_map(least).collect(), redirect })
    }

    async fn try_reading(&self) -> Result<(), Failure> {
        if let Some(list) = &self.requests.list {
            self.pages(list, 1).await?;
        }
        if self.can_fetch(0) && self.fetch(0).await? > 0 {
            let why = "`fetch` finds an id that was never created; it must answer 404, or leave the id out";
            return Err(Failure::Mistake(why.into()));
        }
        Ok(())
    }

    /// Waits until all acknowledged ids appear, as long as some do.
    async fn await_all(&self) -> Result<(), Failure> {
        let mut pauses = RETRY_PAUSES.into_iter();
        loop {
            if let Err(failure) = self.look().await {
                // An occasional error is a finding of the search, and no mistake in the requests.
                match pauses.next() {
                    Some(pause) if failure.is_transient() => self.world.sleep(Duration::from_millis(pause)).await,
                    _ => return Err(failure),
                }
                continue;
            }
            if lock(&self.ledger).missing.is_empty() {
                return Ok(());
            }
            let now = self.world.now();
            let (missing_since, progressed_at) = {
                let ledger = lock(&self.ledger);
                (ledger.missing_since, ledger.progressed_at)
            };
            if now - progressed_at > REHEARSAL_TIMEOUT {
                return Err(Failure::Mistake(self.describe_missing().await?));
            }
            self.world.sleep(Duration::from_secs(2) + (now - missing_since) / 4).await;
        }
    }

    async fn describe_missing(&self) -> Result<String, Failure> {
        let (first, missing, acknowledged) = {
            let ledger = lock(&self.ledger);
            (
                self.form.id(ledger.missing.first().copied().unwrap_or(0)),
                ledger.missing.len(),
                ledger.acknowledged.len(),
            )
        };
        if missing < acknowledged {
            return Ok(format!(
                "only {} of {acknowledged} acknowledged ids appear, and {first} does not. If `list` returns a page \
                 without the URL of the next, ask for 1000 entries, or use `fetch` instead",
                acknowledged - missing
            ));
        }
        if let Some(target) = lock(&self.ledger).acknowledged.values().find_map(|reply| reply.redirect()) {
            return Ok(format!(
                "`create` is redirected to {target}, and {first} never appears. If that page asks for a password, add \
                 a `login` request"
            ));
        }
        let answer = match &self.requests.list {
            Some(list) => format!(", which is {:?}", self.pages(list, 1).await?[0].excerpt()),
            None => String::new(),
        };
        Ok(format!(
            "`create` is acknowledged, but {first} never appears in the answer{answer}. Put {} in a field that the \
             answer has",
            self.form.placeholder
        ))
    }
}
