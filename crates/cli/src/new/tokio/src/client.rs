//! A small HTTP client for JSON.

use std::error::Error;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::Request;
use hyper_util::client::legacy::{self, connect::HttpConnector};
use hyper_util::rt::TokioExecutor;
use serde::{Serialize, de::DeserializeOwned};

/// A pool of connections.
#[derive(Clone)]
pub struct Client(legacy::Client<HttpConnector, Body>);

impl Default for Client {
    fn default() -> Self {
        Self(legacy::Client::builder(TokioExecutor::new()).build_http())
    }
}

impl Client {
    /// Sends a request, and waits for at most a second for the response.
    pub async fn call<T: DeserializeOwned>(
        &self,
        method: &str,
        url: &str,
        body: impl Serialize,
    ) -> Result<T, Box<dyn Error>> {
        let request = Request::builder().method(method).uri(url).header("content-type", "application/json");
        let request = request.body(serde_json::to_vec(&body)?.into())?;
        let exchange = async {
            match self.0.request(request).await? {
                response if !response.status().is_success() => Err(response.status().to_string().into()),
                response => Ok(serde_json::from_slice(&to_bytes(Body::new(response.into_body()), 1024).await?)?),
            }
        };
        tokio::time::timeout(Duration::from_secs(1), exchange).await?
    }
}
