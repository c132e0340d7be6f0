//! Vivaldi network coordinates, in which distance predicts the delay even between nodes that never pinged each other.
//!
//! Dabek, Cox, Kaashoek, Morris: "Vivaldi: A Decentralized Network Coordinate System", SIGCOMM 2004; two dimensions
//! plus height, section 5.4.

use rumormill_core::Rng;
use serde::{Deserialize, Serialize};

/// The weight of one sample when updating the position and the error estimate (Vivaldi paper, section 3.3).
const GAIN: f32 = 0.25;

/// Minimum height, the delay to the network core, in milliseconds.
const HEIGHT_MIN: f32 = 0.1;

/// A node's position: two dimensions and a height, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Coordinates {
    x: f32,
    y: f32,
    height: f32,
    /// The estimated relative error of distances from this position, initially 1.
    error: f32,
}

impl Default for Coordinates {
    fn default() -> Self {
        Self { x: 0.0, y: 0.0, height: HEIGHT_MIN, error: 1.0 }
    }
}

impl Coordinates {
    /// Returns the predicted one-way delay to another node, in milliseconds.
    #[must_use]
    pub fn distance(&self, other: &Self) -> f64 {
        f64::from(length(self.x - other.x, self.y - other.y) + self.height + other.height)
    }

    /// Returns the position in the plane, without the height.
    #[must_use]
    pub fn plane(&self) -> (f64, f64) {
        (self.x.into(), self.y.into())
    }

    /// Returns whether all values are in the range that a correct node can report.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        let is_near = |value: f32| value.abs() < 1e6;
        is_near(self.x)
            && is_near(self.y)
            && (HEIGHT_MIN..1e6).contains(&self.height)
            && (0.0..=1.0).contains(&self.error)
    }

    /// Updates the position from a measured delay to `other`. The step is weighted by the two nodes' error estimates.
    pub fn measured(&mut self, other: &Self, delay_ms: f64, rng: &mut Rng) {
        let delay = (delay_ms as f32).max(HEIGHT_MIN);
        let distance = self.distance(other) as f32;
        let trust = self.error / (self.error + other.error).max(f32::MIN_POSITIVE);
        let wrong = (distance - delay).abs() / delay;
        self.error = (wrong * GAIN * trust + self.error * (1.0 - GAIN * trust)).clamp(0.0, 1.0);
        let push = GAIN * trust * (delay - distance);
        let (mut x, mut y) = (self.x - other.x, self.y - other.y);
        let mut apart = length(x, y);
        if apart < 1e-3 {
            // The positions coincide, so pick a random direction.
            let angle = rng.unit() * std::f64::consts::TAU;
            (x, y, apart) = (libm::cos(angle) as f32, libm::sin(angle) as f32, 1.0);
        }
        let heights = self.height + other.height;
        (self.x, self.y) = (self.x + push * x / apart, self.y + push * y / apart);
        self.height = (self.height + push * heights / distance.max(HEIGHT_MIN)).max(HEIGHT_MIN);
    }
}

fn length(x: f32, y: f32) -> f32 {
    libm::sqrtf(x * x + y * y)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coordinate_distances_converge_to_measured_delays() {
        let mut rng = Rng::new(5);
        let points: Vec<(f32, f32)> = (0..30).map(|_| (rng.unit() as f32 * 100.0, rng.unit() as f32 * 100.0)).collect();
        let delay = |one: usize, other: usize| {
            5.0 + f64::from(length(points[one].0 - points[other].0, points[one].1 - points[other].1))
        };
        let mut nodes = vec![Coordinates::default(); 30];
        for _ in 0..6_000 {
            let (one, other) = (rng.below(30) as usize, rng.below(30) as usize);
            if one != other {
                let there = nodes[other];
                nodes[one].measured(&there, delay(one, other), &mut rng);
            }
        }
        assert!(nodes.iter().all(Coordinates::is_sound));
        let pairs = (0..30).flat_map(|one| (0..one).map(move |other| (one, other)));
        let errors = pairs.map(|(one, other)| (nodes[one].distance(&nodes[other]) / delay(one, other) - 1.0).abs());
        let mut errors: Vec<f64> = errors.collect();
        errors.sort_by(f64::total_cmp);
        assert!(errors[errors.len() / 2] < 0.1, "median error {}", errors[errors.len() / 2]);
    }
}
