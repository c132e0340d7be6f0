//! Creates a store's folder: the cluster file, and a subfolder with a key for each replica and front end.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;
use std::time::Duration;

use crate::{CLUSTER_FILE, Cluster, DISK_FORMAT, Place, Settings};
use anyhow::{Context as _, bail};
use rumormill_net::Identity;
use rumormill_store_protocol::Ack;

use super::args::{Lease, UpArgs};
use super::ports::Ports;

const REPLICAS: u32 = 3;

const FRONT_ENDS: u32 = 1;

/// Maximum lease duration. It is bounded because an eviction waits for the lease to expire.
const MAX_LEASE_MS: u64 = 60_000;

/// Opens the store in `folder`, creating it if there is none.
pub(super) fn open(folder: &Path, args: &UpArgs, ports: &mut Ports) -> anyhow::Result<Cluster> {
    let file = folder.join(CLUSTER_FILE);
    let cluster = if file.exists() { resume(&file, args, ports)? } else { create(folder, args, ports)? };
    cluster.write(&file)?;
    Ok(cluster)
}

/// Resumes an existing store. The arguments may change its settings, but not its nodes.
fn resume(file: &Path, args: &UpArgs, ports: &mut Ports) -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::read(file)?;
    let existing = [&cluster.replicas, &cluster.front_ends, &cluster.spares].map(|places| places.len() as u32);
    let requested = [args.replicas, args.front_ends, args.spares];
    if requested.iter().zip(existing).any(|(new, old)| new.is_some_and(|new| new != old)) {
        let [replicas, front_ends, spares] = existing;
        bail!(
            "{} has {replicas} replicas, {front_ends} front ends and {spares} spares: omit these options, or choose \
             another folder with --dir",
            file.display(),
        );
    }
    // The spares count, because they may have been added.
    cluster.settings = settings(args, cluster.settings, existing[0] + existing[2])?;
    apply_client_addresses(&mut cluster, args)?;
    for place in [&cluster.replicas, &cluster.front_ends, &cluster.spares].into_iter().flatten() {
        [Some(place.address), place.http, place.redis].into_iter().flatten().for_each(|address| ports.keep(address));
    }
    reassign_node_ports(&mut cluster, ports)?;
    Ok(cluster)
}

/// Reassigns ports that another program has taken. This is safe because no node has started yet.
fn reassign_node_ports(cluster: &mut Cluster, ports: &mut Ports) -> anyhow::Result<()> {
    let Cluster { replicas, front_ends, spares, .. } = cluster;
    for place in [replicas, front_ends, spares].into_iter().flatten() {
        if UdpSocket::bind(place.address).is_err_and(|error| error.kind() == ErrorKind::AddrInUse) {
            place.address = ports.choose(any())?;
        }
    }
    Ok(())
}

/// Applies `--http` and `--redis` to the first front end. Fails if any client address is in use, as it is when the
/// store is already running.
fn apply_client_addresses(cluster: &mut Cluster, args: &UpArgs) -> anyhow::Result<()> {
    if let Some(first) = cluster.front_ends.first_mut() {
        for (place, wanted) in [(&mut first.http, args.http), (&mut first.redis, args.redis)] {
            if wanted.port() != 0 {
                *place = Some(wanted);
            }
        }
    }
    for front_end in &cluster.front_ends {
        for address in front_end.client_addresses() {
            let number = front_end.number;
            can_listen(address, "the address")
                .with_context(|| format!("front end {number} cannot listen; is this store running already?"))?;
        }
    }
    Ok(())
}

/// Returns the settings `before`, overridden by any that are given on the command line.
fn settings(args: &UpArgs, before: Settings, replicas: u32) -> anyhow::Result<Settings> {
    let span = |requested: Option<Duration>, before| requested.map_or(before, |span| span.as_millis() as u64);
    let settings = Settings {
        ack: args.ack.unwrap_or(before.ack),
        gossip_ms: span(args.gossip_every, before.gossip_ms),
        delta_ms: span(args.delta, before.delta_ms),
        busy_poll_us: args.busy_poll.map_or(before.busy_poll_us, |span| span.as_micros() as u64),
        overload: args.overload.unwrap_or(before.overload),
        lease_ms: args.lease.map_or(before.lease_ms, |Lease(lease)| lease.map(|lease| lease.as_millis() as u64)),
        ..before
    };
    if !(0.0..=1.0).contains(&settings.overload) {
        bail!("--overload {} is not between 0 and 1", settings.overload);
    }
    if settings.overload >= 1.0 && (args.sample || args.data.is_some()) {
        bail!("--overload 1: replicas that reject every call cannot import movies");
    }
    check(&settings, replicas).map(|()| settings)
}

/// Checks `--lease` and `--ack`.
pub(super) fn check(settings: &Settings, replicas: u32) -> anyhow::Result<()> {
    let least = settings.lease_least_ms();
    if settings.lease_ms.is_some_and(|lease| !(least..=MAX_LEASE_MS).contains(&lease)) {
        bail!("--lease must be between {least}ms, so that connected replicas always hold one, and {MAX_LEASE_MS}ms");
    }
    if let Ack::Replicas(more) = settings.ack
        && more >= replicas
    {
        bail!("--ack f+{more} needs at least {} replicas; there are {replicas}", more + 1);
    }
    Ok(())
}

fn create(folder: &Path, args: &UpArgs, ports: &mut Ports) -> anyhow::Result<Cluster> {
    let count = args.replicas.unwrap_or(REPLICAS);
    let mut defaults = Settings::for_replicas(count);
    // The movie servers take a rating while one replica is up, as those of the original project do.
    if args.sample || args.data.is_some() {
        defaults.ack = Ack::Fsync;
    }
    let settings = settings(args, defaults, count)?;
    for (wanted, option) in [(args.http, "--http"), (args.redis, "--redis")] {
        can_listen(wanted, option)?;
        ports.keep(wanted);
    }
    let counts = [count, args.front_ends.unwrap_or(FRONT_ENDS), args.spares.unwrap_or(0)];
    lay_out(folder, counts, [args.http, args.redis], settings, ports)
}

/// Creates a folder and a key for each node. The first front end gets `first_addresses` for HTTP and Redis.
pub(super) fn lay_out(
    folder: &Path,
    [count, front_end_count, spare_count]: [u32; 3],
    first_addresses: [SocketAddr; 2],
    settings: Settings,
    ports: &mut Ports,
) -> anyhow::Result<Cluster> {
    let place = |number: u32, name: String, ports: &mut Ports| -> anyhow::Result<Place> {
        let key = Identity::load_or_create(&folder.join(&name))?.key();
        Ok(Place { number, key, address: ports.choose(any())?, folder: name.into(), http: None, redis: None })
    };
    let replicas = (1..=count).map(|number| place(number, format!("replica-{number}"), ports));
    let replicas = replicas.collect::<anyhow::Result<Vec<Place>>>()?;
    let mut front_ends = Vec::new();
    for nth in 1..=front_end_count {
        let mut front_end = place(count + nth, format!("front-end-{nth}"), ports)?;
        let [http, redis] = if nth == 1 { first_addresses } else { [any(); 2] };
        front_end.http = Some(ports.choose(http)?);
        front_end.redis = Some(ports.choose(redis)?);
        front_ends.push(front_end);
    }
    let others = count + front_ends.len() as u32;
    let spares = (1..=spare_count).map(|nth| others + nth);
    let spares =
        spares.map(|number| place(number, format!("replica-{number}"), ports)).collect::<anyhow::Result<_>>()?;
    Ok(Cluster { replicas, front_ends, spares, settings, founded: false, disk_format: DISK_FORMAT })
}

pub(super) fn any() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, 0).into()
}

/// Checks that this address can be bound. With port 0, any port will do.
fn can_listen(wanted: SocketAddr, option: &str) -> anyhow::Result<()> {
    TcpListener::bind(wanted)
        .map(drop)
        .with_context(|| format!("cannot listen on {option} {wanted}; choose another address"))
}
