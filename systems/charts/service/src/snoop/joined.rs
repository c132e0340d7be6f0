//! Networks of statecharts in the lab: what charts tell becomes a live run.

use std::time::{Duration, SystemTime};

use rumormill_experiment::{Problem, Problems};
use rumormill_lab_server::networks::{About, Ear, Hearing, Hears, Network as Joined, Networks, RECORDED_MAX, Wanted};
use rumormill_mesh::{Chronicle, Keys, Network, Told};

use super::place::Place;
use super::{NAME, TITLE};

/// How often somebody looks who is gone.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Networks of statecharts, for the lab.
pub(crate) struct Statecharts;

/// One that was found.
pub(super) struct Charts {
    pub(super) place: Place,
    pub(super) networks: &'static [Network],
    pub(super) keys: Keys,
    /// Bytes of the recording, at most.
    pub(super) recorded_max: u64,
}

impl Networks for Statecharts {
    fn find(&self, wanted: &Wanted) -> Result<Box<dyn Joined>, Problems> {
        let place = wanted.place.reveal().parse::<Place>().map_err(|error| Problem::field("place", error.to_string()));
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
    fn about(&self) -> About {
        let place = if matches!(self.place, Place::Broker(_)) { "broker" } else { "joined_by" };
        let hears = match self.networks {
            [Network::Trace] => "trace",
            [Network::Spy] => "spy",
            _ => "trace and spy",
        };
        let management = self.place.management().map(|page| ("management", page));
        let facts = [(place, self.place.to_string()), ("hears", hears.into())].into_iter().chain(management).collect();
        About { name: NAME, title: TITLE, facts, recorded_max: self.recorded_max }
    }

    fn hear(self: Box<Self>, ear: Ear) -> Hearing {
        Box::pin(async move { hear(&self, ear).await.map_err(|error| error.to_string()) })
    }
}

const fn networks(hears: Hears) -> &'static [Network] {
    match hears {
        Hears::Trace => &[Network::Trace],
        Hears::Spy => &[Network::Spy],
        Hears::Both => &[Network::Trace, Network::Spy],
    }
}

async fn hear(charts: &Charts, mut ear: Ear) -> std::io::Result<()> {
    let (mut snoop, _folder) = charts.place.look(charts.networks, &charts.keys).await?;
    let mut chronicle = Chronicle::new(ear.began());
    let mut look = tokio::time::interval(LOOK_EVERY);
    loop {
        let told = tokio::select! {
            told = snoop.next() => told,
            _ = look.tick() => {
                chronicle.pass(SystemTime::now(), &mut ear);
                continue;
            }
        };
        let Some(told) = told else { return Ok(()) };
        if let Told::Portrait(portrait, _) = &told {
            ear.publish(&portrait.chart);
        }
        chronicle.take(SystemTime::now(), &told, &mut ear);
    }
}
