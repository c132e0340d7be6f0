//! Small tokio services that each have one ordinary bug, unless they are asked to be correct.

use std::cell::Cell;
use std::io::{Error, ErrorKind, Result};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use rumormill_tokio::Cluster;
use rumormill_tokio::plan::{FaultKind, Nemesis};
use rumormill_tokio::workload::{Counter, CounterOp, linearizable};
use tokio::fs::{File, OpenOptions};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const TIMEOUT: Duration = Duration::from_millis(400);
const LEASE: Duration = Duration::from_millis(200);

/// Sends some numbers on a new connection, and returns the one in reply.
async fn ask(host: &str, numbers: &[i64]) -> Result<i64> {
    let exchange = async {
        let mut stream = TcpStream::connect((host, 80)).await?;
        stream.write_all(&Vec::from_iter(numbers.iter().flat_map(|number| number.to_be_bytes()))).await?;
        stream.read_i64().await
    };
    tokio::time::timeout(TIMEOUT, exchange).await?
}

/// Handles each connection in a task of its own. An error closes the connection.
async fn serve<Handling>(handle: impl Fn(TcpStream) -> Handling) -> rumormill_tokio::Result
where
    Handling: Future<Output = Result<()>> + Send + 'static,
{
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        tokio::spawn(handle(listener.accept().await?.0));
    }
}

/// Adds the clients of a counter, which take turns among the hosts. A request is the amount to add, and 0 only reads.
fn add_clients(cluster: &mut Cluster, hosts: &'static [&str]) {
    cluster.clients::<Counter, _>(3, Cell::<usize>::default, async |calls, operation| {
        let host = hosts[calls.replace(calls.get() + 1) % hosts.len()];
        let amount = if let CounterOp::Add(amount) = operation { amount } else { 0 };
        Ok(ask(host, &[amount]).await?)
    });
    cluster.property(linearizable::<_, Counter>());
}

/// Leaves crashes out of the nemesis, for services that keep their state in memory.
fn spare_memory(cluster: &mut Cluster) {
    let mut nemesis = Nemesis::new(Duration::from_secs(5));
    nemesis.kinds.retain(|kind| *kind != FaultKind::Crash);
    cluster.nemesis = Some(nemesis);
}

/// A read fills the cache after it has released the total, so it can undo the invalidation of a write.
pub fn stale_fill(cluster: &mut Cluster, is_correct: bool) {
    static TOTAL: Mutex<i64> = Mutex::new(0);
    static CACHE: Mutex<Option<i64>> = Mutex::new(None);

    fn add(amount: i64, is_correct: bool) -> Option<i64> {
        if amount == 0
            && let Some(cached) = *CACHE.lock().ok()?
        {
            return Some(cached);
        }
        let mut guard = TOTAL.lock().ok()?;
        *guard += amount;
        let total = *guard;
        let _held = (is_correct || amount != 0).then_some(guard);
        *CACHE.lock().ok()? = (amount == 0).then_some(total);
        Some(total)
    }

    cluster.host("server", async move || {
        serve(|mut stream| async move {
            let total = add(stream.read_i64().await?, is_correct).ok_or(ErrorKind::Other)?;
            stream.write_i64(total).await
        })
        .await
    });
    add_clients(cluster, &["server"]);
    spare_memory(cluster);
}

/// The server replies before it has flushed its log.
pub fn early_reply(cluster: &mut Cluster, is_correct: bool) {
    cluster.host("server", async move || {
        let mut log = OpenOptions::new().create(true).read(true).append(true).open("log").await?;
        File::open(".").await?.sync_all().await?;
        // The log has a byte for each unit of the total. A power cut can leave zeros at its end.
        let mut bytes = Vec::new();
        log.read_to_end(&mut bytes).await?;
        log.sync_data().await?;
        let total: i64 = bytes.into_iter().map(i64::from).sum();
        let state = Arc::new(tokio::sync::Mutex::new((log, total)));
        serve(|mut stream| {
            let state = Arc::clone(&state);
            async move {
                let amount = stream.read_i64().await?;
                let (log, total) = &mut *state.lock().await;
                *total += amount;
                log.write_u8(u8::try_from(amount).map_err(Error::other)?).await?;
                if is_correct {
                    log.sync_data().await?;
                }
                let replied = stream.write_i64(*total).await;
                log.sync_data().await.and(replied)
            }
        })
        .await
    });
    add_clients(cluster, &["server"]);
}

/// The total, and the front end that may cache it until a time.
struct Store {
    total: i64,
    holder: i64,
    until: Instant,
}

impl Store {
    /// Renews the lease for a front end and adds an amount, unless the other one has the lease.
    fn add(&mut self, front_end: i64, amount: i64) -> Option<i64> {
        if self.holder != front_end && Instant::now() < self.until {
            return None;
        }
        *self = Self { total: self.total + amount, holder: front_end, until: Instant::now() + LEASE };
        Some(self.total)
    }
}

/// A front end's copy of the total, with both clocks' times at which it was asked for.
type Cached = Option<(i64, Instant, SystemTime)>;

async fn read_through(cache: &mut Cached, front_end: i64, amount: i64, is_correct: bool) -> Result<i64> {
    // A write empties the cache too, since its outcome may stay unknown.
    if let Some((total, monotonic, wall)) = cache.take()
        && amount == 0
    {
        // Half of the lease allows for clocks that drift.
        let is_valid = if is_correct { monotonic.elapsed() < LEASE / 2 } else { SystemTime::now() < wall + LEASE / 2 };
        if is_valid {
            *cache = Some((total, monotonic, wall));
            return Ok(total);
        }
    }
    let (monotonic, wall) = (Instant::now(), SystemTime::now());
    let total = ask("store", &[front_end, amount]).await?;
    *cache = Some((total, monotonic, wall));
    Ok(total)
}

/// A front end measures its lease by the wall clock, which can be set back.
pub fn wall_clock_lease(cluster: &mut Cluster, is_correct: bool) {
    cluster.host("store", async || {
        let store = Arc::new(tokio::sync::Mutex::new(Store { total: 0, holder: 0, until: Instant::now() }));
        serve(|mut stream| {
            let store = Arc::clone(&store);
            async move {
                let (front_end, amount) = (stream.read_i64().await?, stream.read_i64().await?);
                let total = store.lock().await.add(front_end, amount).ok_or(ErrorKind::ResourceBusy)?;
                stream.write_i64(total).await
            }
        })
        .await
    });
    for (front_end, name) in (1..).zip(["a", "b"]) {
        cluster.host(name, async move || {
            let cache = Arc::new(tokio::sync::Mutex::new(None));
            serve(|mut stream| {
                let cache = Arc::clone(&cache);
                async move {
                    let amount = stream.read_i64().await?;
                    let total = read_through(&mut *cache.lock().await, front_end, amount, is_correct).await?;
                    stream.write_i64(total).await
                }
            })
            .await
        });
    }
    add_clients(cluster, &["a", "b"]);
    spare_memory(cluster);
}

/// Each of two owners closes a session if it is the last. With `try_unwrap`, both can see the other.
pub fn last_owner(cluster: &mut Cluster, is_correct: bool) {
    cluster.client("client", async move || {
        let close = |session: Arc<String>| async move {
            if is_correct { Arc::into_inner(session).is_some() } else { Arc::try_unwrap(session).is_ok() }
        };
        let session = Arc::new(String::from("session"));
        let owners = [tokio::spawn(close(Arc::clone(&session))), tokio::spawn(close(session))];
        let mut closed = 0;
        for owner in owners {
            closed += u32::from(owner.await?);
        }
        assert_eq!(closed, 1, "nobody has closed the session");
        Ok(())
    });
}
