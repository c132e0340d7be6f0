//! Operator actions on a real RabbitMQ: TLS, users, permissions, deletions and alarms.

use std::io::{Read, Seek};
use std::process::Command;
use std::time::Duration;

use amqprs::channel::ExchangeDeleteArguments;
use amqprs::connection::{Connection, OpenConnectionArguments};
use rumormill_mesh::{Broker, Keys, Listener, ListenerEvent, Message, Network, Publisher};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::common::{Rabbit, is_connected, wait_for_event};
use crate::rabbit::free_port;

fn control(rabbit: &Rabbit, arguments: &str) -> Vec<u8> {
    let output = rabbit.program("rabbitmqctl").args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    output.stdout
}

async fn disconnect_reason(url: String, keys: &Keys) -> String {
    let mut listener = Listener::start(url.parse::<Broker>().unwrap(), Network::Mesh, "#", keys.clone());
    wait_for_event(&mut listener, |incoming| {
        if let ListenerEvent::Disconnected(why) = incoming { Some(why.to_string()) } else { None }
    })
    .await
}

/// Publishes `text` repeatedly until the listener receives it.
async fn publish_until_received(publisher: &Publisher, listener: &mut Listener, text: &str) {
    let message = Message::Text(text.into());
    let publish = async {
        loop {
            publisher.publish("key", &message).await;
            sleep(Duration::from_millis(200)).await;
        }
    };
    let is_expected = |incoming| matches!(incoming, ListenerEvent::Message(body, _) if body == message).then_some(());
    tokio::select! { () = publish => {}, () = wait_for_event(listener, is_expected) => {} }
}

#[tokio::test]
async fn clients_handle_broker_reconfiguration() {
    let (folder, tls) = (tempfile::tempdir().unwrap(), free_port());
    let at = folder.path().display();
    let config = format!(
        "listeners.ssl.1 = 127.0.0.1:{tls}\nssl_options.certfile = {at}/cert\nssl_options.keyfile = {at}/key\n"
    );
    let request = "req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=localhost \
                   -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
    Command::new("openssl").args(request.split_whitespace()).current_dir(folder.path()).output().unwrap();
    let rabbit = Rabbit::configured(&config).await;
    let mut log = tempfile::NamedTempFile::new().unwrap();
    let subscriber = tracing_subscriber::fmt().with_writer(log.reopen().unwrap()).finish();
    let _logging = tracing::subscriber::set_default(subscriber);

    let (keys, port): (Keys, _) = (Keys::generate().parse().unwrap(), rabbit.port);
    control(&rabbit, "add_user bob secret");
    control(&rabbit, "set_permissions bob ^$ ^$ ^$");
    let (password, permission, host, certificate) = tokio::join!(
        disconnect_reason(format!("amqp://bob:wrong@127.0.0.1:{port}"), &keys),
        disconnect_reason(format!("amqp://bob:secret@127.0.0.1:{port}"), &keys),
        disconnect_reason(format!("amqp://bob:secret@127.0.0.1:{port}/shop"), &keys),
        disconnect_reason(format!("amqps://guest:guest@127.0.0.1:{tls}"), &keys),
    );
    assert!(password.ends_with("check the password of the user \"bob\""), "{password}");
    assert!(
        permission.contains("a permission is missing") && permission.contains("miros.mesh.exchange"),
        "{permission}"
    );
    assert!(host.contains("the virtual host \"shop\""), "{host}");
    assert!(certificate.contains("certificate"), "{certificate}");

    let broker: Broker =
        format!("amqps://guest:guest@127.0.0.1:{tls}?cacertfile={at}/cert&heartbeat=30").parse().unwrap();
    let mut listener = Listener::start(broker.clone(), Network::Mesh, "#", keys.clone());
    wait_for_event(&mut listener, is_connected).await;
    let publisher = Publisher::start(broker, Network::Mesh, keys);
    publish_until_received(&publisher, &mut listener, "over TLS").await;

    let queues: Value = serde_json::from_slice(&control(&rabbit, "--formatter json list_queues name")).unwrap();
    control(&rabbit, &format!("delete_queue {}", queues[0]["name"].as_str().unwrap()));
    publish_until_received(&publisher, &mut listener, "after the queue was deleted").await;

    let connection =
        Connection::open(&OpenConnectionArguments::new("127.0.0.1", port, "guest", "guest")).await.unwrap();
    let channel = connection.open_channel(None).await.unwrap();
    channel.exchange_delete(ExchangeDeleteArguments::new("miros.mesh.exchange")).await.unwrap();
    publish_until_received(&publisher, &mut listener, "after the exchange was deleted").await;

    let wrong_key = Publisher::start(rabbit.broker(), Network::Mesh, Keys::generate().parse().unwrap());
    wrong_key.publish("wrong.key", &Message::Text("x".into())).await;
    wait_for_event(&mut listener, |incoming| matches!(incoming, ListenerEvent::Refused(_)).then_some(())).await;
    assert_eq!(listener.refused_key(), "wrong.key");

    control(&rabbit, "set_vm_memory_high_watermark 0");
    let warned = async {
        let mut text = String::new();
        while !text.contains("blocks publishers") {
            publisher.publish("key", &Message::Text("blocked".into())).await;
            sleep(Duration::from_millis(200)).await;
            log.rewind().and_then(|()| log.read_to_string(&mut text)).unwrap();
        }
    };
    timeout(Duration::from_secs(60), warned).await.expect("there is no warning");
}
