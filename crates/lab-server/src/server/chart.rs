//! The route that reports peers' statechart states and transitions.

use std::sync::Arc;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use rumormill_trace::{Charts, Run, SeenChart, SeenState, SeenTransition};
use serde::Deserialize;
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use super::recording_queries::{given, moment};

/// Maximum number of peers whose states are listed; the others are only counted.
const PEERS_MAX: usize = 10_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ChartParams {
    name: Option<String>,
    t: Option<String>,
}

/// `GET /api/runs/{id}/chart`: the run's statecharts at a given time.
pub(super) async fn chart(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<ChartParams>, QueryRejection>,
) -> Result<Response, ApiError> {
    let params = params?.0;
    let (name, until) = (given(&params.name).map(ToOwned::to_owned), moment("t", &params.t)?);
    lab.work(move |lab| {
        let run = lab.history.run(lab, &id)?;
        lab.history.answer(&run, &format!("chart {name:?} {until:?}"), || {
            let mut charts = until.map_or_else(|| lab.history.charts(&run), |until| run.charts(Some(until)));
            publish(lab, &run, &mut charts);
            run.file().charts.iter().for_each(|chart| charts.complete(chart));
            Ok(charts_json(&charts, name.as_deref()))
        })
    })
    .await?
}

/// Adds the protocol's statechart to `charts`, if the protocol is registered and publishes one.
fn publish(lab: &Lab, run: &Run, charts: &mut Charts) {
    let file = run.file();
    let Some(chart) = lab.workbench.registry.get(&file.protocol).and_then(|protocol| protocol.chart()) else { return };
    if let Some(seen) = charts.charts.iter_mut().find(|seen| seen.name == file.community) {
        seen.publish(&chart);
    } else if charts.charts.is_empty() {
        charts.charts.push(SeenChart::default());
        charts.charts[0].name.clone_from(&file.community);
        charts.charts[0].publish(&chart);
    }
}

fn charts_json(charts: &Charts, name: Option<&str>) -> Value {
    let selected = charts.charts.iter().filter(|chart| name.is_none_or(|name| chart.name == name));
    let peers: serde_json::Map<String, Value> =
        charts.peers.iter().take(PEERS_MAX).map(|(peer, states)| (peer.to_string(), json!(states))).collect();
    json!({
        "charts": selected.map(chart_json).collect::<Vec<_>>(),
        "peers": peers,
        "peers_of": charts.peers.len(),
    })
}

fn chart_json(chart: &SeenChart) -> Value {
    let state = |state: &SeenState| {
        json!({
            "name": state.name,
            "parent": state.parent,
            "peers_now": state.peers_now,
            "entered": state.entered,
        })
    };
    let transition = |transition: &SeenTransition| {
        json!({
            "from": transition.from,
            "to": transition.to,
            "count": transition.count,
            "trigger": transition.triggers.first().map(|(name, _)| name),
            "triggers": transition.triggers,
        })
    };
    json!({
        "name": chart.name,
        "initial": chart.initial,
        "states": chart.states.iter().map(state).collect::<Vec<_>>(),
        "transitions": chart.transitions.iter().map(transition).collect::<Vec<_>>(),
    })
}
