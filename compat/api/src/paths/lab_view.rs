//! The public API of `rumormill_lab` at fd13aca: view.

mod view {
    use rumormill_lab::view::{
        FOCUS_MAX, FRAME_BYTES_MAX, LABEL, RunLine, SharedView, State, View, Watcher, gauges, groups, links, log,
        names, peers, place, places, ranges, relations, timeline,
    };

    use rumormill_core::{Instant, Outcome, plan::Plan, plan::Timed, trace::Sink};
    use rumormill_lab::{view::log::Log, view::peers::Peers, view::timeline::Timeline};
    use rumormill_trace::{Messages, Parent, RunFile, Target};
    use serde::Serialize;
    use std::{collections::BTreeMap, fmt::Debug, sync::MutexGuard};

    fn items() {
        constants! { FRAME_BYTES_MAX: usize; FOCUS_MAX: usize; LABEL: &str; }
        literals! {
            RunLine {
                id: String, name: String, experiment: String, title: String, mode: String, seed: u64, peers: u32,
                state: State, outcome: Option<Outcome>, started: String, virtual_seconds: f64, wall_seconds: f64,
                events: u64, messages: Messages, targets: BTreeMap<String, Target>, digest: Option<String>,
                folder: Option<String>, pids: Vec<u32>, error: Option<String>, trace_dropped: u64, live: bool,
                parent: Option<Parent>, checks: Vec<String>, violations: Vec<_>, by_hand: u32,
            }
        }
        methods! {
            RunLine { recorded(&RunFile, String) -> RunLine; end(&mut RunLine, &RunFile) }
            SharedView { new(View) -> SharedView; lock(&SharedView) -> MutexGuard<View>; watch(&SharedView) -> Watcher }
            Watcher {
                hello(&Watcher) -> String; frame(&mut Watcher) -> Option<String>; focus(&Watcher, &[u32]);
                view(&Watcher) -> &SharedView;
            }
            View {
                new(RunLine) -> View; run(&View) -> &RunLine; peers(&View) -> &Peers; log(&View) -> &Log;
                timeline(&View) -> &Timeline; clock(&View) -> Instant; set_loading(&mut View, Option<f64>);
                set_clock(&mut View, Instant); set_plan(&mut View, &Plan); add_fault(&mut View, &Timed);
            }
        }
        enums! { State { Starting, Running, Ended } }
        implements! {
            RunLine: Clone + Debug + Send + Serialize + Sync; State: Copy + Debug + Eq + Send + Serialize + Sync;
            SharedView: Clone + Debug + Send + Sync; Watcher: Debug + Send + Sync; View: Debug + Send + Sink + Sync;
        }
    }

    fn generic_1<A1: FnOnce(&mut RunLine)>() {
        methods! { View { set_run(&mut View, A1) } }
    }
}

mod view_gauges {
    use rumormill_lab::view::gauges::{Change, GAUGES_MAX, Gauges};

    use std::fmt::Debug;

    fn items() {
        constants! { GAUGES_MAX: usize; }
        methods! {
            Gauges {
                set(&mut Gauges, u32, u8, u64) -> bool; leave_out(&mut Gauges); forget(&mut Gauges, u32);
                changes(&Gauges) -> u64; left_out(&Gauges) -> u64; since(&Gauges, u64) -> Vec<Change>;
            }
        }
        literals! { Change { number: u64, peerid: u32, name: u8, value: Option<u64> } }
        implements! { Gauges: Clone + Debug + Default + Send + Sync; Change: Copy + Debug + Eq + Send + Sync; }
    }
}

mod view_groups {
    use rumormill_lab::view::groups::{GROUPS_MAX, Group, Groups, PEERS_SHOWN_MAX, Share};

    use rumormill_lab::view::peers::Peers;
    use std::{fmt::Debug, ops::Range};

    fn items() {
        constants! { PEERS_SHOWN_MAX: u32; GROUPS_MAX: u32; }
        literals! { Group { peers: u32, up: u32, done: u32, met: u32, current: u64, goal: u64 } }
        methods! {
            Groups {
                new(u32) -> Groups; of(&Groups, u32) -> u32; members(&Groups, u32) -> Range<u32>;
                first_of(&Groups, u32) -> u32; size(&Groups) -> u32; count(&Groups) -> u32;
                get(&Groups, u32) -> Option<&Group>; change(&mut Groups, u32, Share, Share);
            }
            Share { of(&Peers, u32) -> Option<Share> }
        }
        implements! { Group, Share: Copy + Debug + Default + Eq + Send + Sync; Groups: Clone + Debug + Send + Sync; }
    }
}

mod view_links {
    use rumormill_lab::view::links::{LINKS_MAX, LinkId, Links, Mix, Traffic};

    use rumormill_core::Instant;
    use std::{fmt::Debug, hash::Hash, hash::Hasher, ops::AddAssign};

    fn items() {
        constants! { LINKS_MAX: usize; }
        methods! {
            LinkId { new(u32, u32, u8, u8) -> LinkId; parts(LinkId) -> (u32, u32, u8, u8) }
            Links {
                new(usize) -> Links; add(&mut Links, LinkId, Traffic); get(&Links, LinkId) -> Option<Traffic>;
                len(&Links) -> usize; is_empty(&Links) -> bool; bytes(&Links) -> usize; iter(&Links) -> _;
                drain_into(&mut Links, &mut Links); busiest(&Links, usize) -> Vec<(LinkId, Traffic)>;
                remove(&mut Links, LinkId); keep_busiest(&mut Links, usize);
            }
        }
        literals! { Traffic { sent: u64, bytes: u64, lost: u64, last: Instant } }
        fields! { Links { hidden: Traffic } }
        implements! {
            LinkId: Copy + Debug + Hash + Ord + Send + Sync;
            Traffic: AddAssign + Copy + Debug + Default + Eq + Send + Sync; Links: Clone + Debug + Send + Sync;
            Mix: Copy + Debug + Default + Hasher + Send + Sync;
        }
    }
}

mod view_log {
    use rumormill_lab::view::log::{ANSWER_MAX, Answer, Filter, LINES_MAX, Log, LogLine, Question};

    use rumormill_core::{trace::Event, trace::Kind};
    use serde::Serialize;
    use std::fmt::Debug;

    fn items() {
        constants! { LINES_MAX: usize; ANSWER_MAX: usize; }
        methods! {
            Log {
                push(&mut Log, &Event); last(&Log) -> Option<&Event>; seen(&Log) -> u64; is_cut(&Log) -> bool;
                newest(&Log, u64, usize) -> _; ask(&Log, &Filter, Option<u64>, usize) -> Answer;
            }
            Filter { lets_through(&Filter, &Event) -> bool }
            Question {
                new(Filter, Option<u64>, usize) -> Question; take(&mut Question, &Event); is_over(&Question) -> bool;
                answer(Question) -> Answer;
            }
        }
        literals! {
            Filter { kind: Option<Kind>, text: Option<String>, peer: Option<u64> }
            Answer { events: Vec<LogLine>, more: bool }
            LogLine {
                id: String, t: f64, peer: u64, community: String, kind: &'static str, other: Option<u64>, name: String,
                value: u64, goal: u64, bytes: u64, text: String, cause: Option<String>,
            }
        }
        implements! {
            Log: Debug + Default + Send + Sync; Filter: Clone + Debug + Default + Send + Sync;
            Answer: Debug + Default + Send + Serialize + Sync;
            LogLine: Clone + Debug + PartialEq + Send + Serialize + Sync; Question: Send + Sync;
        }
    }
}

mod view_names {
    use rumormill_lab::view::names::{NAMES_MAX, Names, OTHER};

    use std::fmt::Debug;

    fn items() {
        constants! { NAMES_MAX: usize; OTHER: &str; }
        methods! { Names { number(&mut Names, &str) -> u8; list(&Names) -> &[String] } }
        implements! { Names: Clone + Debug + Default + Send + Sync; }
    }
}

mod view_peers {
    use rumormill_lab::view::peers::{Peer, Peers, Progress, Reach, Status};

    use rumormill_lab::view::places::Places;
    use std::fmt::Debug;

    fn items() {
        enums! { Status { Waiting, Up, Crashed, Paused, Stopped } }
        literals! {
            Progress { target: u8, current: u64, goal: u64 }
            Peer { status: Status, done: bool, communities: _, targets: _ }
            Reach { met: u32, peers: u32 }
        }
        methods! {
            Progress { met(&Progress) -> bool }
            Peers {
                new(u32) -> Peers; count(&Peers) -> u32; get(&Peers, u32) -> Option<Peer>;
                status(&Peers, u32) -> Option<Status>; is_done(&Peers, u32) -> bool; targets(&Peers, u32) -> _;
                pid(&Peers, u32) -> Option<u32>; labels(&Peers) -> &[(u32, String)]; places(&Peers) -> &Places;
                set_place(&mut Peers, u32, &str) -> bool; reach(&Peers) -> &[Reach]; done(&Peers) -> u32;
                met(&Peers) -> u64; bytes(&Peers, Option<&Peers>) -> usize; grow(&mut Peers, u32);
                set_label(&mut Peers, u32, &str) -> bool; set_pid(&mut Peers, u32, u32) -> bool;
                set_status(&mut Peers, u32, Status) -> bool; set_paused(&mut Peers, u32, bool) -> bool;
                set_done(&mut Peers, u32) -> bool; join(&mut Peers, u32, u8) -> bool;
                is_member(&Peers, u32, u8) -> bool; set_progress(&mut Peers, u32, Progress) -> bool;
            }
        }
        implements! {
            Status, Reach: Copy + Debug + Default + Eq + Send + Sync; Progress: Copy + Debug + Eq + Send + Sync;
            Peer: Clone + Debug + Default + Eq + Send + Sync; Peers: Clone + Debug + Send + Sync;
        }
    }
}

mod view_place {
    use rumormill_lab::view::place::Place;

    use rumormill_lab::view::log::LogLine;
    use serde::Serialize;
    use std::fmt::Debug;

    fn items() {
        literals! { Place { t: f64, n: u64, of: u64, event: Option<LogLine>, speed: f64, live: bool } }
        implements! { Place: Clone + Debug + PartialEq + Send + Serialize + Sync; }
    }
}

mod view_places {
    use rumormill_lab::view::places::Places;

    use std::fmt::Debug;

    fn items() {
        methods! {
            Places {
                set(&mut Places, u32, &str) -> bool; moves(&Places) -> u64;
                since(&Places, u64) -> Vec<(u64, u32, f32, f32)>;
            }
        }
        implements! { Places: Clone + Debug + Default + Send + Sync; }
    }
}

mod view_ranges {
    use rumormill_lab::view::ranges::{Parts, Ranges};

    use std::{fmt::Debug, sync::Arc};

    fn items() {
        aliases! { Parts = Arc<[(f32, f32)]>; }
        methods! {
            Ranges {
                set(&mut Ranges, u32, &str); forget(&mut Ranges, u32); changes(&Ranges) -> u64;
                since(&Ranges, u64) -> Vec<(u64, u32, Parts)>;
            }
        }
        implements! { Ranges: Clone + Debug + Default + Send + Sync; }
    }
}

mod view_relations {
    use rumormill_lab::view::relations::{RELATED_LINKS_MAX, RELATIONS_MAX, Related, Relations, Total};

    use std::{fmt::Debug, sync::Arc};

    fn items() {
        constants! { RELATED_LINKS_MAX: usize; RELATIONS_MAX: u8; }
        methods! {
            Relations {
                new(u32, bool) -> Relations; set(&mut Relations, u32, u8, u64, &str); forget(&mut Relations, u32);
                grow(&mut Relations, u32); totals(&Relations) -> &[Total]; changes(&Relations) -> u64;
                since(&Relations, u64) -> Vec<Related>;
            }
        }
        literals! {
            Total { peers: u32, links: u64 }
            Related { number: u64, peerid: u32, name: u8, others: Arc<[u32]> }
        }
        implements! {
            Relations: Clone + Debug + Send + Sync; Total: Copy + Debug + Default + Eq + Send + Sync;
            Related: Clone + Debug + Eq + Send + Sync;
        }
    }
}

mod view_timeline {
    use rumormill_lab::view::timeline::{COLUMNS_MAX, Course, Mark, MarkKind, Timeline};

    use rumormill_core::{Instant, trace::Event};
    use serde::Serialize;
    use std::fmt::Debug;

    fn items() {
        constants! { COLUMNS_MAX: usize; }
        enums! { MarkKind { Violated, Fault, Crash, Restart, Note, Target, Done } }
        literals! {
            Mark { t: f64, kind: MarkKind, peer: u64, name: String, text: String, event: Option<String> }
            Course {
                dt: f64, sent: Vec<u64>, delivered: Vec<u64>, dropped: Vec<u64>, done: Vec<i64>, met: Vec<i64>,
                marks: Vec<Mark>, marks_hidden: u64,
            }
        }
        methods! {
            Timeline {
                add(&mut Timeline, &Event, i64, i64); target(&mut Timeline, &Event, u8, bool);
                done(&mut Timeline, &Event, bool); course(&Timeline, Instant, usize) -> Course;
            }
        }
        implements! {
            MarkKind: Copy + Debug + Ord + Send + Serialize + Sync;
            Mark, Course: Clone + Debug + PartialEq + Send + Serialize + Sync;
            Timeline: Clone + Debug + Default + Send + Sync;
        }
    }
}
