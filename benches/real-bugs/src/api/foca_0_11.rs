//! The identity and the random number generator for foca 0.11 and 0.12.

use rand::SeedableRng;
pub use rand::rngs::StdRng as Generator;

use super::foca::Id;

pub fn generator(seed: u64) -> Generator {
    Generator::seed_from_u64(seed)
}

impl super::library::Identity for Id {
    fn renew(&self) -> Option<Self> {
        Some(Self(self.0, self.1 + 1))
    }

    fn has_same_prefix(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}
