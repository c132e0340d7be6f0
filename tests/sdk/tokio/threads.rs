//! Races between the threads of one host. Each fails with its own text.

use std::sync::{Arc, Condvar, Mutex};
use std::thread;

use rumormill_tokio::Cluster;
use tokio::io::AsyncWriteExt;

/// Runs plain threaded code as the only client.
fn with_threads(cluster: &mut Cluster, code: impl Fn() + Copy + Send + Sync + 'static) {
    cluster.client("client", async move || Ok(tokio::task::spawn_blocking(code).await?));
}

/// A write to a `tokio::fs::File` returns before another thread has made it.
pub fn read_back(cluster: &mut Cluster, is_correct: bool) {
    cluster.client("client", async move || {
        let mut file = tokio::fs::File::create("upload").await?;
        file.write_all(b"x").await?;
        if is_correct {
            file.flush().await?;
        }
        assert_eq!(tokio::fs::read("upload").await?, b"x", "not yet written");
        Ok(())
    });
}

/// The last owner can go between the check and the upgrade.
pub fn weak_upgrade(cluster: &mut Cluster, is_correct: bool) {
    with_threads(cluster, move || {
        let session = Arc::new(String::from("session"));
        let weak = Arc::downgrade(&session);
        let owner = thread::spawn(move || drop(session));
        if weak.strong_count() > 0 {
            assert!(weak.upgrade().is_some() || is_correct, "gone after the check");
        }
        owner.join().expect("a drop does not panic");
    });
}

/// A condition variable may wake a thread that nobody has notified.
pub fn single_wait(cluster: &mut Cluster, is_correct: bool) {
    with_threads(cluster, move || {
        let (is_ready, changed) = (Mutex::new(false), Condvar::new());
        thread::scope(|scope| {
            let guard = is_ready.lock().expect("no other thread has run");
            scope.spawn(|| {
                *is_ready.lock().expect("the waiter does not panic first") = true;
                changed.notify_one();
            });
            let guard = if is_correct { changed.wait_while(guard, |it| !*it) } else { changed.wait(guard) };
            assert!(guard.is_ok_and(|it| *it), "woken too early");
        });
    });
}
