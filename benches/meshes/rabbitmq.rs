//! RabbitMQ with a plain client: no encryption and no publisher confirms.

use amqprs::BasicProperties;
use amqprs::channel::{
    BasicConsumeArguments, BasicPublishArguments, Channel, ConsumerMessage, ExchangeDeclareArguments,
    QueueBindArguments, QueueDeclareArguments,
};
use amqprs::connection::{Connection, OpenConnectionArguments};
use anyhow::{Context as _, Result};
use tokio::sync::mpsc::UnboundedReceiver;

use super::{Publish, Receive, number};

const EXCHANGE: &str = "plain";
const KEY: &str = "clock";

/// An AMQP channel, together with the connection that must stay open for it.
pub struct End {
    channel: Channel,
    _connection: Connection,
}

pub struct Subscription {
    messages: UnboundedReceiver<ConsumerMessage>,
    _end: End,
}

pub async fn plain(port: u16) -> Result<(End, Subscription)> {
    let (publisher, end) = (End::open(port).await?, End::open(port).await?);
    let queue = end.channel.queue_declare(QueueDeclareArguments::exclusive_server_named()).await?;
    let (queue, ..) = queue.context("RabbitMQ names no queue")?;
    end.channel.queue_bind(QueueBindArguments::new(&queue, EXCHANGE, KEY)).await?;
    let (_, messages) =
        end.channel.basic_consume_rx(BasicConsumeArguments::new(&queue, "").auto_ack(true).finish()).await?;
    Ok((publisher, Subscription { messages, _end: end }))
}

impl End {
    async fn open(port: u16) -> Result<Self> {
        let connection = Connection::open(&OpenConnectionArguments::new("127.0.0.1", port, "guest", "guest")).await?;
        let channel = connection.open_channel(None).await?;
        channel.exchange_declare(ExchangeDeclareArguments::new(EXCHANGE, "topic")).await?;
        Ok(Self { channel, _connection: connection })
    }
}

impl Publish for End {
    async fn send_text(&self, text: String) -> Result<()> {
        let arguments = BasicPublishArguments::new(EXCHANGE, KEY);
        Ok(self.channel.basic_publish(BasicProperties::default(), text.into_bytes(), arguments).await?)
    }
}

impl Receive for Subscription {
    async fn receive_number(&mut self) -> Result<usize> {
        let message = self.messages.recv().await.context("RabbitMQ has gone")?;
        number(std::str::from_utf8(&message.content.unwrap_or_default())?)
    }
}
