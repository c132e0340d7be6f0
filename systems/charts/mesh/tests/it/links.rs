//! Charts and listeners connected by direct links, without a broker.

use std::time::Duration;

use rumormill_charts::{Chart, Event, State};
use rumormill_mesh::{
    Cause, Contact, Keys, Line, Links, Listener, ListenerEvent, Message, Network, NetworkedChart, Publisher, Settings,
    Snoop, SnoopEvent, Stamp,
};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(30);

/// Opens `Links` as a separate program would, and returns them with their temporary folder.
async fn program(others: &[Contact]) -> (Links, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let links = Links::open(folder.path(), ([127, 0, 0, 1], 0).into(), others).await.unwrap();
    (links, folder)
}

async fn wait_for_peers(links: &Links, others: usize) {
    let mut count = links.others();
    timeout(TIMEOUT, count.wait_for(|count| *count == others)).await.expect("timed out waiting for peers").unwrap();
}

/// A chart that answers each payload `x` by publishing `[x, x]` under `doubled`.
fn doubler() -> Chart<(), Value> {
    let doubling = State::new("doubling").on("DOUBLE").hook(|cx, event: &Event<Value>| {
        let doubled = json!([event.payload, event.payload]);
        cx.transmit("doubled", Event::new("DOUBLED", doubled)).unwrap();
    });
    Chart::build("doubler").state(doubling).begin("doubling").unwrap()
}

async fn wait_for_event(listener: &mut Listener) -> ListenerEvent {
    timeout(TIMEOUT, listener.next()).await.expect("timed out waiting for an event").unwrap()
}

#[tokio::test]
async fn messaging_and_snooping_work_over_direct_links() {
    let [mesh, snoop]: [Keys; 2] = [(); 2].map(|()| Keys::generate().parse().unwrap());
    let (first, _one) = program(&[]).await;
    let (second, _two) = program(&[first.contact()]).await;
    // The third program discovers the second one through the first.
    let (third, _three) = program(&[first.contact()]).await;
    let mut doubled = Listener::start(second.clone(), Network::Mesh, "doubled", mesh.clone());
    let mut wrong_key = Listener::start(second.clone(), Network::Mesh, "strange", snoop.clone());
    let mut spy = Listener::start(second.clone(), Network::Spy, Network::Spy.key(), snoop.clone());
    for listener in [&mut doubled, &mut wrong_key, &mut spy] {
        assert_eq!(wait_for_event(listener).await, ListenerEvent::Connected);
    }
    for links in [&first, &second, &third] {
        wait_for_peers(links, 2).await;
    }

    let mut settings = Settings::new("doubler", first.clone(), "double", mesh.clone());
    settings.spy = Some(snoop);
    let _node = NetworkedChart::start(&doubler(), (), settings);
    let ListenerEvent::Message(Message::Text(line), _) = wait_for_event(&mut spy).await else {
        panic!("there is no line")
    };
    assert_eq!(Line::read(Network::Spy, &line).text, "doubler START");

    let publisher = Publisher::start(third.clone(), Network::Mesh, mesh.clone());
    let ask = |payload: Value| Message::Event { from: String::new(), signal: "DOUBLE".into(), payload };
    // Retry until the publisher has learned of the chart's subscription, because earlier messages are discarded.
    while timeout(Duration::from_millis(200), wait_for_event(&mut doubled)).await.is_err() {
        publisher.publish("double", &ask(json!("?"))).await;
    }
    for (time, payload) in (1..).zip([Value::Null, json!("text"), json!([1, [2, [3.5]]]), json!("x".repeat(10_000))]) {
        let stamp = Stamp { by: "asker".into(), time, cause: None, chart: None };
        publisher.publish_stamped("double", &ask(payload.clone()), Some(&stamp)).await;
        let right = json!([payload, payload]);
        let reply = loop {
            // Responses to the retries may still arrive.
            match wait_for_event(&mut doubled).await {
                ListenerEvent::Message(Message::Event { payload, .. }, stamp) if payload == right => {
                    break stamp.unwrap();
                }
                _ => {}
            }
        };
        let cause = Cause { by: "asker".into(), time, signal: "DOUBLE".into() };
        assert!(reply.by == "doubler" && reply.time > time && reply.cause == Some(cause), "{reply:?}");
    }
    // A listener with the wrong key reports the rejected message exactly once.
    publisher.publish("strange", &ask(Value::Null)).await;
    assert!(matches!(wait_for_event(&mut wrong_key).await, ListenerEvent::Refused(_)));
    assert!(timeout(Duration::from_millis(500), wrong_key.next()).await.is_err());

    // A program can leave without blocking the others, and a new one can publish immediately.
    drop((publisher, third));
    wait_for_peers(&first, 1).await;
    let (fourth, _four) = program(&[second.contact()]).await;
    wait_for_peers(&fourth, 2).await;
    Publisher::start(fourth.clone(), Network::Mesh, mesh).publish("double", &ask(json!(4))).await;
    while !matches!(wait_for_event(&mut doubled).await, ListenerEvent::Message(Message::Event { payload, .. }, _) if payload == json!([4, 4]))
    {
    }
}

#[tokio::test]
async fn a_late_observer_receives_the_descriptor_of_an_idle_chart() {
    let (first, _one) = program(&[]).await;
    let (second, _two) = program(&[first.contact()]).await;
    let keys: Keys = Keys::generate().parse().unwrap();
    let mut settings = Settings::new("doubler", first, "double", keys.clone());
    settings.spy = Some(keys.clone());
    let _node = NetworkedChart::start(&doubler(), (), settings);
    let mut snoop = Snoop::start(second, &[Network::Trace, Network::Spy], &keys);
    let descriptor = async {
        loop {
            if let SnoopEvent::Descriptor(descriptor, stamp) = snoop.next().await.unwrap() {
                return (descriptor, stamp);
            }
        }
    };
    let (descriptor, stamp) = timeout(TIMEOUT, descriptor).await.unwrap();
    let state = descriptor.chart.states.first().map(|state| &*state.name);
    assert_eq!((stamp.by.as_str(), Some(&*descriptor.state)), ("doubler", state));
    assert_eq!(stamp.chart.as_deref(), Some(&*descriptor.chart.name));
}
