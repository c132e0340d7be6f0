//! Additions to the public API of `rumormill_community_protocol` in release 6e0076a.

mod root {
    use rumormill_community_protocol::{
        Application, Authentication, Body, Community, CommunityId, CommunityPeer, Config, Database, Destination,
        Distribution, Dropped, Event, InjectedBug, Introduction, Master, Member, MemberKey, Message, MessageType,
        Missing, Permission, PublishError, Record, Resolution, Summary, SyncMethod, record, sync, walker, workload,
    };

    use rumormill_community_protocol::{
        sync::Fingerprint, sync::Index, sync::Key, sync::Parts, sync::Query, walker::Walker,
    };
    use rumormill_core::{Bytes, Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Stacks, Wire};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Debug, fmt::Display, hash::Hash, str::FromStr, time::Duration};

    fn items() {
        methods! {
            Record {
                kind(&Record) -> &'static MessageType; author(&Record) -> Option<MemberKey>;
                cosigner(&Record) -> Option<MemberKey>; time(&Record) -> u64; sequence(&Record) -> Option<u32>;
                payload(&Record) -> &[u8]; body(&Record) -> &Body; key(&Record) -> Key; bytes(&Record) -> &[u8];
            }
            Community {
                id(&Community) -> CommunityId; key(&Community) -> MemberKey; time(&Community) -> u64;
                database(&Community) -> &Database; walker(&Community) -> &Walker; delayed(&Community) -> usize;
                dropped(&Community) -> &BTreeMap<Dropped, u64>; count(&mut Community, Dropped);
            }
            Config {
                new(&'static [MessageType], Master) -> Result<Config, ParameterError>;
                from_parameters(&'static [MessageType], &Parameters) -> Result<Config, ParameterError>;
            }
            Database {
                index(&Database) -> &Index; find(&Database, MemberKey, u64) -> Option<(&Record, bool)>;
                allows(&Database, MemberKey, u8, Permission, u64) -> bool;
            }
            CommunityId { of(MemberKey, &str) -> CommunityId }
            MessageType {
                new(u8, &'static str) -> MessageType; authentication(MessageType, Authentication) -> MessageType;
                resolution(MessageType, Resolution) -> MessageType;
                distribution(MessageType, Distribution) -> MessageType;
                destination(MessageType, Destination) -> MessageType;
                check(MessageType, fn(&[u8]) -> bool) -> MessageType;
            }
            Permission { name(Permission) -> &'static str; bit(Permission) -> u8 }
            Member<'_, '_> {
                publish(&mut Member<'_, '_>, u8, &[u8]) -> Result<Record, PublishError>;
                send(&mut Member<'_, '_>, u8, &[u8], &[PeerId]) -> Result<Record, PublishError>;
                request_signature(&mut Member<'_, '_>, u8, &[u8], PeerId, MemberKey) -> Result<Record, PublishError>;
                countersign(&mut Member<'_, '_>, PeerId, &Record) -> Result<Record, PublishError>;
                authorize(&mut Member<'_, '_>, MemberKey, u8, &[Permission]) -> Result<Record, PublishError>;
                revoke(&mut Member<'_, '_>, MemberKey, u8, &[Permission]) -> Result<Record, PublishError>;
                undo(&mut Member<'_, '_>, &Record) -> Result<Record, PublishError>;
                set_public(&mut Member<'_, '_>, u8, bool) -> Result<Record, PublishError>;
            }
        }
        implements! {
            Record, Body, Event, Config: Clone + Debug + Send + Sync;
            Community: Clone + Default + Protocol + Send + Serialize + Sync;
            Dropped: Copy + Debug + Ord + Send + Serialize + Sync;
            PublishError: Copy + Eq + Send + Sync + std::error::Error;
            InjectedBug, Master, SyncMethod, Authentication, Destination, Distribution, Resolution: Copy + Debug + Eq +
                Send + Sync;
            Database: Clone + Default + Send + Sync;
            CommunityId: Copy + Debug + Default + Display + Eq + FromStr + Send + Sync;
            MemberKey: Copy + Debug + Default + DeserializeOwned + Display + FromStr + Hash + Ord + Send + Serialize +
                Sync;
            Introduction, Missing: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Message: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + Wire;
            Summary: Copy + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            MessageType: Copy + Debug + Send + Sync;
            Permission: Copy + Debug + DeserializeOwned + Ord + Send + Serialize + Sync;
        }
        enums! {
            Body {
                Application, Grant { member: MemberKey, kind: u8, permissions: u8, is_granted: bool },
                Undo { member: MemberKey, kind: u8, time: u64 }, Settings { kind: u8, is_public: bool },
                Proof([Record; 2]),
            }
            InjectedBug { NoReevaluation, NoTieBreak } Master { Key(MemberKey), Peer(u32), None(CommunityId) }
            SyncMethod { Ranges, Bloom }
            Message {
                IntroductionRequest(Box<Introduction>), IntroductionResponse(Box<Introduction>),
                PunctureRequest { id: u16, walker: PeerId }, Puncture { id: u16 }, Records(Vec<Bytes>),
                SyncRequest { cookie: u64, id: u32, query: Box<Query> }, SyncResponse { id: u32, parts: Parts },
                Missing { cookie: u64, what: Missing }, Member(MemberKey), SignatureRequest(Bytes),
            }
            Missing { Member([u8; 20]), Sequence(MemberKey, u8, [u32; 2]), Proof(Key) }
            Authentication { None, Member, MemberId, DoubleMember } Destination { Candidate, Community { push: u8 } }
            Distribution { FullSync, Sequenced, Last(u16), Direct } Permission { Permit, Authorize, Revoke, Undo }
            Resolution { Public, Linear, Dynamic { starts_public: bool } }
        }
        aliases! {
            <Community as Protocol>::Config = Config; <Community as Protocol>::Message = Message;
            <Community as Protocol>::Timer = (); <Community as Protocol>::Request = Never;
            <Community as Protocol>::Indication = Event; <CommunityId as FromStr>::Err = String;
            <MemberKey as FromStr>::Err = String;
        }
        variants! {
            Dropped {
                Malformed, Unknown, Oversized, Invalid, Forged, Replayed, FarFuture, Blacklisted, Superseded,
                Unsolicited, Expired, Evicted,
            }
            Event { Accepted(Record), Undone(Record), SignatureRequest { from: PeerId, record: Record } }
            PublishError {
                UnknownType(u8), WrongMethod(&'static str), TooLarge(usize), Invalid, NotPermitted, Blacklisted,
                Superseded, Recovering, TimeExhausted,
            }
        }
        fields! {
            Config {
                master: Master, name: &'static str, bootstrap: Vec<PeerId>, step: Duration, sync: SyncMethod,
                has_puncturing: bool, bug: Option<InjectedBug>, parameters: Parameters,
            }
            MessageType {
                id: u8, name: &'static str, authentication: Authentication, resolution: Resolution,
                distribution: Distribution, destination: Destination, check: fn(&[u8]) -> bool,
            }
        }
        constants! { InjectedBug::ALL: [(InjectedBug, &'static str); 2]; Permission::ALL: [Permission; 4]; }
        let _: &dyn Iterator<Item = &Record> =
            &Database::records_from(crate::value::<&Database>(), crate::value::<Key>());
        let _: &dyn Iterator<Item = &Record> = &Database::records(crate::value::<&Database>());
        let _: &dyn Iterator<Item = MemberKey> = &Database::blacklist(crate::value::<&Database>());
        literals! {
            CommunityId { 0: [u8; 20] } MemberKey { 0: [u8; 32] }
            Introduction {
                id: u16, member: MemberKey, destination: PeerId, lan: PeerId, is_symmetric: bool,
                introduced: Option<[PeerId; 2]>, summary: Option<Summary>,
            }
            Summary { time: u64, fingerprint: Fingerprint, cookie: u64 }
            Member { community: &mut Community, cx: &mut Context<'_, Community> }
        }
    }

    fn generic_1<This: Application>() {
        let _: &'static [MessageType] = <This as Application>::TYPES;
        methods! {
            This as Application {
                on_start(&mut This, &mut Member<'_, '_>); on_step(&mut This, &mut Member<'_, '_>);
                on_event(&mut This, &mut Member<'_, '_>, &Event);
            }
        }
    }

    fn generic_2<A>() {
        literals! { CommunityPeer<A> { application: A, community: Community } }
    }

    fn generic_3<A: Application>() {
        methods! { CommunityPeer<A> { new(A) -> CommunityPeer<A> } }
        {
            fn check<T: Stacks<P>, P: Protocol>() {}
            check::<CommunityPeer<A>, Community>();
        }
        {
            fn check<T: Stacks<P>, P: Protocol>() {}
            check::<CommunityPeer<A>, Community>();
        }
        aliases! {
            <CommunityPeer<A> as Protocol>::Config = Config; <CommunityPeer<A> as Protocol>::Message = Message;
            <CommunityPeer<A> as Protocol>::Timer = (); <CommunityPeer<A> as Protocol>::Request = Never;
            <CommunityPeer<A> as Protocol>::Indication = Event;
        }
        implements! { CommunityPeer<A>: Protocol; }
    }

    fn generic_4<A: Application, T, A1: FnOnce(&mut A, &mut Member<'_, '_>) -> T>() {
        methods! { CommunityPeer<A> { act<T>(&mut CommunityPeer<A>, &mut Context<'_, CommunityPeer<A>>, A1) -> T } }
    }

    fn generic_5<A: Clone>() {
        implements! { CommunityPeer<A>: Clone; }
    }

    fn generic_6<A: Default>() {
        implements! { CommunityPeer<A>: Default; }
    }

    fn generic_7<A: Serialize>() {
        implements! { CommunityPeer<A>: Serialize; }
    }

    fn generic_8<A: Application + Default + 'static>() {
        implements! { CommunityPeer<A>: Launch; }
    }

    struct UserApplication<This>(This);
    impl<This: Application> Application for UserApplication<This> {
        const TYPES: &'static [MessageType] = This::TYPES;
    }
}

mod record {
    use rumormill_community_protocol::record::{Body, Draft, PAYLOAD_MAX, Record, header, put_key, take, take_key};

    use rumormill_community_protocol::{CommunityId, MemberKey, MessageType};
    use rumormill_core::Signature;

    fn items() {
        constants! { PAYLOAD_MAX: usize; }
        functions! {
            take_key(&mut &[u8]) -> Option<MemberKey>; put_key(&mut Vec<u8>, MemberKey);
            header(CommunityId, u8) -> Vec<u8>;
        }
        literals! { Draft { kind: &MessageType, members: &[MemberKey], time: u64, sequence: u32, payload: &[u8] } }
        implements! { Draft<'_>: Copy + Send + Sync; }
    }

    fn generic_1<const N: usize>() {
        functions! { take<N>(&mut &[u8]) -> Option<[u8; N]>; }
    }

    fn generic_2<A1: FnOnce(&[u8]) -> Signature>() {
        methods! { Draft<'_> { sign(Draft<'_>, CommunityId, A1) -> Vec<u8> } }
    }
}

mod sync {
    use rumormill_community_protocol::sync::{
        BloomFilter, Cost, Fingerprint, Index, Key, Parts, Query, Session, reconcile,
    };

    use rumormill_community_protocol::SyncMethod;
    use rumormill_core::{Bytes, Rng};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, hash::Hash};

    fn items() {
        implements! {
            BloomFilter, Query: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Cost: Copy + Debug + Default + Send + Sync;
            Fingerprint: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Index: Clone + Default + Send + Sync;
            Key: Copy + Debug + DeserializeOwned + From<(u64, u8, Bytes)> + Hash + Ord + Send + Serialize + Sync;
            (u64, u8, Bytes): From<Key>; Session: Clone + Send + Sync;
        }
        literals! {
            Cost { rounds: u64, bytes: u64 } Fingerprint { 0: [u8; 16] } Key { time: u64, rank: u8, hash: [u8; 32] }
        }
        functions! { reconcile(&mut Index, &Index, usize, SyncMethod, usize, &mut Rng) -> Cost; }
        methods! {
            Index {
                count(&Index) -> usize; insert(&mut Index, Key); remove(&mut Index, Key);
                fingerprint(&Index) -> Fingerprint;
            }
            Query { bloom(&Index, u64, &mut Rng) -> Query }
            Session {
                new(u32) -> Session; is_complete(&Session) -> bool;
                next_query(&mut Session, &Index) -> Option<(u32, Query)>;
                answered(&mut Session, &Index, u32, &Parts) -> bool; retry(&mut Session);
            }
        }
        constants! { Key::MIN: Key; Key::MAX: Key; }
        aliases! { Parts = Vec<(Key, Fingerprint)>; }
    }

    fn generic_1<A1: Fn(Key) -> usize>() {
        methods! { Query { answer(&Query, &Index, A1) -> (Vec<Key>, Parts) } }
    }
}

mod walker {
    use rumormill_community_protocol::walker::{CANDIDATES_MAX, Candidate, Category, Reachability, Walker};

    use rumormill_community_protocol::{MemberKey, Summary};
    use rumormill_core::PeerId;
    use serde::Serialize;
    use std::{fmt::Debug, hash::Hash};

    fn items() {
        constants! { CANDIDATES_MAX: usize; Category::ALL: [Category; 4]; }
        enums! { Category { Walk, Stumble, Intro, Discovered } }
        methods! {
            Category { name(Category) -> &'static str }
            Candidate { member(&Candidate) -> Option<MemberKey>; summary(&Candidate) -> Option<Summary> }
            Walker { external_address(&Walker) -> Option<(PeerId, bool)> }
        }
        implements! {
            Category: Copy + Debug + Hash + Ord + Send + Serialize + Sync;
            Candidate, Walker: Clone + Debug + Default + Send + Sync;
            Reachability: Copy + Debug + Default + Send + Serialize + Sync;
        }
        literals! { Reachability { is_connectable: bool, first_requests: u64, first_responses: u64 } }
        fields! { Walker { reachability: Reachability } }
        let _: &dyn Iterator<Item = (PeerId, Category, &Candidate)> = &Walker::candidates(crate::value::<&Walker>());
        let _: &dyn Iterator<Item = (PeerId, &Candidate)> = &Walker::active(crate::value::<&Walker>());
    }
}

mod workload {
    use rumormill_community_protocol::workload::{Addressed, Communities, Setup, Workload};

    use rumormill_community_protocol::{Application, CommunityPeer, Config, Event};
    use rumormill_core::{Launch, Never, Protocol, Wire};
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        implements! {
            Workload: Application + Clone + Send + Serialize + Sync;
            Communities: Clone + Launch + Protocol + Send + Serialize + Sync;
            Addressed: Clone + Debug + DeserializeOwned + Send + Serialize + Sync + Wire;
        }
        literals! { Communities { 0: Vec<Option<CommunityPeer<Workload>>> } }
        aliases! {
            <Communities as Protocol>::Config = Vec<(Config, Workload)>; <Communities as Protocol>::Message = Addressed;
            <Communities as Protocol>::Timer = u8; <Communities as Protocol>::Request = Never;
            <Communities as Protocol>::Indication = Event; Setup = Vec<(Config, Workload)>;
        }
    }
}
