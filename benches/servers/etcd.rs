//! The etcd load generator, which sends JSON over HTTP.

use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::load::{Figures, Load};

/// Measures the server on this port. Returns `None` for pipelines, counters and hashes, which etcd lacks.
pub fn measure(port: u16, load: Load, calls: u64) -> Option<Figures> {
    let path = match load.call {
        "set" => "put",
        "get" => "range",
        _ => return None,
    };
    if load.pipeline > 1 {
        return None;
    }
    let url = format!("http://127.0.0.1:{port}/v3/kv/{path}");
    let each = calls / u64::from(load.clients);
    let begun = Instant::now();
    let clients: Vec<_> = (0..u64::from(load.clients))
        .map(|client| {
            let url = url.clone();
            std::thread::spawn(move || call(&url, client, each))
        })
        .collect();
    let mut spans: Vec<Duration> = clients.into_iter().flat_map(|client| client.join().unwrap()).collect();
    let per_second = spans.len() as f64 / begun.elapsed().as_secs_f64();
    spans.sort();
    Some(Figures { per_second, p99: spans[spans.len() * 99 / 100].as_secs_f64() * 1_000.0, cpu: None })
}

/// Makes one client's calls sequentially, and returns their latencies.
fn call(url: &str, client: u64, calls: u64) -> Vec<Duration> {
    let agent = ureq::Agent::from(ureq::Agent::config_builder().proxy(None).build());
    let (put, keys) = (url.ends_with("put"), super::keys());
    let one = |nth: u64| {
        let key = BASE64.encode(format!("key:{:012}", (nth * 7_919 + client * 104_729) % keys));
        let value = if put { r#","value":"eHh4""# } else { "" };
        let body = format!(r#"{{"key":"{key}"{value}}}"#);
        let begun = Instant::now();
        // Read the whole response, so that the connection can be reused.
        agent.post(url).send(body).unwrap().body_mut().read_to_string().unwrap();
        begun.elapsed()
    };
    (0..calls).map(one).collect()
}
