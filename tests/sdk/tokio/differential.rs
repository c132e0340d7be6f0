//! Runs seeded sequences of calls on the real kernel and on the simulated one, and compares every result.
//!
//! A property runs on the real kernel. The sockets talk only to each other, with small payloads that fill no buffer.

use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::mem::MaybeUninit;
use std::net::{Shutdown, SocketAddr};
use std::os::unix::fs::FileExt;

use rumormill_core::Rng;
use rumormill_tokio::{Cluster, Published, publish};
use socket2::{Domain, Socket, Type};

use crate::{faults, ms, passes};

const SEEDS: u64 = 150;
const CALLS: usize = 60;

fn shown(call: impl Debug, result: io::Result<impl Debug>) -> String {
    format!("{call:?} = {:?}", result.map_err(|error| (error.raw_os_error(), error.kind())))
}

fn compare(cluster: &mut Cluster, sequence: fn(Rng) -> Vec<String>) {
    faults(cluster, []);
    let all = move || Vec::from_iter((0..SEEDS).map(|seed| sequence(Rng::new(seed))));
    cluster.client("it", async move || {
        publish(&all());
        Ok(())
    });
    cluster.eventually("as_on_linux", move |states: &Published<Vec<Vec<String>>>| {
        let real = all();
        let failed = real.iter().flatten().filter(|line| line.contains("= Err")).count();
        assert!((1..=4).contains(&(5 * failed / (SEEDS as usize * CALLS))), "{failed} calls failed");
        for (seed, real) in real.iter().enumerate() {
            let simulated = &states["it"][seed];
            if let Some(index) = (0..real.len()).find(|&index| real[index] != simulated[index]) {
                return Err(format!("sequence {seed}: {:#?}\nsimulated: {}", &real[..=index], simulated[index]));
            }
        }
        Ok(())
    });
}

fn file_calls(mut rng: Rng) -> Vec<String> {
    let (folder, mut files) = (tempfile::tempdir().unwrap(), Vec::<File>::new());
    let call = |_| {
        let names =
            [(); 2].map(|()| *rng.choose(&["a", "a", "b", "b", "a/", "a/b", "a/c", "b/a", "a/../b", "a/b/c"]).unwrap());
        let [path, other] = names.map(|name| folder.path().join(name));
        let (kind, index, number) = (rng.below(20), rng.below(files.len().max(1) as u64) as usize, rng.below(12));
        let (mut data, call) =
            (vec![b'a' + kind as u8 + number as u8; number as usize % 5], (kind, index, number, names));
        match (kind, files.get_mut(index)) {
            (0, _) => shown(call, fs::create_dir(path)),
            (1, _) => shown(call, fs::remove_dir(path)),
            (2, _) => shown(call, fs::remove_file(path)),
            // With a final slash, the order of the checks depends on the version of Linux.
            (3 | 4, _) if !names.contains(&"a/") => shown(call, fs::rename(path, other)),
            (5, _) if !names[1].ends_with('/') => shown(call, fs::hard_link(path, other)),
            (6, _) => shown(call, fs::read(path)),
            (7, _) => {
                let list =
                    |entries: fs::ReadDir| entries.flatten().map(|it| (it.file_name(), it.path().is_dir())).collect();
                shown(call, fs::read_dir(path).map::<std::collections::BTreeSet<_>, _>(list))
            }
            (8 | 9, Some(file)) => shown(call, file.write(&data)),
            (10, Some(file)) => shown(call, file.read(&mut data).map(|length| &data[..length])),
            (11, Some(file)) => shown(call, file.write_at(&data, number)),
            (12, Some(file)) => shown(call, file.read_at(&mut data, number).map(|length| &data[..length])),
            (13, Some(file)) if file.metadata().unwrap().is_file() => {
                let offset = number as i64 - 6;
                shown(call, file.seek(if number % 2 == 0 { SeekFrom::End(offset) } else { SeekFrom::Current(offset) }))
            }
            (14, Some(file)) => shown(call, file.set_len(number)),
            (15, Some(file)) if number < 8 => shown(call, file.try_lock().map_err(Into::into)),
            (15, Some(_)) => shown(call, files.remove(index).flush()),
            _ => {
                let [read, write, append, truncate, create, new] =
                    [0.6, 0.8, 0.2, 0.2, 0.7, 0.1].map(|it| rng.chance(it));
                let mut options = File::options();
                options.read(read).write(write).append(append).truncate(truncate).create(create).create_new(new);
                shown((call, &options), options.open(path).map(|file| files.push(file)))
            }
        }
    };
    (0..CALLS).map(call).collect()
}

fn socket_calls(mut rng: Rng) -> Vec<String> {
    let socket =
        |kind| Socket::new(Domain::IPV4, kind, None).and_then(|it| it.set_nonblocking(true).map(|()| it)).unwrap();
    let loopback = SocketAddr::from(([127, 0, 0, 1], 0)).into();
    // These stay bound, so that no other process gets their ports. The second never listens.
    let fixed = [Type::STREAM, Type::STREAM, Type::DGRAM, Type::DGRAM, Type::DGRAM].map(socket);
    fixed.iter().try_for_each(|it| it.bind(&loopback)).and(fixed[0].listen(CALLS as i32)).unwrap();
    let (addresses, mut streams) = (fixed.each_ref().map(|it| it.local_addr().unwrap()), Vec::<Socket>::new());
    let call = |_| {
        let (kind, index, length) =
            (rng.below(20), rng.below(streams.len().max(1) as u64) as usize, 1 + rng.below(4) as usize);
        let (is_datagram, [one, other]) = (rng.chance(0.25), [(); 2].map(|()| 2 + rng.below(3) as usize));
        let (mut data, call) = (vec![kind as u8; length], (kind, index, length, is_datagram.then_some((one, other))));
        match (kind, if is_datagram { Some(&fixed[one]) } else { streams.get(index) }) {
            (0..=3, Some(mut it)) => shown(call, it.read(&mut data).map(|length| &data[..length])),
            (4, Some(it)) => shown(call, it.peek(&mut [MaybeUninit::uninit(); 9])),
            (5..=8, Some(it)) => shown(call, it.send_with_flags(&data, libc::MSG_NOSIGNAL)),
            (9, Some(it)) => shown(call, it.take_error().map(|error| error.map(|error| error.kind()))),
            (10, Some(it)) => shown(call, it.peer_addr().map(|peer| addresses.iter().position(|it| *it == peer))),
            (11, Some(it)) if is_datagram => shown(call, it.connect(&addresses[other])),
            (12, _) if is_datagram => shown(call, socket(Type::DGRAM).bind(&addresses[other])),
            (_, Some(it)) if is_datagram => shown(call, it.send_to(&data, &addresses[other])),
            (11 | 12, Some(it)) => {
                shown(call, it.shutdown([Shutdown::Read, Shutdown::Both, Shutdown::Write][length.min(3) - 1]))
            }
            (13 | 14, Some(it)) => {
                shown(call, it.set_linger((length == 1).then_some(ms(0))).map(|()| drop(streams.remove(index))))
            }
            (15..=17, _) => shown(
                call,
                fixed[0].accept().and_then(|(it, _)| {
                    it.set_nonblocking(true).and(it.set_tcp_nodelay(true)).map(|()| streams.push(it))
                }),
            ),
            _ => {
                streams.push(socket(Type::STREAM));
                let it = &streams[streams.len() - 1];
                shown(call, it.set_tcp_nodelay(true).and(it.connect(&addresses[usize::from(length == 1)])))
            }
        }
    };
    (0..CALLS).map(call).collect()
}

#[test]
fn file_calls_have_the_results_of_linux() {
    passes(|cluster| compare(cluster, file_calls));
}

#[test]
fn socket_calls_have_the_results_of_linux() {
    passes(|cluster| compare(cluster, socket_calls));
}
