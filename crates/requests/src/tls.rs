//! TLS for the client. It protects nothing: a run must repeat, so every key is constant, and the services of a test have
//! certificates of their own making, so every one is accepted.

use std::io::{self, Read, Write};
use std::sync::Arc;

use curve25519_dalek::MontgomeryPoint;
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{
    ActiveKeyExchange, CryptoProvider, GetRandomFailed, SecureRandom, SharedSecret, SupportedKxGroup, ring,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    ClientConfig, ClientConnection, DigitallySignedStruct, Error, NamedGroup, PeerMisbehaved, SignatureScheme,
};

use super::world::Socket;

/// The client's private key of X25519, and the value of each "random" byte.
const SECRET: [u8; 32] = [0x52; 32];

/// The TLS session on one socket.
pub(super) struct Tls(ClientConnection);

impl Tls {
    /// Performs the handshake.
    pub async fn connect(socket: &Socket, name: &str) -> io::Result<Self> {
        let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
        let connection = ClientConnection::new(config().map_err(io::Error::other)?, name);
        let mut tls = Self(connection.map_err(io::Error::other)?);
        tls.0.set_buffer_limit(None);
        while tls.0.is_handshaking() {
            tls.flush(socket).await?;
            let received = socket.read().await?;
            if received.is_empty() {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            tls.decrypt(&received)?;
        }
        Ok(tls)
    }

    pub async fn write_all(&mut self, socket: &Socket, data: &[u8]) -> io::Result<()> {
        self.0.writer().write_all(data)?;
        self.flush(socket).await
    }

    /// Returns the next bytes, or none once the peer has closed the connection.
    pub async fn read(&mut self, socket: &Socket) -> io::Result<Vec<u8>> {
        loop {
            let received = socket.read().await?;
            let plain = self.decrypt(&received)?;
            let has_closed = self.0.process_new_packets().is_ok_and(|state| state.peer_has_closed());
            if !plain.is_empty() || received.is_empty() || has_closed {
                return Ok(plain);
            }
        }
    }

    async fn flush(&mut self, socket: &Socket) -> io::Result<()> {
        let mut records = Vec::new();
        while self.0.wants_write() {
            self.0.write_tls(&mut records)?;
        }
        socket.write_all(&records).await
    }

    /// Takes in records, and returns their data.
    fn decrypt(&mut self, mut records: &[u8]) -> io::Result<Vec<u8>> {
        let mut plain = Vec::new();
        while !records.is_empty() && self.0.read_tls(&mut records)? > 0 {
            let length = self.0.process_new_packets().map_err(io::Error::other)?.plaintext_bytes_to_read();
            self.0.reader().take(length as u64).read_to_end(&mut plain)?;
        }
        Ok(plain)
    }
}

fn config() -> Result<Arc<ClientConfig>, Error> {
    #[expect(deprecated, reason = "only its ciphers are used, and not its key exchange")]
    let provider = CryptoProvider { kx_groups: vec![&Constant], secure_random: &Constant, ..ring::default_provider() };
    let verifier = Trusting(provider.signature_verification_algorithms.supported_schemes());
    let builder = ClientConfig::builder_with_provider(provider.into()).with_safe_default_protocol_versions()?;
    let mut config = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)).with_no_client_auth();
    config.resumption = Resumption::disabled();
    Ok(config.into())
}

/// Stands in for each source of randomness.
#[derive(Debug)]
struct Constant;

impl SecureRandom for Constant {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), GetRandomFailed> {
        bytes.fill(SECRET[0]);
        Ok(())
    }
}

impl SupportedKxGroup for Constant {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        Ok(Box::new(KeyExchange(MontgomeryPoint::mul_base_clamped(SECRET))))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

/// An exchange with the public key of [`SECRET`].
struct KeyExchange(MontgomeryPoint);

impl ActiveKeyExchange for KeyExchange {
    fn complete(self: Box<Self>, peer_key: &[u8]) -> Result<SharedSecret, Error> {
        let peer_key = peer_key.try_into().map_err(|_| PeerMisbehaved::InvalidKeyShare)?;
        Ok(MontgomeryPoint(peer_key).mul_clamped(SECRET).as_bytes()[..].into())
    }

    fn pub_key(&self) -> &[u8] {
        self.0.as_bytes()
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

/// Accepts every certificate, and every signature of these schemes.
#[derive(Debug)]
struct Trusting(Vec<SignatureScheme>);

impl ServerCertVerifier for Trusting {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.clone()
    }
}
