//! Additions to the public API of `rumormill_mesh` in release 6e0076a.

mod root {
    use rumormill_mesh::{
        Broker, Brokers, ChartDescriptor, LanError, Links, Listener, ListenerEvent, Message, Publisher, Settings,
        SnoopEvent, Stamp, TraceAdapter, Transport,
    };

    use rumormill_net::lan::NoMulticast;

    fn items() {
        implements! {
            Brokers, Transport, Brokers: From<Broker>; Transport: From<Brokers>; LanError: From<NoMulticast>;
            Transport: From<Links>; Transport: From<Broker> + From<Brokers> + From<Links>;
        }
        methods! {
            Listener { refused_key(&Listener) -> &str }
            Settings { live_trace(Settings) -> Settings; live_spy(Settings) -> Settings }
        }
    }

    fn generic_1<A1: Fn(&str) + Send + Sync + 'static>() {
        methods! {
            Settings {
                register_live_trace_callback(Settings, A1) -> Settings;
                register_live_spy_callback(Settings, A1) -> Settings;
            }
        }
    }

    async fn generic_2<A1: Into<String>>() {
        methods! {
            Publisher {
                publish(&Publisher, A1, &Message).await;
                publish_stamped(&Publisher, A1, &Message, Option<&Stamp>).await;
            }
        }
    }
}
