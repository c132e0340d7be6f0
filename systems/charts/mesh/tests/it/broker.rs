//! Charts and listeners on two real RabbitMQ brokers on loopback, one of which is stopped and restarted.

use std::time::Duration;

use rumormill_charts::{Chart, Event, State};
use rumormill_mesh::{
    Broker, Brokers, Keys, Line, Listener, ListenerEvent, Message, Network, NetworkedChart, Publisher, Settings, Stamp,
};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::common::{Rabbit, is_connected, wait_for_event};

/// A chart that adds up the numbers that it receives, and publishes each total under `shop.total`.
fn counter() -> Chart<u64, Value> {
    let counting = State::new("counting").on("ADD").hook(|cx, event: &Event<Value>| {
        *cx.data += event.payload.as_u64().unwrap_or_default();
        let total = json!(*cx.data);
        cx.transmit("shop.total", Event::new("TOTAL", total)).unwrap();
    });
    Chart::build("counter")
        .state(counting.on("STOP").go("stopped"))
        .state(State::new("stopped"))
        .begin("counting")
        .unwrap()
}

fn total(incoming: ListenerEvent) -> Option<u64> {
    match incoming {
        ListenerEvent::Message(Message::Event { signal, payload, .. }, _) if signal == "TOTAL" => payload.as_u64(),
        _ => None,
    }
}

/// Reads totals until none arrives for 500 ms, and returns the last one.
async fn settled(totals: &mut Listener) -> u64 {
    let mut last = 0;
    while let Ok(next) = timeout(Duration::from_millis(500), wait_for_event(totals, total)).await {
        last = next;
    }
    last
}

#[tokio::test]
async fn messaging_and_snooping_survive_a_broker_restart() {
    let (mut rabbit, far) = tokio::join!(Rabbit::start(), Rabbit::start());
    let [mesh, snoop]: [Keys; 2] = [(); 2].map(|()| Keys::generate().parse().unwrap());
    let listen =
        |network: Network, pattern: &str, keys: &Keys| Listener::start(rabbit.broker(), network, pattern, keys.clone());
    let mut totals = listen(Network::Mesh, "*.total", &mesh);
    let mut trace = listen(Network::Trace, Network::Trace.key(), &snoop);
    let mut spy = listen(Network::Spy, Network::Spy.key(), &snoop);
    let mut wrong_key = listen(Network::Mesh, "strange", &snoop);
    let mut far_totals = Listener::start(far.broker(), Network::Mesh, "*.total", mesh.clone());
    for listener in [&mut totals, &mut trace, &mut spy, &mut wrong_key, &mut far_totals] {
        wait_for_event(listener, is_connected).await;
    }

    let mut settings = Settings::new("till", Brokers::new(rabbit.broker(), [far.broker()]), "shop.till", mesh.clone());
    (settings.trace, settings.spy) = (Some(snoop.clone()), Some(snoop));
    let node = NetworkedChart::start(&counter(), 0, settings);
    // One broker is listed under two addresses, so it delivers every message twice.
    let again: Broker = format!("amqp://guest:guest@localhost:{}", rabbit.port).parse().unwrap();
    let publisher = Publisher::start(Brokers::new(rabbit.broker(), [far.broker(), again]), Network::Mesh, mesh);
    let mut time = 0;
    let mut add = async |key: &str, count: u64| {
        time += 1;
        let stamp = Stamp { by: "tester".into(), time, cause: None, chart: None };
        let message = Message::Event { from: "127.0.0.1".into(), signal: "ADD".into(), payload: json!(count) };
        publisher.publish_stamped(key, &message, Some(&stamp)).await;
    };
    // Retry until the node has subscribed, because earlier messages are discarded.
    let first = wait_for_event(&mut spy, |incoming| match incoming {
        ListenerEvent::Message(Message::Text(line), _) => Some(Line::read(Network::Spy, &line)),
        _ => None,
    });
    assert_eq!(first.await.text, "till START");
    let mut before = None;
    for _ in 0..100 {
        add("shop.till", 1).await;
        before = timeout(Duration::from_millis(200), wait_for_event(&mut totals, total)).await.ok();
        if before.is_some() {
            break;
        }
    }
    let before = before.expect("the node never responded").max(settled(&mut totals).await);
    add("shop.till", 10).await;
    assert_eq!(settled(&mut totals).await, before + 10, "a duplicate is counted once");

    add("strange", 1).await;
    // A listener with the wrong key rejects each of the two copies once, and neither is redelivered.
    let is_refused = |incoming| matches!(incoming, ListenerEvent::Refused(_)).then_some(());
    for _ in 0..2 {
        wait_for_event(&mut wrong_key, is_refused).await;
    }
    assert!(timeout(Duration::from_secs(1), wait_for_event(&mut wrong_key, is_refused)).await.is_err());

    rabbit.end();
    wait_for_event(&mut totals, |incoming| matches!(incoming, ListenerEvent::Disconnected(_)).then_some(())).await;
    add("shop.till", 1_000).await;
    // A listener at the other broker still receives messages immediately.
    node.post("ADD", json!(100)).await;
    wait_for_event(&mut far_totals, |incoming| total(incoming).filter(|total| *total == before + 110)).await;
    rabbit.begin().await;
    wait_for_event(&mut totals, is_connected).await;
    // After the restart, the first broker's listeners catch up, and the node counts the duplicated message only once.
    wait_for_event(&mut totals, |incoming| total(incoming).filter(|total| *total == before + 110)).await;
    let all = wait_for_event(&mut totals, |incoming| total(incoming).filter(|total| *total > 1_000)).await;
    assert_eq!(all.max(settled(&mut totals).await), before + 1_110);

    node.post("STOP", Value::Null).await;
    let stopped = wait_for_event(&mut trace, |incoming| match incoming {
        ListenerEvent::Message(Message::Text(line), _) => {
            Some(Line::read(Network::Trace, &line)).filter(|line| line.signal() == Some("STOP"))
        }
        _ => None,
    });
    assert!(stopped.await.text.ends_with("[till] e->STOP() counting->stopped"));
    assert_eq!(*node.state().borrow(), "stopped");
}

/// A chart keeps running when its snoop queues are full.
#[tokio::test]
async fn an_unreachable_broker_does_not_block_a_chart_with_tracing_enabled() {
    let keys: Keys = Keys::generate().parse().unwrap();
    let nowhere: Broker = "amqp://guest:guest@127.0.0.1:1".parse().unwrap();
    let mut settings = Settings::new("lonely", nowhere, "lonely", keys.clone());
    (settings.trace, settings.spy) = (Some(keys.clone()), Some(keys));
    let turning = State::new("turning").on("TURN").go("turning").on("STOP").go("stopped");
    let chart = Chart::build("wheel").state(turning).state(State::new("stopped")).begin("turning").unwrap();
    let node = NetworkedChart::start(&chart, (), settings);
    let mut state = node.state();
    let stopped = async {
        for _ in 0..2_000 {
            node.post("TURN", Value::Null).await;
        }
        node.post("STOP", Value::Null).await;
        state.wait_for(|state| *state == "stopped").await.unwrap();
    };
    timeout(Duration::from_secs(20), stopped).await.expect("the chart is blocked");
}

#[tokio::test]
async fn live_callbacks_work_without_a_broker() {
    let nowhere: Broker = "amqp://guest:guest@127.0.0.1:1".parse().unwrap();
    let (trace, mut lines) = tokio::sync::mpsc::unbounded_channel();
    let spy = trace.clone();
    let settings = Settings::new("till", nowhere, "till", Keys::generate().parse().unwrap())
        .register_live_trace_callback(move |line| _ = trace.send(line.to_string()))
        .register_live_spy_callback(move |line| _ = spy.send(line.to_string()));
    let node = NetworkedChart::start(&counter(), 0, settings);
    node.post("STOP", Value::Null).await;
    node.snoop_scribble("done").await;
    for wanted in ["START", "[till] e->STOP() counting->stopped", "STOP:counting", "[till] # done"] {
        while !timeout(Duration::from_secs(20), lines.recv()).await.expect(wanted).unwrap().ends_with(wanted) {}
    }
}
