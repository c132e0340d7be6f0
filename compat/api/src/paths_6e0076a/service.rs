//! Additions to the public API of `rumormill_service` in release 6e0076a.

mod root {
    use rumormill_service::{
        BODY_WITHIN, auth, backup, connections, descriptors, error_responses, http, known, middleware, node, openapi,
        pending, problem, tcp,
    };

    use std::time::Duration;

    fn items() {
        constants! { BODY_WITHIN: Duration; }
    }
}

mod auth {
    use rumormill_service::auth::{AccessToken, authenticated, require, sent_token, unauthorized};

    use axum::{Router, extract::Request, http::HeaderMap, response::Response};
    use std::{fmt::Debug, path::Path};

    fn items() {
        methods! {
            AccessToken {
                new(&str) -> AccessToken; load(&Path) -> std::io::Result<Option<AccessToken>>;
                matches(&AccessToken, &[u8]) -> bool;
            }
        }
        implements! { AccessToken: Copy + Debug + Send + Sync; }
        functions! {
            sent_token(&HeaderMap) -> Option<String>; unauthorized(&HeaderMap, &str) -> Response;
            authenticated(Request) -> Request; require(Router, Option<AccessToken>) -> Router;
        }
    }
}

mod backup {
    use rumormill_service::backup::{Writer, read, restore_into, save, save_with};

    use std::{fs::File, io::BufRead, io::Read, io::Write, path::Path};

    fn generic_1<W: Write>() {
        methods! {
            Writer<W> {
                new(&str, W) -> std::io::Result<Writer<W>>; record(&mut Writer<W>, &[u8], &[u8]) -> std::io::Result<()>;
                output(&mut Writer<W>) -> &mut W; finish(Writer<W>) -> std::io::Result<W>;
            }
        }
    }

    fn generic_2<A1: BufRead, A2: FnMut(Vec<u8>, Vec<u8>) -> std::io::Result<()>>() {
        functions! { read(&str, A1, A2) -> std::io::Result<u64>; }
    }

    fn generic_3<A1: Read>() {
        functions! { save(&str, A1, &Path) -> std::io::Result<u64>; }
    }

    fn generic_4<A1: FnOnce(&mut File) -> std::io::Result<()>>() {
        functions! { save_with(&str, &Path, A1) -> std::io::Result<u64>; }
    }

    fn generic_5<E: From<std::io::Error>, A1: FnOnce(&Path) -> Result<(), E>>() {
        functions! { restore_into<E>(&Path, A1) -> Result<(), E>; }
    }
}

mod connections {
    use rumormill_service::connections::{Limits, USUAL, serve};

    use axum::Router;
    use std::{fmt::Debug, time::Duration};
    use tokio::net::TcpListener;

    fn items() {
        literals! { Limits { connections: usize, head_within: Duration } }
        implements! { Limits: Copy + Debug + Send + Sync; }
        constants! { USUAL: Limits; }
    }

    async fn asynchronous() {
        functions! { serve(TcpListener, Router, Limits).await; }
    }
}

mod descriptors {
    use rumormill_service::descriptors::{HTTP, OTHER};

    use std::sync::LazyLock;
    use tokio::sync::Semaphore;

    fn items() {
        let _: &LazyLock<Semaphore> = &HTTP;
        let _: &LazyLock<Semaphore> = &OTHER;
    }
}

mod http {
    use rumormill_service::http::{Server, router};

    use axum::Router;
    use std::net::SocketAddr;
    use tokio::net::TcpListener;
    use utoipa_axum::router::OpenApiRouter;

    fn items() {
        methods! { Server { address(&Server) -> SocketAddr } }
        implements! { Server: Send + Sync; }
    }

    fn generic_1<S: Clone + Send + Sync + 'static>() {
        functions! { router<S>(OpenApiRouter<S>, S, Option<usize>) -> Router; }
    }

    fn generic_2<A1: FnOnce(SocketAddr) -> Router>() {
        methods! { Server { spawn(TcpListener, A1) -> std::io::Result<Server> } }
    }
}

mod known {
    use rumormill_service::known::{KNOWN_MAX, load, save};

    use rumormill_net::Contact;
    use std::path::Path;

    fn items() {
        constants! { KNOWN_MAX: usize; }
        functions! { load(&Path, &str) -> Vec<Contact>; save(&Path, &str, &[Contact]) -> std::io::Result<()>; }
    }
}

mod middleware {
    use rumormill_service::middleware::{json_errors, read_body, same_site};

    use axum::{extract::Request, extract::State, middleware::Next, response::Response};
    use std::time::Duration;

    async fn asynchronous() {
        functions! {
            same_site(Request, Next).await -> Response;
            read_body(State<(Duration, usize)>, Request, Next).await -> Response;
            json_errors(Request, Next).await -> Response;
        }
    }
}

mod node {
    use rumormill_service::node::{check_count, contact, member, settings};

    use rumormill_core::ParameterError;
    use rumormill_net::{Contact, Member, NodeSettings};
    use std::{net::SocketAddr, path::Path};

    fn items() {
        functions! {
            settings(&str, &Path, SocketAddr, Option<SocketAddr>, Vec<Contact>) -> NodeSettings;
            member(u32, Contact) -> Member; contact(Option<rumormill_net::book::Contact>) -> Option<Contact>;
            check_count(&str, usize, usize) -> Result<(), ParameterError>;
        }
    }
}

mod openapi {
    use rumormill_service::openapi::{api, error, finish, one_of, operations};

    use axum::Router;
    use serde_json::Value;
    use utoipa::{
        openapi::ObjectBuilder, openapi::OpenApi, openapi::RefOr, openapi::Response, openapi::path::Operation,
    };
    use utoipa_axum::router::OpenApiRouter;

    fn items() {
        let _: &dyn Iterator<Item = (&str, &mut Operation)> = &operations(crate::value::<&mut OpenApi>());
        functions! { one_of(&[&str]) -> ObjectBuilder; error(u16, &str) -> (String, RefOr<Response>); }
    }

    fn generic_1<S: Clone + Send + Sync + 'static>() {
        functions! {
            api<S>(&str, &str, &[(&str, &str)]) -> OpenApiRouter<S>; finish<S>(OpenApiRouter<S>) -> (Router<S>, Value);
        }
    }
}

mod pending {
    use rumormill_service::pending::{InFlight, PendingRequests};

    use std::time::Duration;

    fn generic_1<T>() {
        methods! {
            PendingRequests<T> {
                new(u64) -> PendingRequests<T>; next_id(&PendingRequests<T>) -> u64;
                begin(&PendingRequests<T>) -> InFlight<'_, T>; complete(&PendingRequests<T>, u64, T);
            }
        }
        fields! { InFlight<'_, T> { id: u64 } }
    }

    async fn generic_2<T>() {
        methods! { InFlight<'_, T> { response(InFlight<'_, T>, Duration).await -> Option<T> } }
    }
}

mod problem {
    use rumormill_service::problem::Problem;

    use axum::{extract::rejection::QueryRejection, http::StatusCode, response::IntoResponse};
    use std::{borrow::Cow, fmt::Debug, time::Duration};

    fn items() {
        methods! {
            Problem {
                status(&Problem) -> StatusCode; address(&QueryRejection) -> Problem; too_large(usize) -> Problem;
                method() -> Problem; forbidden() -> Problem; slow(Duration) -> Problem;
            }
        }
        implements! { Problem: Debug + IntoResponse + Send + Sync; }
    }

    fn generic_1<A1: Into<String>>() {
        methods! { Problem { new(StatusCode, A1) -> Problem; not_found(A1) -> Problem; conflict(A1) -> Problem } }
    }

    fn generic_2<A1: Into<Cow<'static, str>>, A2: Into<String>>() {
        methods! { Problem { bad(A1, A2) -> Problem } }
    }
}

mod tcp {
    use rumormill_service::tcp::accept;

    use tokio::{net::TcpListener, net::TcpStream};

    async fn asynchronous() {
        functions! { accept(&TcpListener).await -> TcpStream; }
    }
}
