//! Lets the lab join a network of statecharts and show its snoop messages as a live run.

use std::time::{Duration, SystemTime};

use rumormill_experiment::{Problem, Problems};
use rumormill_lab_server::networks::{
    JoinRequest, ListenFuture, Network as Joined, NetworkInfo, NetworkSink, Networks, RECORDED_MAX, SnoopMode,
};
use rumormill_mesh::{Keys, Network, SnoopEvent, TraceAdapter};

use super::address::Address;
use super::{NAME, TITLE};

/// Interval between checks for stopped charts.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Connects the lab (the web UI's server) to networks of remote statecharts.
pub(crate) struct Statecharts;

/// A statechart network that the lab can join.
pub(super) struct Charts {
    pub(super) place: Address,
    pub(super) networks: &'static [Network],
    pub(super) keys: Keys,
    /// Maximum size of the recording, in bytes.
    pub(super) recorded_max: u64,
}

impl Networks for Statecharts {
    fn find(&self, wanted: &JoinRequest) -> Result<Box<dyn Joined>, Problems> {
        let place =
            wanted.place.reveal().parse::<Address>().map_err(|error| Problem::field("place", error.to_string()));
        let keys = wanted.key.reveal().parse::<Keys>().map_err(|error| Problem::field("key", error.to_string()));
        match (place, keys) {
            (Ok(place), Ok(keys)) => {
                let (networks, recorded_max) = (networks(wanted.hears), RECORDED_MAX);
                Ok(Box::new(Charts { place, networks, keys, recorded_max }))
            }
            (place, keys) => Err(Problems(place.err().into_iter().chain(keys.err()).collect())),
        }
    }
}

impl Joined for Charts {
    fn about(&self) -> NetworkInfo {
        let place = if matches!(self.place, Address::Broker(_)) { "broker" } else { "joined_by" };
        let hears = match self.networks {
            [Network::Trace] => "trace",
            [Network::Spy] => "spy",
            _ => "trace and spy",
        };
        let management = self.place.management().map(|page| ("management", page));
        let facts = [(place, self.place.to_string()), ("hears", hears.into())].into_iter().chain(management).collect();
        NetworkInfo { name: NAME, title: TITLE, facts, recorded_max: self.recorded_max }
    }

    fn listen(self: Box<Self>, sink: NetworkSink) -> ListenFuture {
        Box::pin(async move { listen(&self, sink).await.map_err(|error| error.to_string()) })
    }
}

const fn networks(hears: SnoopMode) -> &'static [Network] {
    match hears {
        SnoopMode::Trace => &[Network::Trace],
        SnoopMode::Spy => &[Network::Spy],
        SnoopMode::Both => &[Network::Trace, Network::Spy],
    }
}

async fn listen(charts: &Charts, mut sink: NetworkSink) -> std::io::Result<()> {
    let (mut snoop, _folder) = charts.place.snoop(charts.networks, &charts.keys).await?;
    let mut adapter = TraceAdapter::new(sink.began());
    let mut check_timer = tokio::time::interval(CHECK_EVERY);
    loop {
        let event = tokio::select! {
            event = snoop.next() => event,
            _ = check_timer.tick() => {
                adapter.pass(SystemTime::now(), &mut sink);
                continue;
            }
        };
        let Some(event) = event else { return Ok(()) };
        if let SnoopEvent::Descriptor(descriptor, _) = &event {
            sink.publish(&descriptor.chart);
        }
        adapter.take(SystemTime::now(), &event, &mut sink);
    }
}
