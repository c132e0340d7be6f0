//! One process of a store: a replica, front ends, or a replica together with the front ends that prefer it.

use std::path::Path;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};

use crate::cluster::Cluster;
use crate::front::FrontEnd;
use crate::replica::{Neighbors, OnDamage, Replica, ServeError};
use crate::supervisor::Ready;

/// The nodes of a store that run in this process. A front end calls the local replica directly, and fails over to
/// remote replicas if the local one refuses calls.
pub struct Process {
    replica: Option<(u32, Replica)>,
    front_ends: Vec<(u32, FrontEnd)>,
}

impl Process {
    /// Starts the nodes with these numbers. Must run within a [`LocalSet`](tokio::task::LocalSet). `folder` contains
    /// the cluster file. `founding` means that the store has never run before.
    ///
    /// # Errors
    /// If the cluster has no such replica or front end, or one of them cannot be started.
    pub async fn start(
        cluster: &Cluster,
        folder: &Path,
        (replica, front_ends): (Option<u32>, &[u32]),
        founding: bool,
    ) -> Result<Self, ServeError> {
        Self::start_with(cluster, folder, (replica, front_ends), (founding, OnDamage::Recover), false).await
    }

    /// Like [`Process::start`], but the caller chooses how to handle a damaged database, and whether the front ends
    /// are `open` to anyone.
    pub(crate) async fn start_with(
        cluster: &Cluster,
        folder: &Path,
        (replica, front_ends): (Option<u32>, &[u32]),
        how: (bool, OnDamage),
        open: bool,
    ) -> Result<Self, ServeError> {
        let neighbors = Neighbors::default();
        let mut process = Self { replica: None, front_ends: Vec::new() };
        if let Some(number) = replica {
            let started = Replica::start_with(cluster, folder, number, how, &neighbors).await?;
            process.replica = Some((number, started));
        }
        for &number in front_ends {
            let started = FrontEnd::start_with(cluster, folder, number, &neighbors, open).await?;
            process.front_ends.push((number, started));
        }
        Ok(process)
    }

    /// Returns each node's readiness report, starting with the replica's.
    #[must_use]
    pub fn ready(&self) -> Vec<Ready> {
        let pid = std::process::id();
        let replica = self.replica.iter().map(|(number, replica)| Ready {
            role: "replica".into(),
            number: *number,
            pid,
            address: replica.address(),
            http: None,
            redis: None,
        });
        let front_ends = self.front_ends.iter().map(|(number, front_end)| Ready {
            role: "front end".into(),
            number: *number,
            pid,
            address: front_end.address(),
            http: Some(front_end.http()),
            redis: Some(front_end.redis()),
        });
        replica.chain(front_ends).collect()
    }

    /// Stops all nodes gracefully, starting with the front ends.
    ///
    /// # Errors
    /// If one had already failed.
    pub async fn stop(&self) -> Result<(), ServeError> {
        for (_, front_end) in &self.front_ends {
            front_end.stop().await?;
        }
        match &self.replica {
            Some((_, replica)) => replica.stop().await,
            None => Ok(()),
        }
    }

    /// Waits until any node has stopped.
    ///
    /// # Errors
    /// If it stopped because of a failure.
    pub async fn ended(&self) -> Result<(), ServeError> {
        let replica = self.replica.iter().map(|(_, replica)| replica.ended().boxed_local());
        let all = replica.chain(self.front_ends.iter().map(|(_, front_end)| front_end.ended().boxed_local()));
        FuturesUnordered::from_iter(all).next().await.unwrap_or(Ok(()))
    }
}
