//! `rumormill store init`: creates a multi-host store, with one folder per host.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use rumormill_cli::{CommandResult, Exit, Failure, output, token};
use serde_json::json;

use super::args::InitArgs;
use crate::{CLUSTER_FILE, Cluster, DISK_FORMAT, MAX_PLACES, Place, Settings};

/// A host name as given on the command line, and its resolved address.
type Host<'a> = (&'a str, IpAddr);

pub(super) fn init(args: &InitArgs) -> CommandResult {
    let hosts = resolve(args).map_err(Failure::Input)?;
    // Nothing listens yet, so this only refuses `--open` together with a token.
    token::protect_listeners(None, &[], args.open.open)?;
    if args.dir.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(Failure::Input(anyhow::anyhow!("{} is not empty; choose a new folder", args.dir.display())));
    }
    rumormill_service::backup::restore_into(&args.dir, |folder| create(folder, &hosts, args))
        .map_err(Failure::Input)?;
    let count = args.hosts.len();
    let describe = |(index, (name, ip)): (usize, &Host<'_>)| {
        let address = |port| (index < count).then_some(SocketAddr::new(*ip, port));
        // Replicas are numbered first, then front ends, then spares.
        let number = index + 1 + if index < count { 0 } else { count };
        (args.dir.join(name), number, address(args.http_port), address(args.redis_port))
    };
    let hosts = hosts.iter().enumerate().map(describe);
    if args.json.json {
        let hosts = hosts
            .map(|(dir, number, http, redis)| json!({ "dir": dir, "number": number, "http": http, "redis": redis }));
        output::json(&json!({ "hosts": hosts.collect::<Vec<_>>() }));
        return Ok(Exit::Success);
    }
    for (dir, number, http, redis) in hosts {
        output::line(&match http.zip(redis) {
            Some((http, redis)) => format!("{}: replica {number}, http://{http}, redis://{redis}", dir.display()),
            None => format!("{}: spare {number}", dir.display()),
        });
    }
    let next = "\nmove each folder to its host, and run there: rumormill store serve --dir FOLDER";
    if args.open.open {
        output::line(&format!("{next} --open"));
    } else {
        output::line(&format!("{next}\nclients need the token in the file `token` of any of them"));
    }
    Ok(Exit::Success)
}

/// Resolves the replicas' hosts, followed by the spares' hosts.
fn resolve(args: &InitArgs) -> anyhow::Result<Vec<Host<'_>>> {
    ensure!(
        args.hosts.len().max(args.spares.len()) <= MAX_PLACES,
        "a store has at most {MAX_PLACES} replicas or spares"
    );
    let mut hosts: Vec<Host<'_>> = Vec::new();
    for name in args.hosts.iter().chain(&args.spares).map(|name| name.trim()) {
        let is_plain = name.chars().all(|letter| letter.is_alphanumeric() || ".-_:".contains(letter));
        let has_port = name.contains(':') && name.parse::<IpAddr>().is_err();
        ensure!(
            is_plain && !has_port && !name.is_empty() && !name.starts_with('.'),
            "{name:?} is not a host; write a name or an IP address, without a port"
        );
        let found =
            (name, 0).to_socket_addrs().with_context(|| format!("cannot resolve {name}; write its IP address"))?;
        let ip = found.map(|it| it.ip()).min_by_key(|ip| (ip.is_loopback(), ip.is_ipv6()));
        let ip =
            ip.filter(|ip| !ip.is_unspecified()).with_context(|| format!("{name} is not the address of one host"))?;
        for (other, known) in &hosts {
            ensure!(*known != ip, "{other} and {name} are the same host, {ip}");
            ensure!(known.is_ipv4() == ip.is_ipv4(), "{other} is {known} and {name} is {ip}; use IPv4 or IPv6 for all");
            if known.is_loopback() != ip.is_loopback() {
                let (name, ip) = if ip.is_loopback() { (name, ip) } else { (*other, *known) };
                bail!("{name} is {ip} here, which the other hosts cannot reach; write its IP address on their network");
            }
        }
        hosts.push((name, ip));
    }
    Ok(hosts)
}

fn create(folder: &Path, hosts: &[Host<'_>], args: &InitArgs) -> anyhow::Result<()> {
    ensure!(args.http_port != args.redis_port, "--http-port and --redis-port must differ");
    let (members, spares) = hosts.split_at(args.hosts.len());
    let mut numbers = 1..;
    let mut places = |hosts: &[Host<'_>], role: &str, port: u16| {
        let place = |((host, ip), number): (&Host<'_>, u32)| {
            let name = format!("{role}-{number}");
            let key = rumormill_net::Identity::load_or_create(&folder.join(host).join(&name))?.key();
            Ok(Place { number, key, address: (*ip, port).into(), folder: name.into(), http: None, redis: None })
        };
        hosts.iter().zip(&mut numbers).map(place).collect::<anyhow::Result<Vec<Place>>>()
    };
    let replicas = places(members, "replica", args.port)?;
    let mut front_ends = places(members, "front-end", args.port + 1)?;
    let spares = places(spares, "replica", args.port)?;
    for place in &mut front_ends {
        [place.http, place.redis] =
            [args.http_port, args.redis_port].map(|port| Some((place.address.ip(), port).into()));
    }
    let defaults = Settings::for_replicas(members.len() as u32);
    let lease_ms = args.lease.and_then(|lease| lease.0).map(|lease| lease.as_millis() as u64);
    let settings = Settings { ack: args.ack.unwrap_or(defaults.ack), lease_ms, ..defaults };
    super::create::check(&settings, members.len() as u32)?;
    let cluster = Cluster { replicas, front_ends, spares, settings, founded: false, disk_format: DISK_FORMAT };
    let token = token::current().map_or_else(token::generate, |given| Ok(given.into()))?;
    for (host, _) in hosts {
        cluster.write(&folder.join(host).join(CLUSTER_FILE))?;
        if !args.open.open {
            rumormill_fs::token::save(&folder.join(host), &token)?;
        }
    }
    Ok(())
}
