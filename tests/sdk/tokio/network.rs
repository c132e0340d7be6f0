//! What a program sees of the network's faults.

use std::io::ErrorKind::{ConnectionRefused, ConnectionReset, NetworkUnreachable, TimedOut};

use rumormill_tokio::Result;
use rumormill_tokio::plan::{DiskFate, Fault, FaultKind, Nemesis};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket, lookup_host};
use tokio::time::{Instant, sleep, timeout};

use crate::{assert_about, faults, ms, passes, peer};

async fn echo() -> Result {
    let listener = TcpListener::bind("[::]:7").await?;
    loop {
        let (mut reader, mut writer) = listener.accept().await?.0.into_split();
        tokio::spawn(async move { tokio::io::copy(&mut reader, &mut writer).await });
    }
}

async fn ping(stream: &mut TcpStream) -> std::io::Result<u8> {
    stream.write_u8(1).await?;
    stream.read_u8().await
}

fn partition() -> Fault {
    Fault::Partition { groups: vec![peer(1)] }
}

#[test]
fn a_stream_arrives_whole_and_half_closes_whatever_happens_to_its_packets() {
    let summary = rumormill_tokio::explore(|cluster| {
        let kinds =
            vec![FaultKind::Loss, FaultKind::Delay, FaultKind::Duplicate, FaultKind::Partition, FaultKind::Pause];
        (cluster.nemesis, cluster.seeds, cluster.guided) =
            (Some(Nemesis { kinds, ..Nemesis::new(ms(2000)) }), 1..=30, false);
        cluster.host("echo", echo);
        cluster.client("client", async || {
            let (mut reader, mut writer) = TcpStream::connect("echo:7").await?.into_split();
            let (sent, mut received) = (Vec::from_iter((0..=250).cycle().take(600_000)), Vec::new());
            let write = async { writer.write_all(&sent).await.and(writer.shutdown().await) };
            // The reader starts late, so that every buffer fills up first.
            let read = async {
                sleep(ms(900)).await;
                reader.read_to_end(&mut received).await
            };
            tokio::try_join!(write, read)?;
            assert!(sent == received);
            Ok(())
        });
    });
    assert!(summary.unwrap().dropped > 30);
}

#[test]
fn a_reader_that_does_not_read_stops_the_writer() {
    passes(|cluster| {
        faults(cluster, []);
        cluster.host("slow", async || {
            let mut stream = TcpListener::bind("0.0.0.0:7").await?.accept().await?.0;
            sleep(ms(60_000)).await;
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await?;
            Ok(())
        });
        cluster.client("client", async || {
            let (mut stream, data, start) = (TcpStream::connect("slow:7").await?, vec![0; 1 << 20], Instant::now());
            let mut taken = 0;
            while let Ok(length) = timeout(ms(1000), stream.write(&data)).await {
                taken += length?;
            }
            // The reader's buffer keeps its 128 KiB, and the writer's grows to four times that. As on Linux, a socket is
            // writable only while a third of its buffer is free.
            assert!((469 << 10..=640 << 10).contains(&taken), "the two buffers took {taken}");
            stream.write_all(&data).await?;
            assert!((60..62).contains(&start.elapsed().as_secs()));
            Ok(())
        });
    });
}

#[test]
fn names_and_addresses_of_both_families_reach_their_hosts() {
    passes(|cluster| {
        faults(cluster, []);
        cluster.host("echo", echo);
        cluster.client("client", async || {
            assert!(lookup_host("Echo:7").await?.eq(["10.0.0.1:7".parse()?]) && lookup_host("nobody:7").await.is_err());
            for (address, local) in [("echo:7", "10.0.0.2"), ("[fd00::1]:7", "fd00::2")] {
                let (start, mut stream) = (Instant::now(), TcpStream::connect(address).await?);
                assert_eq!(ping(&mut stream).await?, 1);
                assert_about(start.elapsed(), 40);
                assert_eq!(stream.local_addr()?.ip().to_string(), local);
            }
            for (address, error) in
                [("echo:8", ConnectionRefused), ("localhost:7", ConnectionRefused), ("10.0.0.3:7", NetworkUnreachable)]
            {
                assert_eq!(TcpStream::connect(address).await.unwrap_err().kind(), error, "{address}");
            }
            tokio::task::spawn_local(echo());
            sleep(ms(100)).await;
            for address in ["localhost:7", "[::1]:7", "client:7"] {
                assert_eq!(ping(&mut TcpStream::connect(address).await?).await?, 1);
            }
            Ok(())
        });
    });
}

#[test]
fn a_partition_stalls_a_connection_until_it_heals_or_times_out() {
    passes(|cluster| {
        faults(cluster, [(100, partition()), (3000, Fault::Heal), (6000, partition())]);
        cluster.client_timeout = ms(2_000_000);
        cluster.host("echo", echo);
        cluster.client("client", async || {
            let (start, mut stream) = (Instant::now(), TcpStream::connect("echo:7").await?);
            sleep(ms(200)).await;
            // With a round trip of 20 ms, the retransmissions are 0.22, 0.66, 1.54 and 3.3 s after the first attempt.
            assert_eq!((ping(&mut stream).await?, start.elapsed().as_millis() / 100), (1, 35));
            sleep(ms(3000)).await;
            let start = Instant::now();
            assert_eq!(TcpStream::connect("echo:7").await.unwrap_err().kind(), TimedOut);
            assert_about(start.elapsed(), 127_000);
            let start = Instant::now();
            assert_eq!(ping(&mut stream).await.unwrap_err().kind(), TimedOut);
            assert_eq!((start.elapsed().as_secs_f64() / 60.0).round() as u32, 16);
            Ok(())
        });
    });
}

#[test]
fn a_crash_is_silent_until_data_or_a_keepalive_probe_meets_the_restarted_host() {
    passes(|cluster| {
        let restart = Fault::Restart { peers: peer(1), disk: DiskFate::Kept };
        faults(cluster, [(100, Fault::Crash { peers: peer(1) }), (200, restart)]);
        cluster.host("echo", echo);
        cluster.client("client", async || {
            let (mut plain, mut probing) = (TcpStream::connect("echo:7").await?, TcpStream::connect("echo:7").await?);
            socket2::SockRef::from(&probing).set_tcp_keepalive(&socket2::TcpKeepalive::new().with_time(ms(5000)))?;
            assert!(timeout(ms(4000), probing.read_u8()).await.is_err());
            assert_eq!(probing.read_u8().await.unwrap_err().kind(), ConnectionReset);
            assert!(timeout(ms(60_000), plain.read_u8()).await.is_err());
            assert_eq!(ping(&mut plain).await.unwrap_err().kind(), ConnectionReset);
            Ok(())
        });
    });
}

#[test]
fn datagrams_arrive_and_a_connected_socket_learns_of_a_closed_port() {
    passes(|cluster| {
        faults(cluster, []);
        cluster.host("echo", async || {
            let (socket, mut data) = (UdpSocket::bind("0.0.0.0:7").await?, [0; 3]);
            let (length, from) = socket.recv_from(&mut data).await?;
            Ok(_ = socket.send_to(&data[..length], from).await?)
        });
        // This one blocks its thread, and has no runtime.
        cluster.client("client", async || {
            let (socket, mut data) = (std::net::UdpSocket::bind("0.0.0.0:0")?, [0; 9]);
            socket.connect("echo:7").and(socket.set_read_timeout(Some(ms(500))))?;
            assert_eq!((socket.send(b"hello")?, socket.recv(&mut data)?, &data[..3]), (5, 3, &b"hel"[..]));
            assert_eq!(socket.recv(&mut data).unwrap_err().kind(), std::io::ErrorKind::WouldBlock);
            assert_eq!(socket.send(b"again").and(socket.recv(&mut data)).unwrap_err().kind(), ConnectionRefused);
            Ok(())
        });
    });
}

#[test]
fn a_reader_that_expects_each_write_in_one_piece_is_caught() {
    crate::fails(&["TCP splits a write", "client  gets `h` (from echo"], |cluster| {
        cluster.nemesis.iter_mut().for_each(|nemesis| nemesis.kinds = vec![FaultKind::Delay]);
        cluster.host("echo", echo);
        cluster.client("client", async || {
            let mut stream = TcpStream::connect("echo:7").await?;
            stream.write_all(b"hello").await?;
            assert_eq!(stream.read(&mut [0; 5]).await?, 5);
            Ok(())
        });
    });
}
