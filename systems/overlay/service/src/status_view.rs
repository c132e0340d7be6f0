//! The lab's HTTP route for a tracker. It returns the overlay's nodes and links, truncated to what the UI can display.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use rumormill_overlay_protocol::tracker::{Event, MemberState};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use axum::Router;
use axum::http::Method;
use axum::routing::get;
use rumormill_lab_server::server::status::{ApiError, Call, Client};

/// The response size limit, enough for 10,000 nodes with ten links each and their events.
const BYTES_MAX: u64 = 32 << 20;

pub(crate) fn routes() -> Router<Arc<Client>> {
    Router::new().route("/trackers/{address}", get(one))
}

/// Maximum numbers of nodes and of links sent to the lab's UI.
const NODES_MAX: usize = 1_000;
const LINKS_MAX: usize = 10_000;

/// Maximum numbers of events and of removed nodes sent to the lab's UI. The most recent are kept.
const EVENTS_MAX: usize = 400;
const GONE_MAX: usize = 100;

/// An event as (age in seconds, event, reporter if any).
type RecentEvent = (f64, Event, Option<String>);

/// An overlay as the tracker reports it.
#[derive(Debug, Deserialize)]
struct Overlay {
    nodes: Vec<Member>,
    links: Vec<Link>,
    gone: Vec<(String, f64, Vec<RecentEvent>)>,
    silence_s: f64,
}

#[derive(Debug, Deserialize)]
struct Member {
    node: String,
    standing: MemberState,
    silent_s: f64,
    incarnation: u64,
    reporters: Vec<String>,
    events: Vec<RecentEvent>,
}

#[derive(Debug, Deserialize)]
struct Link {
    source: String,
    target: String,
    cost_ms: f64,
}

/// An overlay as it is sent to the lab's UI.
#[derive(Debug, Serialize)]
struct OverlayView {
    /// The numbers of nodes, suspects and links before truncation.
    totals: Totals,
    /// The nodes: suspects first, then by address.
    nodes: Vec<Node>,
    /// The links, as (index of the source, index of the target, cost in milliseconds).
    links: Vec<(usize, usize, f64)>,
    /// Recently removed nodes with the seconds since their removal, newest first.
    gone: Vec<(String, f64)>,
    /// The events, newest first.
    log: Vec<LogEntry>,
    /// How many seconds a node may be silent before it is suspected.
    silence_s: f64,
}

#[derive(Debug, Serialize)]
struct Totals {
    nodes: usize,
    suspects: usize,
    links: usize,
}

#[derive(Debug, Serialize)]
struct Node {
    node: String,
    standing: MemberState,
    /// Seconds since the tracker last heard from the node.
    silent_s: f64,
    /// Number of times that the node has registered.
    incarnation: u64,
    /// The nodes that have reported this node as failed.
    reporters: Vec<String>,
}

#[derive(Debug, Serialize)]
struct LogEntry {
    ago_s: f64,
    node: String,
    event: Event,
    by: Option<String>,
}

/// `GET /api/trackers/{address}`: returns that tracker's overlay.
async fn one(State(client): State<Arc<Client>>, Path(address): Path<String>) -> Result<Json<Value>, ApiError> {
    let call = Call {
        server: "tracker",
        bytes_max: BYTES_MAX,
        method: Method::GET,
        path: "/v1/overlay".into(),
        body: String::new(),
    };
    client.status(&address, call, Overlay::view).await
}

impl Overlay {
    fn view(mut self) -> OverlayView {
        let is_suspect = |member: &Member| member.standing == MemberState::Suspect;
        let suspects = self.nodes.iter().filter(|member| is_suspect(member)).count();
        let totals = Totals { nodes: self.nodes.len(), suspects, links: self.links.len() };
        let log = self.log();
        self.nodes.sort_by_key(|member| !is_suspect(member));
        self.nodes.truncate(NODES_MAX);
        let links = self.links_between();
        self.gone.sort_by(|(_, one, _), (_, other, _)| one.total_cmp(other));
        let gone = self.gone.into_iter().take(GONE_MAX).map(|(node, ago, _)| (node, ago));
        OverlayView {
            totals,
            nodes: self.nodes.into_iter().map(Node::from).collect(),
            links,
            gone: gone.collect(),
            log,
            silence_s: self.silence_s,
        }
    }

    /// Merges all nodes' events, newest first. Omits link updates, since `silent_s` gives the age of the latest one.
    fn log(&mut self) -> Vec<LogEntry> {
        let living = self.nodes.iter_mut().map(|member| (&member.node, &mut member.events));
        let all = living.chain(self.gone.iter_mut().map(|(node, _, events)| (&*node, events)));
        let mut log: Vec<LogEntry> = all
            .flat_map(|(node, events)| {
                // Reverse the events, so that the stable sort keeps simultaneous ones newest first.
                let events = std::mem::take(events).into_iter().rev();
                let events = events.filter(|(_, event, _)| *event != Event::Update);
                events.map(|(ago_s, event, by)| LogEntry { ago_s, node: node.clone(), event, by })
            })
            .collect();
        log.sort_by(|one, other| one.ago_s.total_cmp(&other.ago_s));
        log.truncate(EVENTS_MAX);
        log
    }

    /// Returns the links between the nodes that remain after truncation.
    fn links_between(&self) -> Vec<(usize, usize, f64)> {
        let indices: BTreeMap<&str, usize> =
            self.nodes.iter().enumerate().map(|(index, member)| (&*member.node, index)).collect();
        let index_of = |node: &str| indices.get(node).copied();
        let links = self.links.iter();
        links
            .filter_map(|link| Some((index_of(&link.source)?, index_of(&link.target)?, link.cost_ms)))
            .take(LINKS_MAX)
            .collect()
    }
}

impl From<Member> for Node {
    fn from(member: Member) -> Self {
        let Member { node, standing, silent_s, incarnation, reporters, events: _ } = member;
        Self { node, standing, silent_s, incarnation, reporters }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(number: usize, standing: MemberState, events: Vec<RecentEvent>) -> Member {
        let node = format!("10.0.0.1:{number}");
        Member { node, standing, silent_s: 1.0, incarnation: 1, reporters: Vec::new(), events }
    }

    fn link(source: usize, target: usize) -> Link {
        Link { source: format!("10.0.0.1:{source}"), target: format!("10.0.0.1:{target}"), cost_ms: 20.5 }
    }

    #[test]
    fn events_of_all_nodes_are_merged_newest_first() {
        let past = vec![(90.0, Event::Register, None), (2.0, Event::Update, None)];
        let reported = vec![(80.0, Event::Register, None), (5.0, Event::Remove, Some("10.0.0.1:1".into()))];
        let gone = vec![(100.0, Event::Register, None), (7.0, Event::ProbeFail, None), (7.0, Event::Gone, None)];
        let nodes = vec![member(1, MemberState::Alive, past), member(2, MemberState::Suspect, reported)];
        let links = vec![link(1, 2), link(2, 1), link(1, 3)];
        let view = Overlay { nodes, links, gone: vec![("10.0.0.1:3".into(), 7.0, gone)], silence_s: 180.0 }.view();
        let log: Vec<_> = view.log.iter().map(|one| (&one.node[9..], one.event)).collect();
        let late = [("2", Event::Remove), ("3", Event::Gone), ("3", Event::ProbeFail)];
        let early = ["2", "1", "3"].map(|node| (node, Event::Register));
        assert_eq!(log, [late, early].concat());
        assert_eq!(view.log[0].by.as_deref(), Some("10.0.0.1:1"));
        assert_eq!(view.nodes[0].node, "10.0.0.1:2", "suspects come first");
        assert_eq!(view.links, [(1, 0, 20.5), (0, 1, 20.5)], "the link to a removed node is dropped");
        assert_eq!((view.totals.nodes, view.totals.suspects, view.totals.links), (2, 1, 3));
    }

    #[test]
    fn a_truncated_overlay_view_still_counts_all_nodes_and_links() {
        let nodes = (1..=5_000).map(|number| {
            let standing = if number == 4_000 { MemberState::Suspect } else { MemberState::Alive };
            member(number, standing, vec![(number as f64, Event::Register, None); 16])
        });
        let links = (1..=5_000).flat_map(|source| (1..=10).map(move |far| link(source, (source + far) % 5_000 + 1)));
        let gone = (1..=5_000).map(|number| (format!("10.0.0.2:{number}"), number as f64, Vec::new()));
        let overlay =
            Overlay { nodes: nodes.collect(), links: links.collect(), gone: gone.collect(), silence_s: 180.0 };
        let view = overlay.view();
        assert_eq!((view.totals.nodes, view.totals.links), (5_000, 50_000));
        assert_eq!((view.nodes.len(), &*view.nodes[0].node), (NODES_MAX, "10.0.0.1:4000"));
        assert!(serde_json::to_string(&view).unwrap().len() < 512 << 10, "half of what a page gets in a second");
    }
}
