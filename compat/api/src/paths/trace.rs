//! The public API of `rumormill_trace` at fd13aca.

mod root {
    use rumormill_trace::{
        Activity, Aligned, Build, COLUMNS_MAX, COLUMNS_USUAL, Charts, ChartsSoFar, Comparison, Cone, Damage,
        DeleteError, Density, Difference, EVENTS_SHOWN_MAX, Events, Exported, FIND_MAX, FaultLine, Follow, Format,
        Found, Frontier, Histogram, LINK_TIMES_MAX, Link, LinkTimes, Listed, Machine, Message, MessageCount, Messages,
        Meter, Metrics, Mode, OpenError, PATH_MAX, PATTERN_BYTES_MAX, Parent, Part, Pattern, PatternError, Picture,
        Place, RESULTS_MAX, ROWS_MAX, ReadError, RecordError, Recorder, Run, RunFile, SCANNED_MAX, SearchQuery,
        SeenChart, SeenState, SeenTransition, Series, SeriesKind, Slow, Spacetime, SpacetimeQuery, State, Summary,
        Target, TargetCount, Took, UnknownFormat, Violation, compare, delete, export, folders, fuzz_pattern, fuzz_read,
        list, report,
    };

    use rumormill_core::{
        Instant, Outcome, Parameters, Topology, chart::Chart, plan::Plan, trace::Event, trace::EventId, trace::Kind,
        trace::Sink,
    };
    use serde::{Serialize, de::DeserializeOwned};
    use std::{
        collections::BTreeMap, fmt::Debug, fmt::Display, hash::Hash, path::Path, path::PathBuf, str::FromStr,
        sync::Arc, time::Duration,
    };

    fn items() {
        variants! {
            Aligned { Events, Peers }
            Format { Perfetto, Shiviz, Graphml, Dot, Csv, Mermaid }
            DeleteError {
                NotFound { name: String }, Running { name: String }, Delete { folder: PathBuf, source: std::io::Error },
            }
            SeriesKind { Rate, Gauge, Count }
            Picture { Detail { events: Vec<Event>, messages: Vec<Message> }, Density(Density) }
            RecordError {
                Folder { path: PathBuf, source: Arc<std::io::Error> },
                Write { path: PathBuf, source: Arc<std::io::Error> }, TooLarge { path: PathBuf, bytes: u64 },
            }
            OpenError {
                NotFound { name: String, runs: PathBuf }, Read { path: PathBuf, source: std::io::Error },
                Malformed { path: PathBuf, why: String },
            }
            Mode { Sim, Processes, Cluster, Reporter }
            State { Running, Ended, Interrupted }
        }
        methods! {
            Aligned { name(Aligned) -> &'static str }
            Events {
                place(&Events) -> Place; passed(&Events) -> u64; peek_time(&mut Events) -> Option<Instant>;
                next_into(&mut Events, &mut Event) -> Option<Result<(), ReadError>>;
            }
            Place { count(&Place) -> u64 }
            Format { name(Format) -> &'static str; extension(Format) -> &'static str }
            Link { messages(&Link) -> u64 }
            Listed { read(String, PathBuf) -> Listed }
            Meter {
                add(&mut Meter, &Event); close(&mut Meter); events(&Meter) -> u64; up(&Meter) -> u64;
                done(&Meter) -> u64; metrics(&mut Meter, usize, Option<Instant>) -> Metrics; of(&Run) -> Meter;
            }
            Metrics { to_csv(&Metrics) -> String }
            Charts { complete(&mut Charts, &Chart) }
            ChartsSoFar { read(&mut ChartsSoFar, &Run) -> Charts }
            Pattern { of(Part) -> Pattern; parse(&str) -> Result<Pattern, PatternError> }
            PatternError { example() -> &'static str }
            SearchQuery { new(Pattern) -> SearchQuery }
            SeenChart { publish(&mut SeenChart, &Chart) }
            Recorder {
                create(&Path, RunFile) -> Result<Recorder, RecordError>; folder(&Recorder) -> &Path;
                file(&Recorder) -> &RunFile; error(&Recorder) -> Option<RecordError>; publish(&mut Recorder, &Chart);
                describe(&mut Recorder, &RunFile); dropped(&Recorder) -> u64;
                finish(Recorder, RunFile) -> Result<RunFile, RecordError>;
            }
            Run {
                charts(&Run, Option<Instant>) -> Charts; cone(&Run, EventId) -> Option<Cone>;
                find(&Run, &[EventId]) -> Vec<Event>; link_times(&Run, u32, u32, Instant) -> [LinkTimes; 2];
                search(&Run, &SearchQuery) -> Found; spacetime(&Run, &SpacetimeQuery) -> Spacetime;
                open(&str, &Path) -> Result<Run, OpenError>; named(&str, &Path) -> Result<Run, OpenError>;
                at(&Path) -> Result<Run, OpenError>; refresh(&mut Run) -> Result<Option<Instant>, OpenError>;
                file(&Run) -> &RunFile; folder(&Run) -> &Path; damage(&Run) -> &[Damage]; len(&Run) -> u64;
                is_empty(&Run) -> bool; events(&Run) -> Events; events_from(&Run, &Place) -> Events;
            }
            Build { this() -> Build }
            Machine { this() -> Machine }
            Mode { name(Mode) -> &'static str }
            RunFile { parse(&[u8]) -> Result<RunFile, String> }
            State { name(State) -> &'static str }
            Summary { of(&Run) -> Summary; count(&Summary, Kind) -> u64 }
        }
        fields! {
            Comparison { aligned: Aligned, same: u64, difference: Option<Difference>, notes: Vec<String> }
            Difference { n: u64, left: Option<Event>, right: Option<Event>, before: Vec<Event> }
            Exported { events: u64, notes: Vec<String> }
            Link { from: u64, to: u64, sent: u64, delivered: u64, dropped: u64, bytes: u64 }
            Histogram {
                id: String, name: String, unit: &'static str, buckets: Vec<(f64, f64, u64)>, p50: f64, p90: f64,
                p99: f64, min: f64, max: f64, mean: f64, n: u64,
            }
            Metrics {
                from: f64, to: f64, dt: f64, events: u64, series: Vec<Series>, histograms: Vec<Histogram>,
                notes: Vec<String>,
            }
            Series {
                id: String, name: String, unit: &'static str, group: &'static str, kind: SeriesKind,
                values: Vec<Option<f64>>, peak: Option<f64>, mean: Option<f64>,
            }
            Charts { charts: Vec<SeenChart>, peers: BTreeMap<u32, Vec<(String, String)>> }
            Cone { event: Event, past: Frontier, future: Frontier, path: Vec<Event>, is_path_cut: bool }
            Density {
                columns: usize, rows: Vec<Vec<u32>>, messages: Vec<Message>, messages_of: u64, marks: Vec<Event>,
                marks_of: u64,
            }
            Follow { part: Part, is_absent: bool, within: Option<Duration>, on_any_peer: bool }
            Found { results: Vec<(Event, Option<Event>)>, more: bool, next: Option<EventId>, scanned: u64 }
            Frontier { peers: Vec<(u32, u64)>, events: u64 }
            LinkTimes { sent: u64, delivered: u64, lost: u64, took: Option<Took> }
            Message {
                sent: EventId, end: Option<EventId>, from: u32, to: u32, sent_at: Instant, ended_at: Option<Instant>,
                kind: String, is_lost: bool, bytes: u64,
            }
            Pattern { first: Part, second: Option<Follow> }
            PatternError { column: u32, why: String }
            SeenChart {
                name: String, initial: Option<String>, states: Vec<SeenState>, transitions: Vec<SeenTransition>,
            }
            SeenState { name: String, parent: Option<String>, peers_now: u64, entered: u64 }
            SeenTransition { from: String, to: String, count: u64, triggers: Vec<(String, u64)> }
            Spacetime {
                from: Instant, to: Instant, total: u64, total_all: u64, peers: Vec<u32>, hidden_peers: u32,
                quiet_peers: u32, picture: Picture,
            }
            Took { measured: u64, least: Duration, median: Duration, most: Duration }
            Damage { file: String, why: String }
            ReadError { path: PathBuf, why: String }
            Activity { step_s: f64, sent: Vec<u64>, delivered: Vec<u64>, dropped: Vec<u64>, done: Vec<u64> }
            FaultLine { at_s: f64, peer: u64, kind: Kind, name: String, text: String }
            MessageCount { sent: u64, delivered: u64, dropped: u64, bytes: u64 }
            Slow { peer: u64, done_s: Option<f64> }
            Summary {
                events: u64, notes: Vec<String>, peers: u64, done: u64, last_s: f64, first_delivery_s: Option<f64>,
                last_delivery_s: Option<f64>, kinds: Vec<(Kind, u64)>, messages: BTreeMap<String, MessageCount>,
                lost: BTreeMap<String, u64>, targets: BTreeMap<String, TargetCount>, faults: Vec<FaultLine>,
                top_links: Vec<Link>, links: u64, slowest: Vec<Slow>, activity: Activity,
            }
            TargetCount {
                met: u64, peers: u64, value: u64, goal: u64, first_met_s: Option<f64>, last_met_s: Option<f64>,
            }
        }
        functions! {
            compare(&Run, &Run) -> Comparison;
            export(&Run, Format, &mut dyn std::io::Write) -> std::io::Result<Exported>; fuzz_pattern(&[u8]);
            fuzz_read(&[u8]); delete(&str, &Path) -> Result<(), DeleteError>; folders(&Path) -> Vec<(String, PathBuf)>;
            list(&Path) -> Vec<Listed>; report(&Run) -> String;
        }
        constants! {
            Format::ALL: [Format; 6]; COLUMNS_USUAL: usize; COLUMNS_MAX: usize; EVENTS_SHOWN_MAX: usize;
            FIND_MAX: usize; LINK_TIMES_MAX: usize; PATH_MAX: usize; PATTERN_BYTES_MAX: usize; RESULTS_MAX: usize;
            ROWS_MAX: usize; SCANNED_MAX: u64; RunFile::FORMAT: u32; RunFile::CHARTS_MAX: usize;
            RunFile::BYTES_MAX: u64;
        }
        literals! {
            UnknownFormat { name: String }
            Listed { name: String, folder: PathBuf, run: Result<RunFile, String> }
            Part { kind: Option<Kind>, name: Option<String>, texts: Vec<String>, peer: Option<u32>, other: Option<u32> }
            SearchQuery {
                pattern: Pattern, from: Option<Instant>, to: Option<Instant>, cause: Option<EventId>,
                after: Option<EventId>, limit: usize,
            }
            SpacetimeQuery {
                from: Option<Instant>, to: Option<Instant>, columns: usize, peers: Vec<u32>, rows: usize, fold: bool,
                kinds: Vec<Kind>, limit: usize,
            }
            Build { version: String, profile: String, commit: Option<String> }
            Machine { os: String, arch: String, cpus: u32 }
            Messages { sent: u64, delivered: u64, dropped: u64, bytes: u64 }
            Parent { run: String, at_s: f64 }
            RunFile {
                format: u32, name: String, experiment: String, title: String, protocol: String, community: String,
                values: serde_json::Value, parameters: Parameters, seed: u64, mode: Mode, threads: u32, peers: u32,
                topology: Topology, plan: Plan, time_limit_s: Option<f64>, stop: String, source: String, build: Build,
                host: Machine, started: String, state: State, outcome: Option<Outcome>, virtual_seconds: f64,
                wall_seconds: f64, events: u64, messages: Messages, targets: BTreeMap<String, Target>,
                digest: Option<String>, pids: Vec<u32>, trace_events: u64, trace_dropped: u64,
                trace_bytes_max: Option<u64>, trace_forgotten: u64, peak_memory_bytes: Option<u64>,
                error: Option<String>, parent: Option<Parent>, checks: Vec<String>, violations: Vec<Violation>,
                by_hand: u32, charts: Vec<Chart>,
            }
            Target { met: u64, peers: u64 }
            Violation { property: String, at_s: f64, event: Option<EventId>, peer: u32, text: String }
        }
        implements! {
            Aligned, SeriesKind: Copy + Debug + Eq + Send + Serialize + Sync;
            Comparison, Difference, Cone, Density, Message, Picture, Spacetime: Clone + Debug + PartialEq + Send + Sync;
            Events: Iterator + Send + Sync; Place, Frontier, LinkTimes: Clone + Debug + Default + Eq + Send + Sync;
            Exported, Follow, SearchQuery, Took, Damage: Clone + Debug + Eq + Send + Sync;
            Format: Copy + Debug + Display + Eq + FromStr + Hash + Send + Sync;
            UnknownFormat, PatternError: Clone + Eq + Send + Sync + std::error::Error;
            Link, MessageCount: Copy + Debug + Default + Eq + Send + Serialize + Sync;
            DeleteError, OpenError, ReadError: Send + Sync + std::error::Error;
            Listed, Run: Clone + Debug + Send + Sync;
            Histogram, Metrics, Series, FaultLine, Summary: Clone + Debug + PartialEq + Send + Serialize + Sync;
            Meter: Clone + Debug + Default + Send + Sync;
            Charts, Found, SeenChart, SeenState, SeenTransition, SpacetimeQuery: Clone + Debug + Default +
                PartialEq + Send + Sync;
            ChartsSoFar: Default + Send + Sync; Part: Clone + Debug + Default + Display + Eq + Send + Sync;
            Pattern: Clone + Debug + Display + Eq + Send + Sync; RecordError: Clone + Send + Sync + std::error::Error;
            Recorder: Send + Sink + Sync;
            Build, Machine: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Messages, Target: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Mode, State: Copy + Debug + DeserializeOwned + Display + Eq + Hash + Send + Serialize + Sync;
            Parent, Violation: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            RunFile: Clone + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Activity: Clone + Debug + Default + PartialEq + Send + Serialize + Sync;
            Slow: Copy + Debug + PartialEq + Send + Serialize + Sync;
            TargetCount: Copy + Debug + Default + PartialEq + Send + Serialize + Sync;
        }
    }
}
