//! Additions to the public API of `rumormill_dht_service` in release 6e0076a.

mod root {
    use rumormill_dht_service::{drizzle, ring};
}

mod drizzle {
    use rumormill_dht_service::drizzle::{
        Contact, DrizzleError, Found, Id, Key, LocalPort, Node, PIECE_BYTES_MAX, Settings, VALUE_BYTES_MAX, pieces,
    };

    fn items() {
        implements! { Key, Key: From<Id>; }
    }
}

mod ring {
    use rumormill_dht_service::ring::{
        About, Access, AllShared, Api, Collected, Contact, ContactError, Content, HASH, Held, HeldKey, Id, Invitation,
        InvitationError, InvitationRequest, Invited, KIND, Member, Node, Owners, PEERS_MAX, Peers, Place, Reading,
        Revocation, RingError, Settings, Shared, Sharing, Status, Stored, Unwanted, Upload, Value, Wanted, Writing,
        Written, key_of, lan,
    };

    use rumormill_core::ParameterError;
    use rumormill_dht_protocol::{content::Refused, dht::Failure};
    use rumormill_net::{CapabilityError, NodeError, Refusal, Stopped};
    use rumormill_service::problem::Problem;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Debug, net::SocketAddr, num::NonZeroU64};
    use utoipa::ToSchema;

    fn items() {
        implements! {
            About, AllShared, Held, HeldKey, InvitationRequest, Invited, Owners, Peers, Revocation, Written: ToSchema;
            Member: From<Place> + ToSchema; Sharing: From<Shared> + ToSchema;
            RingError: From<CapabilityError> + From<Failure> + From<NodeError> + From<ParameterError> + From<Refused> +
                From<Stopped>;
            Problem: From<RingError>;
            Collected: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync + ToSchema;
            Member: From<Place>; Sharing: From<Shared>; Upload: Debug + Send + Sync;
        }
        variants! { RingError { JoinRefused { by: SocketAddr, why: Refusal }, Expelled(Refusal), Collection(String) } }
        fields! { Collected { blocks: u64, bytes: u64 } Settings { quota: Option<NonZeroU64>, allows_jobs: bool } }
        methods! { Node { begin_upload(&Node) -> Upload } }
    }

    async fn asynchronous() {
        methods! {
            Node {
                collect_garbage(&Node, bool).await -> Result<Collected, RingError>;
                refusals(&Node).await -> Result<BTreeMap<Refusal, u64>, RingError>;
            }
        }
    }
}

mod ring_lan {
    use rumormill_dht_service::ring::lan::{announce, find};
}
