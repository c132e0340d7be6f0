//! A HAR file as a source of requests: the services to which its URLs lead, and the credentials in it.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;

use serde::Serialize;
use serde_json::Value as Json;

use crate::error::{Error, Result};
use crate::host::ServiceHost;
use crate::node::Node;

/// The crate that sends the requests has a lower limit, so it sends none of a larger file.
const BYTES_MAX: u64 = 256 << 20;

#[derive(Clone, Serialize)]
pub(crate) struct Har {
    file: String,
    /// The service and the port to which each published port leads.
    ports: BTreeMap<u16, (String, u16)>,
}

/// Gives the file to the first service that publishes a port, since that can reach what a browser reaches.
pub(crate) fn add(file: &Path, services: &[&Node], hosts: &mut [ServiceHost]) -> Result<()> {
    let mut ports = BTreeMap::new();
    for service in services {
        for (published, target) in service.items_at("ports").iter().filter_map(published_port) {
            ports.insert(published, (service.key.clone(), target));
        }
    }
    let file = file.to_string_lossy().into_owned();
    let Some(host) = hosts.iter_mut().find(|host| ports.values().any(|(name, _)| *name == host.name)) else {
        let what = format!("no service publishes a port to which the requests of {file} could go");
        return Err(Error::new(None, what, "add for example `ports: [8000:8000]` to the service that answers them"));
    };
    host.har = Some(Har { file, ports });
    Ok(())
}

/// Returns the port on the machine and that in the container, unless Docker is to choose the former.
fn published_port(item: &Node) -> Option<(u16, u16)> {
    if item.is_map() {
        return Some((
            item.get("published")?.text().ok()?.parse().ok()?,
            item.get("target")?.text().ok()?.parse().ok()?,
        ));
    }
    let mut parts = item.text().ok()?.trim_end_matches("/tcp").rsplit(':');
    let target = parts.next()?.parse().ok()?;
    Some((parts.next()?.parse().ok()?, target))
}

/// Returns `None` for a file that will be refused when its requests are wanted.
pub(crate) fn read(path: &Path) -> Option<Json> {
    let file = File::open(path).ok().filter(|file| file.metadata().is_ok_and(|it| it.len() <= BYTES_MAX))?;
    serde_json::from_str(&rumormill_table::read_text(file).ok()?).ok()
}

/// Returns the parts of a file's requests that may have credentials, each with its name.
pub(crate) fn named_texts(document: &Json) -> Vec<(&str, &str)> {
    let mut texts = Vec::new();
    for entry in document["log"]["entries"].as_array().into_iter().flatten() {
        let request = &entry["request"];
        for text in [&request["url"], &request["postData"]["text"]] {
            texts.extend(text.as_str().map(|text| ("", text)));
        }
        for list in [&request["headers"], &request["postData"]["params"]] {
            for pair in list.as_array().into_iter().flatten() {
                texts.extend(pair["name"].as_str().zip(pair["value"].as_str()));
            }
        }
    }
    texts
}
