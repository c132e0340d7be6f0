//! The identity and the random number generator for foca 2.

use rumormill_core::PeerId;
pub use rumormill_core::Rng as Generator;

use super::foca::Id;

pub fn generator(seed: u64) -> Generator {
    Generator::new(seed)
}

impl super::library::Identity for Id {
    type Addr = PeerId;

    fn renew(&self) -> Option<Self> {
        Some(Self(self.0, self.1 + 1))
    }

    fn addr(&self) -> PeerId {
        self.0
    }

    fn win_addr_conflict(&self, adversary: &Self) -> bool {
        self.1 > adversary.1
    }
}
