//! A thermostat and two room sensors, running as three processes connected by direct links.
//!
//! `cargo run --release -p rumormill-mesh --example thermostat` starts all three and prints how to observe them from
//! another terminal. When a sensor exits, heating stops, because the room's temperature is then unknown.

use std::collections::BTreeMap;
use std::error::Error;
use std::pin::pin;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rumormill_charts::{Chart, Cx, Event, State};
use rumormill_core::Instant;
use rumormill_mesh::{Keys, Links, NetworkedChart, Settings};
use serde_json::{Value, json};

const ROOMS: [&str; 2] = ["kitchen", "study"];

/// The temperatures, in degrees Celsius, below which heating starts and above which it stops.
const WANTED: [f64; 2] = [19.0, 21.0];

/// Interval between measurements.
const TICK: Duration = Duration::from_millis(100);

/// A sensor that is silent for this long counts as failed.
const SILENCE: Duration = Duration::from_secs(2);

type Outcome = Result<(), Box<dyn Error>>;

/// The thermostat's data: each room's last temperature and when it arrived.
type Rooms = BTreeMap<String, (f64, Instant)>;

fn thermostat() -> Result<Chart<Rooms, Value>, Box<dyn Error>> {
    let read = |cx: &mut Cx<'_, Rooms, Value>, event: &Event<Value>| {
        if let (Some(room), Some(degrees)) = (event.payload["room"].as_str(), event.payload["degrees"].as_f64()) {
            cx.data.insert(room.into(), (degrees, cx.now()));
        }
    };
    let regulate = |cx: &mut Cx<'_, Rooms, Value>, _: &Event<Value>| {
        let now = cx.now();
        cx.data.retain(|_, (_, read)| now.since(*read) < SILENCE);
        let coldest = cx.data.values().map(|(degrees, _)| *degrees).fold(f64::INFINITY, f64::min);
        let _ = match coldest {
            _ if cx.data.len() < ROOMS.len() => cx.post("BLIND"),
            degrees if degrees < WANTED[0] => cx.post("COLD"),
            degrees if degrees > WANTED[1] => cx.post("WARM"),
            _ => Ok(()),
        };
    };
    let begin = |cx: &mut Cx<'_, Rooms, Value>| _ = cx.every(TICK, TICK, "JUDGE");
    let house = State::new("house").initial("idle").enter(begin).on("READING").hook(read).on("JUDGE").hook(regulate);
    let idle = State::new("idle").within("house").enter(|cx| _ = cx.transmit("room", "STOP")).on("COLD").go("heating");
    let heating = State::new("heating").within("house").enter(|cx| _ = cx.transmit("room", "HEAT"));
    let heating = heating.on("WARM").go("idle").on("BLIND").go("idle");
    Ok(Chart::build("thermostat").state(house).state(idle).state(heating).begin("house")?)
}

struct Room {
    name: String,
    degrees: f64,
    /// The temperature change per tick.
    change: f64,
}

fn sensor() -> Result<Chart<Room, Value>, Box<dyn Error>> {
    let measure = |cx: &mut Cx<'_, Room, Value>, _: &Event<Value>| {
        cx.data.degrees += cx.data.change;
        let reading = json!({"room": cx.data.name, "degrees": cx.data.degrees});
        let _ = cx.transmit("thermostat", Event::new("READING", reading));
    };
    let begin = |cx: &mut Cx<'_, Room, Value>| _ = cx.every(TICK, TICK, "MEASURE");
    let room = State::new("room").initial("cooling").enter(begin).on("MEASURE").hook(measure);
    let cooling =
        State::<Room, Value>::new("cooling").within("room").enter(|cx| cx.data.change = -0.2).on("HEAT").go("warming");
    let warming =
        State::<Room, Value>::new("warming").within("room").enter(|cx| cx.data.change = 0.3).on("STOP").go("cooling");
    Ok(Chart::build("sensor").state(room).state(cooling).state(warming).begin("room")?)
}

/// Returns the settings for a chart that publishes on both snoop networks.
fn settings(name: &str, links: Links, hears: &str, key: &str) -> Result<Settings, Box<dyn Error>> {
    let mut settings = Settings::new(name, links, hears, key.parse()?);
    (settings.trace, settings.spy) = (Some(key.parse()?), Some(key.parse()?));
    Ok(settings)
}

/// Starts a sensor as a child process, which exits when this one does.
fn start(room: &str, key: &str, join: &str) -> std::io::Result<Child> {
    Command::new(std::env::current_exe()?).args([room, key, join]).stdin(Stdio::piped()).spawn()
}

async fn run_thermostat() -> Outcome {
    let (folder, key) = (tempfile::tempdir()?, Keys::generate());
    let links = Links::open(folder.path(), ([127, 0, 0, 1], 0).into(), &[]).await?;
    let join = links.contact().to_string();
    println!("rumormill snoop trace --key {key} --join {join}");
    let node = NetworkedChart::start(&thermostat()?, Rooms::new(), settings("thermostat", links, "thermostat", &key)?);
    let sensors = ROOMS.map(|room| start(room, &key, &join));
    let mut state = node.state();
    // Reuse one listener: recreating it in each iteration could miss a Ctrl-C that coincides with a state change.
    let mut interrupted = pin!(tokio::signal::ctrl_c());
    loop {
        println!("{}", *state.borrow_and_update());
        tokio::select! {
            changed = state.changed() => changed?,
            _ = &mut interrupted => break,
        }
    }
    for sensor in sensors {
        // `wait` first closes the sensor's standard input, which makes it exit.
        sensor?.wait()?;
    }
    Ok(())
}

async fn run_sensor(name: &str, key: &str, join: &str) -> Outcome {
    let folder = tempfile::tempdir()?;
    let links = Links::open(folder.path(), ([127, 0, 0, 1], 0).into(), &[join.parse()?]).await?;
    let room = Room { name: name.into(), degrees: 20.0, change: 0.0 };
    let _node = NetworkedChart::start(&sensor()?, room, settings(name, links, "room", key)?);
    tokio::io::copy(&mut tokio::io::stdin(), &mut tokio::io::sink()).await?;
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [] => run_thermostat().await,
        [room, key, join] => run_sensor(room, key, join).await,
        _ => Err("it takes no arguments".into()),
    }
}
