//! Saves a run, including its manual faults, as a new experiment.

use std::io;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use rumormill_core::Outcome;
use rumormill_trace::RunFile;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use crate::run_manager::Found;
use rumormill_experiment::{Experiment, Problem, Stop, Values, Written};
use rumormill_run::setup_of;

const NAME_MAX: usize = 60;

/// Maximum length of an experiment's title, in characters.
const TITLE_MAX: usize = 200;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct New {
    name: String,
    title: Option<String>,
    #[serde(default)]
    overwrite: bool,
}

/// `POST /api/runs/{id}/save`: saves the run as an experiment in the experiments directory.
pub(super) async fn save(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    new: Result<Json<New>, JsonRejection>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let Json(new) = new?;
    check(&new)?;
    lab.work(move |lab| {
        let file = match lab.manager.find(&id)? {
            Found::Live(run) => run.file().ok_or_else(|| ApiError::conflict("the run has not started yet"))?,
            Found::Recorded(playback) => playback.run().file().clone(),
        };
        let (path, source) = write(lab, &file, &new)?;
        Ok((StatusCode::CREATED, Json(json!({ "name": new.name, "file": path, "source": source }))))
    })
    .await?
}

fn check(new: &New) -> Result<(), ApiError> {
    let plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'_');
    let begins = new.name.bytes().next().is_some_and(|byte| byte.is_ascii_alphanumeric());
    if !begins || !new.name.bytes().all(plain) || new.name.len() > NAME_MAX {
        let message =
            format!("\"{}\" is not a valid experiment name", new.name.chars().take(NAME_MAX).collect::<String>());
        let next = format!("use at most {NAME_MAX} of a to z, 0 to 9, - and _, beginning with a letter or digit");
        return Err(Problem::field("name", message).next(next).into());
    }
    if new.title.as_ref().is_some_and(|title| title.chars().count() > TITLE_MAX) {
        return Err(Problem::field("title", format!("longer than {TITLE_MAX} characters")).into());
    }
    Ok(())
}

/// Writes the experiment and its latency matrix, if any. Returns the experiment's path and source.
fn write(lab: &Lab, file: &RunFile, new: &New) -> Result<(PathBuf, String), ApiError> {
    let gallery = &lab.workbench.gallery;
    let folder = gallery.home().ok_or_else(|| {
        ApiError::conflict("there is no folder of experiments to write to").next("start the lab with --experiments DIR")
    })?;
    let path = folder.join(format!("{}.star", new.name));
    if !new.overwrite && (path.exists() || gallery.find(&new.name).is_ok()) {
        let message = format!("the experiment \"{}\" already exists", new.name);
        return Err(ApiError::conflict(message).next("choose another name, or overwrite it"));
    }
    let (written, program) = (experiment(lab, file, new)?, lab.workbench.program_of_run(file)?);
    let Written { text, matrix } = program.iter().fold(written, |written, program| written.naming(program, folder));
    let failed = |path: &FilePath| {
        let path = path.display().to_string();
        move |error: io::Error| {
            ApiError::conflict(format!("{path}: cannot write: {error}")).next("start the lab with --experiments DIR")
        }
    };
    std::fs::create_dir_all(folder).map_err(failed(folder))?;
    // Write the matrix first, so that the experiment never refers to a missing file.
    if let Some((name, csv)) = matrix {
        if !new.overwrite && std::fs::read(folder.join(&name)).is_ok_and(|old| old != csv.as_bytes()) {
            return Err(
                ApiError::conflict(format!("{name} already exists")).next("choose another name, or overwrite it")
            );
        }
        rumormill_fs::replace(&folder.join(&name), &csv).map_err(failed(&folder.join(name)))?;
    }
    rumormill_fs::replace(&path, &text).map_err(failed(&path))?;
    // Check that the saved experiment loads.
    gallery.find(&new.name)?;
    Ok((path, text))
}

/// Converts the run to an experiment, including its manual faults. Its parameter values become the defaults.
fn experiment(lab: &Lab, file: &RunFile, new: &New) -> Result<Written, ApiError> {
    // Prefer the source stored in the recording. If that fails to load, as it does when it refers to a latency matrix
    // file, use the experiment of the same name in the gallery.
    let known = Experiment::read(&file.experiment, file.source.as_str(), None);
    let mut experiment = known.or_else(|_| lab.workbench.gallery.find(&file.experiment))?;
    if let Some(title) = new.title.as_deref().map(str::trim).filter(|title| !title.is_empty()) {
        experiment.title = title.into();
    }
    let mut setup = setup_of(file);
    if file.outcome == Some(Outcome::Stopped) && file.digest.is_some() && file.virtual_seconds > 0.0 {
        // The saved run ends where this one was stopped. What had to hold only in the end was never due.
        setup.stop =
            Stop { targets_met: false, time_limit: Duration::from_nanos((file.virtual_seconds * 1e9).round() as u64) };
        let mut properties = lab.workbench.protocol_of_run(file)?.properties();
        properties.retain(|property| property.of != "the end" && file.checks.iter().any(|name| name == property.name));
        experiment.check = properties.iter().map(|property| property.name.into()).collect();
    }
    let values: Values =
        file.values.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), value.clone())).collect();
    let by_hand = match file.by_hand {
        0 => String::new(),
        1 => ", with one manual fault".into(),
        many => format!(", with {many} manual faults"),
    };
    let head = format!(
        "Saved from run {} (seed {}, {}){by_hand}.\nTo repeat it: rumormill run {}",
        file.name, file.seed, file.mode, new.name
    );
    Ok(experiment.write(&head, &new.name, &values, &setup, Some(file.seed)))
}
