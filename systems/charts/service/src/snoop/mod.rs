//! `rumormill snoop`, which observes remote statecharts, and `rumormill keygen`, which generates their network keys.

mod address;
mod find;
mod lab;

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use anyhow::anyhow;
use clap::{Args, ValueEnum};
use rumormill_core::Outcome;
use rumormill_core::trace::{Event, Kind, Sink};
use rumormill_lab_server::networks::Network as Joined;
use rumormill_mesh::{Broker, Colors, Contact, Diagram, Keys, Line, Network, SnoopEvent, TraceAdapter};
use rumormill_trace::{Messages, Mode, Recorder, RunFile};
use rustix::event::{PollFd, PollFlags, poll};
use serde_json::json;
use tokio::runtime::Runtime;
use tokio::sync::Notify;

use crate::environment::Environment;
use address::Address;
pub(crate) use find::Find;
use rumormill_cli::JsonArgs;
use rumormill_cli::interrupt::Interrupt;
use rumormill_cli::{CommandResult, Exit, Failure, output, size};

use lab::Charts;
pub(super) use lab::Statecharts;

/// The experiment name and the title of a run that is recorded from snoop messages.
const NAME: &str = "snoop";
const TITLE: &str = "Snooped statecharts";

/// The most lines that are printed together.
const UNPRINTED_MAX: usize = 256;

/// `rumormill snoop`.
#[derive(Args, Clone, Debug)]
pub(crate) struct SnoopArgs {
    /// The snoop network to listen to
    #[arg(value_name = "NETWORK", value_enum)]
    network: Selection,
    /// The broker that the charts use [default: 127.0.0.1 with RABBIT_USER, RABBIT_PASSWORD and
    /// RABBIT_PORT from the environment or .env, or else guest, guest and 5672]
    #[arg(long, value_name = "URL")]
    broker: Option<Broker>,
    /// Join charts that use direct links instead of a broker, through the KEY@HOST:PORT that one of their programs
    /// prints
    #[arg(long, value_name = "PROGRAM", conflicts_with = "broker")]
    join: Vec<Contact>,
    /// Discover the charts on the local network. Brokers are tried with the port and user of --broker
    #[arg(long, value_name = "HOW", value_enum, conflicts_with = "join")]
    find: Option<Find>,
    /// This machine's address on the network to search [default: its outward address]
    #[arg(long, value_name = "ADDRESS", requires = "find")]
    at: Option<Ipv4Addr>,
    /// The network's key, or several separated by commas [default: SNOOP_TRACE_ENCRYPTION_KEY or
    /// SNOOP_SPY_ENCRYPTION_KEY from the environment or .env, or else MESH_ENCRYPTION_KEY]
    // One key in 64 begins with a hyphen, so the value must not be parsed as a flag.
    #[arg(long, value_name = "KEY", allow_hyphen_values = true)]
    key: Option<Keys>,
    /// Show only this chart
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Show only lines about this signal
    #[arg(long, value_name = "SIGNAL")]
    signal: Option<String>,
    /// Show this chart in blue; all others are purple
    #[arg(long, value_name = "NAME")]
    own: Option<String>,
    /// Do not use colours
    #[arg(long)]
    no_color: bool,
    /// How long to listen [default: until Ctrl-C]
    #[arg(long = "for", value_name = "DURATION", value_parser = humantime::parse_duration)]
    span: Option<Duration>,
    /// Print a Mermaid sequence diagram at the end, instead of lines
    #[arg(long, conflicts_with = "json")]
    mermaid: bool,
    /// Record the charts' events as a run in this folder
    #[arg(long, value_name = "DIR")]
    record: Option<PathBuf>,
    /// The maximum size of a recording, also in the lab; the oldest events are removed
    #[arg(long, value_name = "SIZE", value_parser = size::recording, default_value = "1GB")]
    record_max: u64,
    /// Show the charts' active states and their messages in the lab, instead of printing lines
    #[arg(long, conflicts_with_all = ["name", "signal", "own", "span", "mermaid", "record", "json"])]
    pub(super) watch: bool,
    #[command(flatten)]
    json: JsonArgs,
}

/// The snoop networks to listen to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Selection {
    /// State transitions and the events that caused them
    Trace,
    /// Every call of a state's handler
    Spy,
    /// Both, interleaved
    Both,
}

impl Selection {
    const fn networks(self) -> &'static [Network] {
        match self {
            Self::Trace => &[Network::Trace],
            Self::Spy => &[Network::Spy],
            Self::Both => &[Network::Trace, Network::Spy],
        }
    }
}

impl SnoopArgs {
    fn keys(&self) -> Result<Keys, Failure> {
        self.key.clone().map_or_else(|| Environment::load().keys(self.network.networks()), Ok)
    }

    fn broker(&self) -> Result<Broker, Failure> {
        self.broker.clone().map_or_else(|| Environment::load().broker(), Ok)
    }

    /// Names the settings that decide whether a connection to `place` succeeds.
    fn remedy(&self, place: &Address) -> &'static str {
        match (place, &self.broker) {
            (Address::Programs(_), _) => "check the address of --join",
            (Address::Broker(_), Some(_)) => "check the address and login of --broker",
            (Address::Broker(_), None) => {
                "pass --broker amqp://USER:PASSWORD@HOST:PORT or set RABBIT_USER, RABBIT_PASSWORD and RABBIT_PORT in .env"
            }
        }
    }

    async fn place(&self) -> Result<Address, Failure> {
        match (self.find, &*self.join) {
            (Some(how), _) => find::find(how, self.at, &self.broker()?).await,
            (None, []) => Ok(Address::Broker(Box::new(self.broker()?))),
            (None, programs) => Ok(Address::Programs(programs.to_vec())),
        }
    }
}

pub(super) fn keygen(args: &JsonArgs) -> CommandResult {
    let key = Keys::generate();
    if args.json {
        output::json(&json!({ "key": key }));
    } else {
        output::line(&key);
    }
    Ok(Exit::Success)
}

/// Prints snoop messages until it is interrupted or the time is up.
pub(super) fn snoop(args: &SnoopArgs) -> CommandResult {
    let keys = args.keys()?;
    runtime()?.block_on(listen(args, keys))
}

pub(crate) fn runtime() -> Result<Runtime, Failure> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(Failure::run)
}

/// Returns the network for the lab to join.
pub(super) fn network(args: &SnoopArgs) -> Result<Box<dyn Joined>, Failure> {
    let keys = args.keys()?;
    let place = runtime()?.block_on(args.place())?;
    Ok(Box::new(Charts { place, networks: args.network.networks(), keys, recorded_max: args.record_max }))
}

/// The diagram, recording and counters accumulated from snoop events.
struct Outputs {
    diagram: Diagram,
    recorder: Option<Recorder>,
    events: u64,
    messages: Messages,
}

impl Outputs {
    fn begin(args: &SnoopArgs) -> Result<Self, Failure> {
        let file = RunFile { experiment: NAME.into(), title: TITLE.into(), mode: Mode::Reporter, ..RunFile::default() };
        let file = RunFile { trace_bytes_max: Some(args.record_max), ..file };
        let recorder =
            args.record.as_ref().map(|runs| Recorder::create(runs, file)).transpose().map_err(Failure::run)?;
        Ok(Self { diagram: Diagram::default(), recorder, events: 0, messages: Messages::default() })
    }

    /// Adds a snoop event to the diagram and the recording.
    fn take(&mut self, adapter: &mut TraceAdapter, event: &SnoopEvent) {
        let now = SystemTime::now();
        if let (SnoopEvent::Descriptor(descriptor, _), Some(recorder)) = (event, &mut self.recorder) {
            recorder.publish(&descriptor.chart);
        }
        adapter.pass(now, self);
        adapter.take(now, event, self);
    }

    /// Prints the diagram if it was requested, and closes the recording.
    fn end(self, args: &SnoopArgs, charts: u32, span: Duration, outcome: Outcome) -> Result<(), Failure> {
        if args.mermaid {
            output::raw(self.diagram.to_string().as_bytes());
        }
        let Some(recorder) = self.recorder else { return Ok(()) };
        let (folder, seconds) = (recorder.folder().display().to_string(), span.as_secs_f64());
        let file = RunFile {
            peers: charts,
            outcome: Some(outcome),
            virtual_seconds: seconds,
            wall_seconds: seconds,
            events: self.events,
            messages: self.messages,
            ..recorder.file().clone()
        };
        let file = recorder.finish(file).map_err(Failure::run)?;
        output::note(&format!("recorded {}: {folder}", output::plural(charts.into(), "chart")));
        if file.trace_forgotten > 0 {
            let events = output::count(file.trace_forgotten);
            output::note(&format!("the oldest {events} events were removed; raise --record-max to keep more"));
        }
        Ok(())
    }
}

impl Sink for Outputs {
    fn event(&mut self, event: &Event) {
        self.events += 1;
        match event.kind {
            Kind::Sent => self.messages.sent += 1,
            Kind::Delivered => self.messages.delivered += 1,
            _ => {}
        }
        self.diagram.event(event);
        if let Some(recorder) = &mut self.recorder {
            recorder.event(event);
        }
    }
}

async fn listen(args: &SnoopArgs, keys: Keys) -> CommandResult {
    let (interrupt, asked) = (Interrupt::listen(), Arc::new(Notify::new()));
    interrupt.tell({
        let asked = Arc::clone(&asked);
        move || asked.notify_one()
    });
    let place = tokio::select! {
        place = args.place() => place?,
        () = asked.notified() => return Ok(Exit::Interrupted),
    };
    let (mut snoop, _folder) = place.snoop(args.network.networks(), &keys).await.map_err(Failure::run)?;
    let (begun, mut adapter, mut kept) = (Instant::now(), TraceAdapter::new(SystemTime::now()), Outputs::begin(args)?);
    let over = tokio::time::sleep(args.span.unwrap_or(Duration::MAX));
    tokio::pin!(over);
    let (closed, mut was_connected) = (when_output_closes(), false);
    // Lines that arrive together are printed together, since a system call for each would take most of the time.
    let mut unprinted = Vec::new();
    let (ended, outcome) = loop {
        let event = tokio::select! {
            biased;
            () = asked.notified() => break (Exit::Interrupted, Outcome::Stopped),
            () = closed.notified() => break (Exit::Success, Outcome::Stopped),
            () = &mut over => break (Exit::Success, Outcome::Completed),
            event = snoop.next(), if unprinted.len() < UNPRINTED_MAX => event,
            () = std::future::ready(()), if !unprinted.is_empty() => {
                print_lines(&mut unprinted);
                continue;
            }
        };
        let Some(event) = event else { break (Exit::Success, Outcome::Completed) };
        if !matches!(event, SnoopEvent::Line(..)) {
            print_lines(&mut unprinted);
        }
        was_connected |= event == SnoopEvent::Connected;
        match &event {
            SnoopEvent::Line(line, _) if !is_wanted(args, line) => continue,
            // When filtering, skip chart descriptors, which would add excluded charts to the output.
            SnoopEvent::Descriptor(..) if args.name.is_some() || args.signal.is_some() => continue,
            SnoopEvent::Line(line, _) if !args.mermaid => unprinted.push(text_of(args, line)),
            SnoopEvent::Refused(why) => output::note(&format!("warning: refused a message: {why}")),
            SnoopEvent::Disconnected(why) if !was_connected => {
                output::note(&format!("{why}; trying again\nif this persists, {}", args.remedy(&place)));
            }
            SnoopEvent::Disconnected(why) => output::note(&format!("{why}; trying again")),
            SnoopEvent::Alone => output::note("no other program responds; trying again"),
            SnoopEvent::Connected => output::note(&output::quiet(&format!("listening to {place}"))),
            _ => {}
        }
        if args.mermaid || args.record.is_some() {
            kept.take(&mut adapter, &event);
        }
    };
    print_lines(&mut unprinted);
    kept.end(args, adapter.charts(), begun.elapsed(), outcome)?;
    if outcome == Outcome::Completed && !was_connected {
        return Err(Failure::Run(anyhow!("never connected to {place}; {}, or listen for longer", args.remedy(&place))));
    }
    Ok(ended)
}

/// Notifies when the reader of standard output closes the pipe, as `head` does.
fn when_output_closes() -> Arc<Notify> {
    let closed = Arc::new(Notify::new());
    let notify = Arc::clone(&closed);
    std::thread::spawn(move || {
        // `poll` reports errors and hang-ups even with an empty event mask.
        if rustix::io::retry_on_intr(|| poll(&mut [PollFd::new(&std::io::stdout(), PollFlags::empty())], None)).is_ok()
        {
            notify.notify_one();
        }
    });
    closed
}

fn is_wanted(args: &SnoopArgs, line: &Line) -> bool {
    let is = |wanted: &Option<String>, found: Option<&str>| wanted.as_deref().is_none_or(|it| found == Some(it));
    is(&args.name, Some(&line.name)) && is(&args.signal, line.signal())
}

fn print_lines(lines: &mut Vec<String>) {
    if !lines.is_empty() {
        output::line(&lines.join("\n"));
        lines.clear();
    }
}

fn text_of(args: &SnoopArgs, line: &Line) -> String {
    if args.json.json {
        let network = if line.network == Network::Spy { "spy" } else { "trace" };
        let line = json!({ "network": network, "name": line.name, "signal": line.signal(), "line": line.text });
        return line.to_string();
    }
    let colors = if args.no_color || !console::colors_enabled() { Colors::Off } else { Colors::On };
    line.show(args.own.as_deref(), colors).to_string()
}
