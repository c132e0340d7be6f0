//! An open connection to a broker, with one channel on a network's exchange.

use std::time::Duration;

use amqprs::callbacks::ChannelCallback;
use amqprs::channel::{
    BasicConsumeArguments, BasicQosArguments, Channel, ConsumerMessage, ExchangeDeclareArguments, QueueBindArguments,
    QueueDeclareArguments,
};
use amqprs::connection::{Connection, OpenConnectionArguments};
use amqprs::error::Error;
use amqprs::security::SecurityCredentials;
use amqprs::{Ack, BasicProperties, Cancel, CloseChannel, FieldTable, FieldValue, Nack, Return};
use async_trait::async_trait;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::timeout;

use crate::exchange::KEY_MAX;
use crate::{Broker, BrokerError, Network, WAITING_MAX};

/// The time to live of an unread message, in milliseconds.
const MESSAGE_TTL: i32 = 50_000;

/// The connection timeout. It must exceed the 3 s that RabbitMQ takes to refuse a login.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// A notification from the broker about a channel.
pub(crate) enum Notice {
    /// Publisher confirm: the delivery tag, and whether it also confirms all earlier tags.
    Confirmed(u64, bool),
    /// The channel or its consumer has ended, for this reason.
    Ended(String),
}

pub(crate) struct Session {
    pub(crate) connection: Connection,
    pub(crate) channel: Channel,
    pub(crate) notices: UnboundedReceiver<Notice>,
    broker: Broker,
    network: Network,
    /// The name of the consumed queue, and its binding pattern.
    binding: (String, String),
}

impl Session {
    /// Connects, and declares the network's exchange.
    pub(crate) async fn open(broker: &Broker, network: Network) -> Result<Self, BrokerError> {
        let connection = connect(broker, broker.arguments()?).await.map_err(|why| broker.error(why))?;
        let channel = connection.open_channel(None).await.map_err(|error| broker.error(error))?;
        let (notify, notices) = unbounded_channel();
        channel.register_callback(Callback(notify)).await.map_err(|error| broker.error(error))?;
        let mut session =
            Self { connection, channel, notices, broker: broker.clone(), network, binding: Default::default() };
        // Every client must declare the exchange with the same flags.
        let declared =
            session.channel.exchange_declare(ExchangeDeclareArguments::new(network.exchange(), "topic")).await;
        declared.map_err(|error| session.failure(error))?;
        Ok(session)
    }

    /// Returns an error with the broker's reason for closing the channel, or with `otherwise` if it gave none.
    pub(crate) fn failure(&mut self, otherwise: impl ToString) -> BrokerError {
        let mut notices = std::iter::from_fn(|| self.notices.try_recv().ok());
        let reason = notices.find_map(|notice| if let Notice::Ended(why) = notice { Some(why) } else { None });
        self.broker.error(reason.unwrap_or_else(|| otherwise.to_string()))
    }

    /// Subscribes to the routing keys that match a pattern.
    pub(crate) async fn consume(&mut self, pattern: &str) -> Result<UnboundedReceiver<ConsumerMessage>, BrokerError> {
        if pattern.len() > KEY_MAX {
            return Err(
                self.failure(format!("a pattern has at most {KEY_MAX} bytes, and this one has {}", pattern.len()))
            );
        }
        let mut arguments = FieldTable::new();
        if let Ok(name) = "x-message-ttl".try_into() {
            arguments.insert(name, FieldValue::I(MESSAGE_TTL));
        }
        let consumed = async {
            let queue = QueueDeclareArguments::exclusive_server_named().arguments(arguments).finish();
            let (queue, ..) = self.channel.queue_declare(queue).await?.unwrap_or_default();
            self.channel.queue_bind(QueueBindArguments::new(&queue, self.network.exchange(), pattern)).await?;
            // The prefetch count bounds the number of messages buffered locally.
            self.channel.basic_qos(BasicQosArguments::new(0, WAITING_MAX as u16, false)).await?;
            let consume = BasicConsumeArguments::new(&queue, "").manual_ack(true).finish();
            self.binding = (queue, pattern.into());
            self.channel.basic_consume_rx(consume).await
        };
        consumed.await.map(|(_, messages)| messages).map_err(|error| self.failure(error))
    }

    /// Declares the exchange and the binding again. Deleting an exchange removes its bindings without any notice.
    pub(crate) async fn redeclare(&self) -> Result<(), Error> {
        let ((queue, pattern), exchange) = (&self.binding, self.network.exchange());
        self.channel.exchange_declare(ExchangeDeclareArguments::new(exchange, "topic").no_wait(true).finish()).await?;
        self.channel.queue_bind(QueueBindArguments::new(queue, exchange, pattern).no_wait(true).finish()).await
    }
}

async fn connect(broker: &Broker, mut arguments: OpenConnectionArguments) -> Result<Connection, String> {
    let open =
        async |arguments: &OpenConnectionArguments| timeout(HANDSHAKE_TIMEOUT, Connection::open(arguments)).await;
    let error = match open(&arguments).await.map_err(|_| "the broker does not respond")? {
        Ok(connection) => return Ok(connection),
        Err(error) => error.to_string(),
    };
    if error.contains("NOT_ALLOWED") {
        let (user, host) = (broker.user(), arguments.get_virtual_host());
        return Err(format!("the virtual host {host:?} does not exist, or the user {user:?} has no permission for it"));
    }
    // A broker refuses a login by closing the socket. To tell that from other failures, retry without a password and
    // check whether the handshake reaches authentication.
    match open(arguments.credentials(SecurityCredentials::new_external())).await {
        Ok(Err(Error::ConnectionOpenError(why))) if why.contains("authentication") && !error.contains("refused") => {
            Err(format!("the broker refused the login; check the password of the user {:?}", broker.user()))
        }
        _ => Err(error),
    }
}

struct Callback(UnboundedSender<Notice>);

#[async_trait]
impl ChannelCallback for Callback {
    async fn publish_ack(&mut self, _: &Channel, ack: Ack) {
        let _ = self.0.send(Notice::Confirmed(ack.delivery_tag(), ack.mutiple()));
    }

    /// Treats a nack like a publisher confirm. Retransmitting is pointless, as the broker would reject it again.
    async fn publish_nack(&mut self, _: &Channel, nack: Nack) {
        tracing::warn!("the broker rejected a message");
        let _ = self.0.send(Notice::Confirmed(nack.delivery_tag(), nack.multiple()));
    }

    async fn publish_return(&mut self, _: &Channel, _: Return, _: BasicProperties, _: Vec<u8>) {}

    async fn close(&mut self, _: &Channel, close: CloseChannel) -> Result<(), Error> {
        let cause = if close.reply_code() == 403 { "a permission is missing: " } else { "" };
        let _ = self.0.send(Notice::Ended(format!("{cause}{}", close.reply_text())));
        Ok(())
    }

    async fn cancel(&mut self, _: &Channel, _: Cancel) -> Result<(), Error> {
        let _ = self.0.send(Notice::Ended("the queue was deleted".into()));
        Ok(())
    }

    async fn flow(&mut self, _: &Channel, is_active: bool) -> Result<bool, Error> {
        Ok(is_active)
    }
}
