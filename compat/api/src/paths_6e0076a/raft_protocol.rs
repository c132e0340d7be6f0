//! Additions to the public API of `rumormill_raft_protocol` in release 6e0076a.

mod root {
    use rumormill_raft_protocol::{
        Body, CONFIRMS_MAX, Change, Command, Config, Entry, Flaw, Indication, InjectedBug, Journal, MEMBERS_MAX, Mark,
        Member, Message, Payload, READ_INDEX_MAX, Raft, Refusal, ReplicatedLog, Request, Role, SnapshotMetadata, Timer,
        election, journal, replicated_log,
    };

    use rumormill_core::{Context, Protocol, Stacks, Wire};
    use rumormill_raft_protocol::{replicated_log::ClientEntry, replicated_log::StateMachine};
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        methods! { ReplicatedLog { state_machine(&ReplicatedLog) -> &StateMachine } }
        implements! { ReplicatedLog, ReplicatedLog: Stacks<Raft<ClientEntry>>; }
        variants! {
            InjectedBug {
                ComparesLogLengths, CountsStaleVotes, CommitsUncheckedEntries, AlwaysTruncates, AcknowledgesEarly,
                OverlapsChanges,
            }
        }
        constants! { InjectedBug::ALL: [(InjectedBug, &str); 9]; READ_INDEX_MAX: usize; }
    }

    fn generic_1<C: Clone>() {
        implements! { Body<C>, Entry<C>, Message<C>, Payload<C>, Indication<C>, Request<C>, Raft<C>: Clone; }
    }

    fn generic_2<C: PartialEq>() {
        implements! { Body<C>, Entry<C>, Message<C>, Payload<C>, Indication<C>, Request<C>: PartialEq; }
    }

    fn generic_3<C: Eq>() {
        implements! { Body<C>, Entry<C>, Message<C>, Payload<C>, Indication<C>, Request<C>: Eq; }
    }

    fn generic_4<C: Serialize>() {
        implements! { Body<C>, Entry<C>, Message<C>, Payload<C>, Raft<C>: Serialize; }
    }

    fn generic_5<C: Debug>() {
        implements! { Body<C>, Entry<C>, Message<C>, Payload<C>, Indication<C>, Request<C>, Raft<C>: Debug; }
    }

    fn generic_6<C: Serialize + DeserializeOwned + Clone + Debug>() {
        implements! { C: Command; }
    }

    fn generic_7<C: Command>() {
        implements! { Message<C>: Wire; Raft<C>: Protocol; }
        methods! {
            Raft<C> {
                guard_against_rollback(&mut Raft<C>, &mut Context<'_, Raft<C>>);
                is_readable(&mut Context<'_, Raft<C>>) -> Option<bool>;
                snapshot_metadata_at(&Raft<C>, u64) -> Option<SnapshotMetadata>;
                start_empty(&mut Raft<C>, &mut Context<'_, Raft<C>>);
            }
        }
        aliases! {
            <Raft<C> as Protocol>::Config = Config; <Raft<C> as Protocol>::Message = Message<C>;
            <Raft<C> as Protocol>::Timer = Timer; <Raft<C> as Protocol>::Request = Request<C>;
            <Raft<C> as Protocol>::Indication = Indication<C>;
        }
    }

    fn generic_8<C>() {
        implements! { Raft<C>: Default; }
    }
}

mod election {
    use rumormill_raft_protocol::election::{
        Config, Election, Indication, Message, Request, Role, TARGET, Timer, Vote,
    };
}

mod journal {
    use rumormill_raft_protocol::journal::{
        AppliedEntries, ClientEntry, Config, Indication, Journal, Kept, Line, Message, ReplicatedLog, Request,
        StateMachine, TARGET, Timer, Written,
    };
}

mod replicated_log {
    use rumormill_raft_protocol::replicated_log::{
        AppliedEntries, ClientEntry, Config, Indication, Message, ReplicatedLog, Request, StateMachine, TARGET, Timer,
    };
}
