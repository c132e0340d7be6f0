//! Lists the services running on this machine, such as store servers and overlay trackers, and reports their status.

mod address;
mod discovery;
pub mod status;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use status::parse_address;

pub use address::{ServiceAddress, ServiceAddressError};
pub use discovery::{
    AnnounceError, Announcement, RunningService, ServiceKind, announcements, fuzz as fuzz_announcement, running,
};

/// Maximum number of manually added services; further ones are refused.
const NAMED_MAX: usize = 64;

/// Where a lab looks for services.
#[derive(Clone, Debug)]
pub struct ServiceOptions {
    /// Services added by address.
    pub named: Vec<NamedService>,
    /// The directories in which services announce themselves.
    pub announced: Vec<PathBuf>,
}

impl Default for ServiceOptions {
    /// Searches the current user's announcement directories, and starts without manually added services.
    fn default() -> Self {
        Self { named: Vec::new(), announced: announcements() }
    }
}

/// A service that the user added by address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedService {
    /// The kind of service.
    pub kind: ServiceKind,
    /// The service's HTTP address.
    pub address: ServiceAddress,
}

/// The lab's announcement directories and manually added services.
pub(super) struct Services {
    announced: Vec<PathBuf>,
    named: Mutex<Vec<NamedService>>,
    /// The file that keeps `named` for the next lab.
    file: PathBuf,
}

#[derive(Serialize)]
struct ServiceEntry {
    kind: ServiceKind,
    /// The first of `addresses`.
    address: ServiceAddress,
    addresses: Vec<ServiceAddress>,
    /// `pid`, `folder` and `about` come from the announcement file, and are `None` for a manually added service.
    pid: Option<u32>,
    folder: Option<PathBuf>,
    about: Option<String>,
}

impl Services {
    pub fn new(options: ServiceOptions, file: PathBuf) -> Self {
        let stored = std::fs::read(&file).unwrap_or_default();
        let mut named: Vec<NamedService> = serde_json::from_slice(&stored).unwrap_or_default();
        named.retain(|stored| options.named.iter().all(|given| given.address != stored.address));
        named.truncate(NAMED_MAX);
        named.extend(options.named);
        Self { announced: options.announced, named: Mutex::new(named), file }
    }

    fn store(&self, named: &[NamedService]) {
        if let Err(error) = crate::store(&self.file, &named) {
            tracing::warn!("the added services are lost when the lab exits: {}: {error}", self.file.display());
        }
    }

    /// Lists the announced services, then the manually added ones.
    fn known(&self) -> Vec<ServiceEntry> {
        let running = running(&self.announced);
        let named = self.named.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let is_announced = |at: &ServiceAddress| running.iter().any(|service| service.addresses.contains(at));
        let named = named.into_iter().filter(|named| !is_announced(&named.address)).map(ServiceEntry::from);
        let named: Vec<ServiceEntry> = named.collect();
        running.into_iter().filter_map(ServiceEntry::announced).chain(named).collect()
    }

    fn name(&self, new: NamedService) -> Result<(), ApiError> {
        let mut named = self.named.lock().unwrap_or_else(PoisonError::into_inner);
        named.retain(|known| known.address != new.address);
        if named.len() >= NAMED_MAX {
            let full = format!("the limit of {NAMED_MAX} watched services is reached");
            return Err(ApiError::conflict(full).next("stop watching one first"));
        }
        named.push(new);
        self.store(&named);
        Ok(())
    }

    fn forget(&self, at: ServiceAddress) -> Result<(), ApiError> {
        let mut named = self.named.lock().unwrap_or_else(PoisonError::into_inner);
        let before = named.len();
        named.retain(|other| other.address != at);
        if named.len() == before {
            let message = format!("{at} was not added manually: it was discovered, or is not watched");
            return Err(ApiError::conflict(message));
        }
        self.store(&named);
        Ok(())
    }
}

impl ServiceEntry {
    fn announced(service: RunningService) -> Option<Self> {
        let RunningService { kind, pid, folder, about, addresses } = service;
        let address = *addresses.first()?;
        Some(Self { kind, address, addresses, pid: Some(pid), folder, about: Some(about) })
    }
}

impl From<NamedService> for ServiceEntry {
    fn from(NamedService { kind, address }: NamedService) -> Self {
        Self { kind, address, addresses: vec![address], pid: None, folder: None, about: None }
    }
}

/// `GET /api/services`: all known services.
pub(super) async fn list(State(lab): State<Arc<Lab>>) -> Result<Json<Value>, ApiError> {
    let known = crate::blocking::run(move || lab.services.known()).await;
    let known = known.map_err(|panic| ApiError::internal(format!("internal error: {panic}")))?;
    Ok(Json(json!({ "services": known })))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct New {
    kind: ServiceKind,
    address: String,
}

/// `POST /api/services`: adds a service by its address, for services that the lab cannot discover.
pub(super) async fn watch(
    State(lab): State<Arc<Lab>>,
    new: Result<Json<New>, JsonRejection>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let Json(New { kind, address }) = new?;
    let address = parse_address(&address)?;
    lab.services.name(NamedService { kind, address })?;
    Ok((StatusCode::CREATED, Json(json!({ "address": address }))))
}

/// `DELETE /api/services/{address}`: removes a manually added service from the list, without stopping it.
pub(super) async fn forget(State(lab): State<Arc<Lab>>, Path(address): Path<String>) -> Result<Json<Value>, ApiError> {
    lab.services.forget(parse_address(&address)?)?;
    Ok(Json(json!({ "ok": true })))
}
