//! Additions to the public API of `rumormill_community_service` in release 6e0076a.

mod root {
    use rumormill_community_service::{
        Application, Authentication, Body, Community, CommunityId, CommunityPeer, Config, Database, Destination,
        Distribution, Dropped, Event, InjectedBug, Introduction, Master, Member, MemberKey, Message, MessageType,
        Missing, Node, Permission, PublishError, Record, Resolution, Summary, SyncMethod, ipv8, record, sync, walker,
        workload,
    };

    use rumormill_net::{NodeError, Stopped, node::datagram::DatagramNode};
    use std::{net::SocketAddrV4, ops::Deref, path::Path};
    use tokio::sync::mpsc::Receiver;

    async fn generic_1<A: Application + Send + 'static, A1: AsRef<Path>>() {
        methods! {
            Node<A> { start(A, Config, A1, SocketAddrV4).await -> Result<(Node<A>, Receiver<Event>), NodeError> }
        }
    }

    async fn generic_2<
        A: Application + Send + 'static,
        T: Send + 'static,
        A1: FnOnce(&mut Member<'_, '_>) -> T + Send + 'static,
    >() {
        methods! { Node<A> { act<T>(&Node<A>, A1).await -> Result<T, Stopped> } }
    }

    fn generic_3<A: Application>() {
        aliases! { <Node<A> as Deref>::Target = DatagramNode<CommunityPeer<A>>; }
        implements! { Node<A>: Clone + Deref; }
    }
}

mod ipv8 {
    use rumormill_community_service::ipv8::{Ipv8, decode};

    use rumormill_community_protocol::{Application, CommunityId, CommunityPeer, Dropped, Message};
    use rumormill_core::Protocol;
    use rumormill_net::node::datagram::Codec;
    use std::{net::Ipv4Addr, net::SocketAddrV4};

    fn items() {
        methods! { Ipv8 { new(Ipv4Addr) -> Ipv8 } }
        implements! { Ipv8: Send + Sync; }
        functions! { decode(CommunityId, SocketAddrV4, &[u8]) -> Result<Message, Dropped>; }
    }

    fn generic_1<A: Application>() {
        {
            fn check<T: Codec<P>, P: Protocol>() {}
            check::<Ipv8, CommunityPeer<A>>();
        }
    }
}
