//! Additions to the public API of `rumormill_cli` in release 6e0076a.

mod root {
    use rumormill_cli::{
        Command, CommandResult, Context, Exit, Experiments, Failure, Folders, JsonArgs, Lab, NetworkSource, Protocols,
        Run, StatusView, announce, bar, client, interrupt, lab, new, node, output, parent, register, reproduce, size,
        temp_dir, token, write_text,
    };

    use clap::{Args, Parser};
    use rumormill_cli::client::ClientError;
    use rumormill_experiment::{Problem, Problems};
    use rumormill_lab_server::{networks::Network, networks::Networks};
    use rumormill_run::Workbench;
    use rumormill_sim::Simulate;
    use serde::Serialize;
    use std::{fmt::Debug, path::Path, path::PathBuf, sync::Arc};

    fn items() {
        literals! {
            Folders { experiments: PathBuf, runs: PathBuf } JsonArgs { json: bool }
            NetworkSource { 0: fn() -> Arc<dyn Networks> }
        }
        implements! {
            Folders: Args + Clone + Debug + Send + Sync; JsonArgs: Args + Copy + Debug + Send + Sync;
            Command, Context, NetworkSource, Exit: Send + Sync;
            Failure: From<ClientError> + From<Problem> + From<Problems> + Send + Sync;
        }
        fields! { Context { folders: Folders } }
        methods! {
            Context {
                workbench(&Context) -> Result<Workbench, Failure>; join(&Context, Box<dyn Network>) -> CommandResult;
            }
        }
        functions! { write_text(&Path, &str) -> Result<(), Failure>; }
        enums! { Exit { Success, Failed, Interrupted, Code(u8) } Failure { Input(anyhow::Error), Run(anyhow::Error) } }
        aliases! { CommandResult = Result<Exit, Failure>; }
    }

    fn generic_1<R: Run>() {
        methods! { Command { new<R>() -> Command } }
    }

    fn generic_2<This: Run>() {
        methods! { This as Run { run(This, &Context) -> CommandResult } }
    }

    fn generic_3<P: Simulate>() {
        methods! { Lab { opaque_protocol<P>(Lab, &'static str) -> Lab } }
    }

    fn generic_4<P: Simulate + Clone + Serialize>() {
        methods! { Lab { protocol_monomorphized<P>(Lab, &'static str) -> Lab } }
    }

    fn generic_5<A1: Into<anyhow::Error>>() {
        methods! { Failure { input(A1) -> Failure; run(A1) -> Failure } }
    }

    struct UserRun<This>(This);
    impl<This: Run> Run for UserRun<This>
    where
        Self: Parser,
    {
        fn run(self, _: &Context) -> CommandResult {
            crate::value()
        }
    }
}

mod announce {
    use rumormill_cli::announce::{Announcement, announce};

    use rumormill_lab_server::server::RunningService;

    fn items() {
        functions! { announce(&RunningService) -> Option<Announcement>; }
    }
}

mod bar {
    use rumormill_cli::bar::Bar;

    fn items() {
        methods! { Bar { new() -> Bar; clear(&Bar) } }
        implements! { Bar: Send + Sync; }
    }

    fn generic_1<A1: FnOnce() -> String>() {
        methods! { Bar { set(&Bar, u64, u64, A1) } }
    }
}

mod client {
    use rumormill_cli::client::{ClientError, Server, escaped};

    use axum::http::Response;
    use rumormill_cli::Failure;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{ops::Range, time::Duration};
    use ureq::{Agent, Body};

    fn items() {
        enums! {
            ClientError {
                Silent { url: String, why: String }, Refused(String), Missing(String), Wrong(String),
                Here(anyhow::Error),
            }
        }
        implements! {
            ClientError: From<anyhow::Error> + Send + Sync + std::error::Error; Failure: From<ClientError>;
            Server: Clone + Send + Sync;
        }
        literals! { Server { url: String, agent: Agent } }
        methods! {
            Server {
                at(&str, Duration) -> Result<Server, Failure>; delete(&Server, &str) -> Result<(), ClientError>;
                answered(&Server, Result<Response<Body>, ureq::Error>) -> Result<Response<Body>, ClientError>;
            }
        }
        functions! { escaped(&str) -> String; }
    }

    fn generic_1<A1: Fn(Server) -> bool>() {
        methods! { Server { find(Option<&str>, Range<u16>, Duration, &str, A1) -> Result<Server, Failure> } }
    }

    fn generic_2<A1: Serialize>() {
        methods! { Server { tell(&Server, &str, &A1) -> Result<Response<Body>, ClientError> } }
    }

    fn generic_3<T: DeserializeOwned>() {
        methods! {
            Server {
                json<T>(&Server, &str) -> Result<T, ClientError>;
                parsed<T>(&Server, Response<Body>) -> Result<T, ClientError>;
            }
        }
    }

    fn generic_4<A1: ToString>() {
        methods! { Server { silent(&Server, A1) -> ClientError } }
    }
}

mod interrupt {
    use rumormill_cli::interrupt::Interrupt;

    use std::sync::atomic::AtomicBool;

    fn items() {
        methods! { Interrupt { listen() -> Interrupt; is_asked(&Interrupt) -> bool; flag(&Interrupt) -> &AtomicBool } }
        implements! { Interrupt: Clone + Default + Send + Sync; }
    }

    fn generic_1<A1: Fn() + Send + 'static>() {
        methods! { Interrupt { tell(&Interrupt, A1) } }
    }
}

mod new {
    use rumormill_cli::new::{NewError, Options, Source, create, create_from};

    use std::{fmt::Debug, fmt::Display, path::Path, path::PathBuf};

    fn items() {
        variants! {
            Source {
                Path(PathBuf), Git { url: String, rev: Option<String> },
                Registry { version: String, name: Option<String> },
            }
            NewError { UnknownSource }
        }
        methods! {
            Source { checkout(&Path) -> Result<Source, NewError>; of_this_program() -> Result<Source, NewError> }
        }
        implements! { Source: Clone + Debug + Display + Eq + Send + Sync; }
        functions! { create_from(&Source, &str, &Path) -> Result<PathBuf, NewError>; }
    }
}

mod node {
    use rumormill_cli::node::{listen_addresses, loopback, prepare, runtime, shutdown_signal};

    use rumormill_cli::{Failure, temp_dir::Folder};
    use std::{net::SocketAddr, path::Path, sync::Arc};
    use tokio::{runtime::Runtime, sync::Notify};

    fn items() {
        functions! {
            prepare(Option<u32>, Option<&Path>, &str) -> Result<Folder, Failure>; runtime() -> Result<Runtime, Failure>;
            shutdown_signal() -> Arc<Notify>; loopback(u16) -> SocketAddr;
        }
    }

    fn generic_1<A1: Iterator<Item = u16>>() {
        functions! { listen_addresses(Option<SocketAddr>, Option<SocketAddr>, A1) -> Result<Vec<SocketAddr>, Failure>; }
    }
}

mod output {
    use rumormill_cli::output::{
        bytes, count, error, json, json_line, line, note, outcome, plain_table, plural, print, quiet, quiet_cell, raw,
        seconds, strong, strong_cell, table, warning, without_password,
    };

    use comfy_table::{Cell, Table};
    use rumormill_core::Outcome;
    use serde::Serialize;

    fn items() {
        functions! {
            line(&str); raw(&[u8]); note(&str); warning(&str); error(&anyhow::Error); without_password(&str) -> String;
            outcome(Outcome) -> String; quiet(&str) -> String; strong(&str) -> String; count(u64) -> String;
            plural(u64, &str) -> String; bytes(u64) -> String; seconds(f64) -> String; plain_table() -> Table;
            table(&[&str], &[usize]) -> Table; quiet_cell(&str) -> Cell; strong_cell(&str) -> Cell; print(&Table);
        }
    }

    fn generic_1<A1: Serialize>() {
        functions! { json(&A1); json_line(&A1); }
    }
}

mod parent {
    use rumormill_cli::parent::tie_to;

    fn items() {
        functions! { tie_to(u32) -> std::io::Result<()>; }
    }
}

mod reproduce {
    use rumormill_cli::reproduce::{Cell, Findings, Halt, Reproduction, Session, Table, Unit, deviation};

    use rumormill_core::trace::Sink;
    use rumormill_experiment::Experiment;
    use rumormill_run::Order;
    use serde::Serialize;
    use std::fmt::Debug;

    fn items() {
        enums! {
            Cell { Text(String), Count(u64), Number(f64), Nothing } Unit { Plain, Number, Deviation, Seconds }
            Halt { Interrupted, Broken(anyhow::Error) }
        }
        methods! {
            Cell { plain(&Cell) -> String } Cell as From<&str> { from(&str) -> Cell }
            Findings { holds(&Findings) -> bool; csv(&Findings) -> String }
            Table { new(&str, &[(&str, Unit)]) -> Table; claim(&mut Table, &str, bool) }
            Session<'_> { wants(&Session<'_>, &str) -> bool }
        }
        implements! {
            Cell: Clone + Debug + From<f64> + From<u64> + PartialEq + Send + Serialize + Sync;
            Findings: Clone + Debug + Default + PartialEq + Send + Serialize + Sync;
            Table: Clone + Debug + PartialEq + Send + Serialize + Sync;
            Unit: Copy + Debug + Eq + Send + Serialize + Sync; Halt, Session<'_>: Send + Sync;
            Reproduction: Send + Serialize + Sync;
        }
        literals! {
            Findings { tables: Vec<Table>, notes: Vec<String> }
            Table { title: String, columns: Vec<_>, rows: Vec<Vec<Cell>>, claims: Vec<_> }
            Reproduction {
                name: &'static str, title: &'static str, source: &'static str, about: &'static str, seconds: u32,
                parts: &'static [&'static str], run: fn(&Session<'_>) -> Result<Findings, Halt>,
            }
        }
        functions! { deviation(f64, f64) -> f64; }
        fields! { Session<'_> { seed: u64, quick: bool, part: Option<String> } }
    }

    fn generic_1<A1: IntoIterator<Item = Cell>>() {
        methods! { Table { row(&mut Table, A1) } }
    }

    fn generic_2<S: Sink + Send + 'static>() {
        methods! { Session<'_> { measure<S>(&Session<'_>, &Experiment, Vec<(Order, S)>) -> Result<Vec<S>, Halt> } }
    }

    fn generic_3<T: Send, R: Send, A1: Fn(T) -> R + Sync>() {
        methods! { Session<'_> { each<T, R>(&Session<'_>, Vec<T>, &str, A1) -> Result<Vec<R>, Halt> } }
    }
}

mod size {
    use rumormill_cli::size::recording;

    fn items() {
        functions! { recording(&str) -> Result<u64, String>; }
    }
}

mod temp_dir {
    use rumormill_cli::temp_dir::{Folder, folder};

    use std::{path::Path, path::PathBuf};
    use tempfile::TempDir;

    fn items() {
        functions! { folder(&str) -> std::io::Result<TempDir>; }
        enums! { Folder { Named(PathBuf), Temporary(TempDir) } }
        methods! { Folder { of(Option<&Path>, &str) -> std::io::Result<Folder>; path(&Folder) -> &Path } }
        implements! { Folder: Send + Sync; }
    }
}

mod token {
    use rumormill_cli::token::{TokenArgs, adopt, current, generate, protect, send, warn_if_exposed};

    use axum::{http::Request, http::Response};
    use clap::Args;
    use rumormill_cli::Failure;
    use std::{net::SocketAddr, path::Path};
    use ureq::{Body, SendBody, middleware::MiddlewareNext};

    fn items() {
        methods! { TokenArgs { install(&TokenArgs) -> Result<(), Failure> } }
        implements! { TokenArgs: Args + Clone + Send + Sync; }
        functions! {
            current() -> Option<&'static str>; generate() -> anyhow::Result<String>;
            adopt(&Path) -> Result<(), Failure>; protect(&Path) -> Result<(), Failure>;
            warn_if_exposed(SocketAddr, &str);
            send(Request<SendBody<'_>>, MiddlewareNext<'_>) -> Result<Response<Body>, ureq::Error>;
        }
    }
}
