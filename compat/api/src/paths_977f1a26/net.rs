//! Additions to the public API of `rumormill_net` in release 977f1a26.

mod cluster {
    use rumormill_net::cluster::{Receiver, Sender};

    async fn items() {
        methods! {
            Receiver { recv_bytes(&mut Receiver).await -> std::io::Result<Vec<u8>> }
            Sender { send_bytes(&Sender, Vec<u8>).await }
        }
    }
}
