//! The route that explains a run's violations.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use serde_json::json;

use super::Lab;

/// Maximum number of violations that are explained.
const EXPLAINED_MAX: usize = 5;

/// `GET /api/runs/{id}/failure`: for each violation, its event, the peers involved and an HTML explanation.
pub(super) async fn failure(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
) -> Result<Response, super::error::ApiError> {
    lab.work(move |lab| {
        let run = lab.history.run(lab, &id)?;
        lab.history.answer(&run, "failure", || {
            let explained = run.file().violations.iter().take(EXPLAINED_MAX).map(|violation| {
                let explanation = run.explain(violation);
                let event = explanation.event.map(|event| event.0.to_string());
                json!({ "property": violation.property, "event": event, "peers": explanation.peers, "html": explanation.html })
            });
            Ok(json!({ "violations": explained.collect::<Vec<_>>() }))
        })
    })
    .await?
}
