//! Additions to the public API of `rumormill_lab_server` in release 6e0076a.

mod root {
    use rumormill_lab_server::{compare, networks, reporter, server, view};
}

mod compare {
    use rumormill_lab_server::compare::{Asked, Compared, Difference, RUNS_MAX, SettingDiff, Total, compare};
}

mod networks {
    use rumormill_lab_server::networks::{
        About, Ear, Hearing, JoinError, JoinRequest, ListenFuture, Network, NetworkInfo, NetworkSink, Networks,
        RECORDED_MAX, Secret, SnoopMode, Wanted,
    };

    use std::pin::Pin;

    fn items() {
        implements! { JoinError: From<std::io::Error>; }
        let _: Option<&dyn Networks> = None;
        let _: Option<&dyn Network> = None;
        aliases! { ListenFuture = Pin<Box<dyn Future<Output = Result<(), String>>>>; }
    }
}

mod reporter {
    use rumormill_lab_server::reporter::{CLIENTS_MAX, RECORD_BYTES_MAX, fuzz_reporter};
}

mod server {
    use rumormill_lab_server::server::{
        AnnounceError, Announcement, LabOptions, LabStartError, NamedService, RunningService, RunsFull, ServeError,
        ServiceAddress, ServiceAddressError, ServiceKind, ServiceOptions, Serving, announcements, running_services,
        serve, status,
    };

    use rumormill_experiment::Problems;
    use rumormill_lab_server::server::status::ApiError;
    use rumormill_run::StartError;
    use std::net::SocketAddr;

    fn items() {
        aliases! {
            <ServiceAddress as TryFrom<SocketAddr>>::Error = ServiceAddressError;
            <ServiceAddress as TryFrom<String>>::Error = ServiceAddressError;
        }
        implements! {
            ServiceAddress: TryFrom<SocketAddr> + TryFrom<String>; String: From<ServiceAddress>;
            ApiError: From<LabStartError>; LabStartError: From<Problems> + From<RunsFull> + From<StartError>;
            LabStartError: From<RunsFull>;
        }
    }
}

mod server_status {
    use rumormill_lab_server::server::status::{ApiError, Call, Client, StatusView};

    use axum::{
        Json, Router, extract::rejection::JsonRejection, extract::rejection::QueryRejection, http::Method,
        http::StatusCode, response::IntoResponse,
    };
    use rumormill_experiment::{Problem, Problems};
    use rumormill_lab_server::server::LabStartError;
    use rumormill_run::{InjectError, rewind::RewindError};
    use rumormill_trace::{DeleteError, OpenError};
    use serde::{Serialize, de::DeserializeOwned};
    use serde_json::Value;
    use std::{fmt::Debug, sync::Arc};

    fn items() {
        literals! {
            StatusView { 0: fn() -> Router<Arc<Client>> }
            Call { server: &'static str, bytes_max: u64, method: Method, path: String, body: String }
        }
        implements! {
            StatusView, Client: Send + Sync;
            ApiError: Clone + Debug + From<DeleteError> + From<InjectError> + From<JsonRejection> +
                From<LabStartError> + From<OpenError> + From<Problem> + From<Problems> + From<QueryRejection> +
                From<RewindError> + IntoResponse + Send + Sync;
            Call: Clone + Debug + Send + Sync;
        }
    }

    fn generic_1<A1: Into<String>>() {
        methods! {
            ApiError {
                bad(A1) -> ApiError; not_found(A1) -> ApiError; conflict(A1) -> ApiError; internal(A1) -> ApiError;
                new(StatusCode, A1) -> ApiError; next(ApiError, A1) -> ApiError;
            }
        }
    }

    async fn generic_2<T: DeserializeOwned + Send + 'static>() {
        methods! { Client { call<T>(&Client, &str, Call).await -> Result<T, ApiError> } }
    }

    async fn generic_3<T: DeserializeOwned + Send + 'static, Shown: Serialize>() {
        methods! {
            Client { status<T, Shown>(&Client, &str, Call, fn(T) -> Shown).await -> Result<Json<Value>, ApiError> }
        }
    }
}

mod view {
    use rumormill_lab_server::view::{
        FOCUS_MAX, FRAME_BYTES_MAX, LABEL, RunLine, SharedView, State, View, Watcher, gauges, groups, links, log,
        names, peers, place, places, playhead, positions, ranges, relations, timeline,
    };

    fn items() {
        methods! { RunLine { link(&RunLine) -> String } }
    }
}

mod view_gauges {
    use rumormill_lab_server::view::gauges::{Change, GAUGES_MAX, Gauges};
}

mod view_groups {
    use rumormill_lab_server::view::groups::{GROUPS_MAX, Group, Groups, PEERS_SHOWN_MAX, Share};
}

mod view_links {
    use rumormill_lab_server::view::links::{LINKS_MAX, LinkId, Links, Mix, Traffic};
}

mod view_log {
    use rumormill_lab_server::view::log::{ANSWER_MAX, Answer, Filter, LINES_MAX, Log, LogLine, Question};

    use rumormill_core::trace::Event;

    fn items() {
        methods! { LogLine as From<&Event> { from(&Event) -> LogLine } }
    }
}

mod view_names {
    use rumormill_lab_server::view::names::{NAMES_MAX, Names, OTHER};
}

mod view_peers {
    use rumormill_lab_server::view::peers::{Peer, Peers, Progress, Reach, Status};

    use rumormill_trace::Target;

    fn items() {
        implements! { Target: From<Reach>; }
    }
}

mod view_place {
    use rumormill_lab_server::view::place::Place;
}

mod view_places {
    use rumormill_lab_server::view::places::Places;
}

mod view_playhead {
    use rumormill_lab_server::view::playhead::Playhead;
}

mod view_positions {
    use rumormill_lab_server::view::positions::Positions;
}

mod view_ranges {
    use rumormill_lab_server::view::ranges::{Parts, Ranges};
}

mod view_relations {
    use rumormill_lab_server::view::relations::{RELATED_LINKS_MAX, RELATIONS_MAX, Related, Relations, Total};
}

mod view_timeline {
    use rumormill_lab_server::view::timeline::{COLUMNS_MAX, Course, Mark, MarkKind, Timeline, TimelineSnapshot};
}
