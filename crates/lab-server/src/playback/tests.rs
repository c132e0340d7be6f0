//! Tests of checkpoint placement and of the ordering of late events.

use std::path::PathBuf;
use std::time::Duration;

use rumormill_core::rng::mix;
use rumormill_core::trace::{Event, EventId, Kind, Sink};
use rumormill_core::{Instant, PeerId};
use rumormill_trace::{EventPosition, Mode, Recorder, Run, RunFile};

use super::*;
use crate::view::peers::Status;

fn event(peer: u32, count: u64, time_us: u64, kind: Kind) -> Event {
    let mut event =
        Event::new(EventId::new(peer, count), Instant::from_nanos(time_us * 1_000), PeerId(peer.into()), kind);
    event.name = "rumor".into();
    event.other = (kind == Kind::Sent).then_some(PeerId(u64::from(peer % 5 + 1)));
    event
}

fn recorder(runs: &tempfile::TempDir, mode: Mode) -> Recorder {
    let file = RunFile { experiment: "flood".into(), seed: 1, peers: 5, mode, ..RunFile::default() };
    Recorder::create(runs.path(), file).unwrap()
}

fn finish(recorder: Recorder) -> PathBuf {
    let (folder, file) = (recorder.folder().to_path_buf(), recorder.file().clone());
    recorder.finish(file).unwrap();
    folder
}

#[test]
fn checkpoints_are_bounded_and_evenly_spaced() {
    let runs = tempfile::tempdir().unwrap();
    let mut recorder = recorder(&runs, Mode::Sim);
    let events = 450_000_u64;
    for count in 0..events {
        recorder.event(&event((count % 5 + 1) as u32, count / 5, count, Kind::Sent));
    }
    let playback = Playback::new(Run::at(&finish(recorder)).unwrap());
    playback.read();
    let shared = playback.lock();
    let counts = shared.checkpoints.counts();
    assert!((40..=96).contains(&counts.len()), "{counts:?}");
    let gaps: Vec<u64> = counts.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(gaps.iter().all(|gap| (7_000..=10_000).contains(gap)), "{gaps:?}");
    for position in [0, 3_999, 8_000, 123_456, 449_999] {
        let time = Instant::from_nanos(position * 1_000);
        let before = shared.checkpoints.before_time(time);
        assert!(before.is_none_or(|before| before.time <= time && before.position.count() + 10_000 > position));
        let before = shared.checkpoints.before_count(position);
        assert!(before.is_none_or(|before| before.position.count() <= position));
        let (before, next) = shared.checkpoints.before_event(EventId::new((position % 5 + 1) as u32, position / 5));
        let start = before.map_or(0, |before| before.position.count());
        assert!(start <= position && next.is_none_or(|next| next > position), "{start} {position} {next:?}");
    }
}

#[test]
fn late_events_are_merged_in_time_order() {
    let runs = tempfile::tempdir().unwrap();
    let mut recorder = recorder(&runs, Mode::Processes);
    for count in 0..10_000 {
        recorder.event(&event((count % 5 + 1) as u32, count / 5, count, Kind::Sent));
    }
    let mut run = Run::at(recorder.folder()).unwrap();
    for _ in 0..200 {
        if run.len() == 10_000 {
            break;
        }
        std::thread::sleep(Duration::from_millis(50));
        run.refresh().unwrap();
    }
    let playback = Playback::new(run.clone());
    let mut watcher = playback.view.watch();
    let position = playback.read_from(&run, &EventPosition::default(), &mut Vec::new());
    assert_eq!(position.count(), 10_000);
    assert!(watcher.frame().unwrap().contains(r#""sent":10000"#));

    // Peer 3 was paused, so its start and crash are reported late.
    recorder.event(&event(3, 90_000, 4_500, Kind::Started));
    recorder.event(&event(3, 90_001, 9_000, Kind::Crashed));
    recorder.event(&event(4, 90_000, 20_000, Kind::Started));
    let folder = finish(recorder);
    let late = run.refresh().unwrap().unwrap();
    playback.set_run(run.clone());
    let position = playback.roll_back(late);
    assert_eq!(position.count(), 4_000, "the checkpoint before it");
    assert_eq!(playback.read_from(&run, &position, &mut Vec::new()).count(), 10_003);
    let view = playback.view.lock();
    let status = |peerid| view.peers().get(peerid).unwrap().status;
    assert_eq!((status(3), status(4), status(5)), (Status::Crashed, Status::Up, Status::Waiting));
    assert!(view.log().newest(0, usize::MAX).is_sorted_by_key(|event| event.time));
    assert_eq!(view.log().seen(), 10_003);
    drop(view);
    assert!(watcher.frame().unwrap().contains("hello"), "the page is reset");
    assert!(watcher.frame().unwrap().contains(r#""sent":10000"#));

    let again = Playback::new(Run::at(&folder).unwrap());
    again.read();
    assert_eq!(again.lock().checkpoints.counts(), playback.lock().checkpoints.counts());
}

/// Returns all frames that a newly connected browser client receives.
fn all_frames(view: &mut View) -> Vec<String> {
    let page = view.open();
    view.focus(page, &[0, 7, 999]);
    std::iter::from_fn(|| view.frame(page, None, false)).collect()
}

/// Returns the edges in these frames, sorted by link.
fn edges(frames: &[String]) -> Vec<Vec<u64>> {
    let frames = frames.iter().map(|frame| serde_json::from_str::<Value>(frame).unwrap());
    let mut edges: Vec<Vec<u64>> = frames
        .flat_map(|frame| serde_json::from_value::<Vec<Vec<u64>>>(frame["edges"].clone()).unwrap_or_default())
        .collect();
    edges.sort_unstable();
    edges
}

/// Records pseudo-random starts, sends, drops, progress and crashes of `peers` peers.
fn record_random_events(recorder: &mut Recorder, peers: u32, events: u64) {
    let mut counts = vec![0; peers as usize + 1];
    for number in 0..events {
        let random = mix(number);
        let peer = 1 + (random % u64::from(peers)) as u32;
        let kinds = [Kind::Started, Kind::Sent, Kind::Sent, Kind::Dropped, Kind::Progress, Kind::Done, Kind::Crashed];
        let mut event = event(peer, counts[peer as usize], number, kinds[(random >> 32) as usize % kinds.len()]);
        counts[peer as usize] += 1;
        event.community = ["flood", "storm"][(random >> 40) as usize % 2].into();
        event.name = ["rumor", "news"][(random >> 41) as usize % 2].into();
        event.other = Some(PeerId((random >> 16) % u64::from(peers) + 1));
        (event.value, event.goal, event.bytes) = ((random >> 42) % 4, 3, random >> 54);
        recorder.event(&event);
    }
}

#[test]
fn seeking_from_a_checkpoint_equals_replaying_from_the_start() {
    let runs = tempfile::tempdir().unwrap();
    let (peers, events) = (30_000, 60_000);
    let file = RunFile { experiment: "flood".into(), seed: 1, peers, mode: Mode::Sim, ..RunFile::default() };
    let mut recorder = Recorder::create(runs.path(), file).unwrap();
    record_random_events(&mut recorder, peers, events);
    let run = Run::at(&finish(recorder)).unwrap();
    let playback = Playback::new(run.clone());
    let mut early = playback.view.watch();
    let mut received: Vec<String> = std::iter::from_fn(|| early.frame()).collect();
    playback.read();
    received.extend(std::iter::from_fn(|| early.frame()));
    assert!(playback.lock().checkpoints.counts().len() > 10);

    for moment in (0..rumormill_test_kit::scaled(2, 10)).map(|number| mix(number) % (events + 1)).chain([events]) {
        let checkpoint = playback.lock().checkpoints.before_count(moment);
        let (mut view, mut rest) = match checkpoint {
            Some(checkpoint) => (checkpoint.view.snapshot(), run.events_from(&checkpoint.position)),
            None => (playback.initial_view(), run.events()),
        };
        while rest.passed() < moment {
            view.event(&rest.next().unwrap().unwrap());
        }
        let mut fresh = playback.initial_view();
        run.events().take(moment as usize).for_each(|event| fresh.event(&event.unwrap()));
        assert_eq!(all_frames(&mut view), all_frames(&mut fresh), "after {moment} events");
        let end = fresh.clock();
        assert_eq!(view.timeline().course(end, 500), fresh.timeline().course(end, 500));
        let ids = (1..=peers).flat_map(|peer| (0..4).map(move |count| EventId::new(peer, count)));
        assert!(ids.into_iter().all(|id| view.has_seen(id) == fresh.has_seen(id)));
        if moment == events {
            assert_eq!(all_frames(&mut playback.view.lock()), all_frames(&mut fresh), "the view at the end of loading");
            assert_eq!(edges(&received), edges(&all_frames(&mut fresh)), "a page that connected during loading");
        }
    }
}
