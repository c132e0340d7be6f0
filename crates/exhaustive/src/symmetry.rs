//! Symmetry reduction, without knowing where a state or a message holds peer numbers.
//!
//! The image of a state under a renumbering is defined by behavior: it is the state that the renumbered peer reaches
//! with the images of the same inputs. If two derivations give different images, the protocol is not symmetric.

use std::collections::BTreeSet;

use rumormill_sim::peers::Sparse;

use crate::ExhaustiveError;
use crate::space::{Edge, Id, Outcome, VIOLATION, index, owner};

/// The most renumberings: those of five peers.
pub const ORDER_MAX: usize = 120;

pub(crate) struct Symmetry {
    /// The renumberings, of peers from 0. The first is the identity.
    permutations: Vec<Vec<usize>>,
    /// `products[g][h]` is the index of the renumbering that applies `g`, and then `h`.
    products: Vec<Vec<usize>>,
    /// The images of each item under all renumberings, by the item's index.
    images: Sparse<usize>,
    pub rows: Vec<Vec<Id>>,
}

impl Symmetry {
    pub fn new(groups: &[Vec<u32>], peers: u32) -> Result<Self, ExhaustiveError> {
        let mut permutations = vec![Vec::from_iter(0..peers as usize)];
        let mut named = BTreeSet::new();
        for group in groups {
            if group.len() < 2 || group.iter().any(|peer| !(1..=peers).contains(peer) || !named.insert(*peer)) {
                return Err(ExhaustiveError::InvalidSymmetry { group: group.clone(), peers });
            }
            for (count, &new) in group.iter().enumerate() {
                let swapped = |(old, mut permutation): (&u32, Vec<usize>)| {
                    permutation.swap(*old as usize - 1, new as usize - 1);
                    permutation
                };
                let more = group[..count]
                    .iter()
                    .flat_map(|old| permutations.iter().map(move |permutation| (old, permutation.clone())));
                permutations.extend(Vec::from_iter(more.map(swapped)));
                if permutations.len() > ORDER_MAX {
                    return Err(ExhaustiveError::LargeSymmetry);
                }
            }
        }
        let product = |g: &Vec<usize>, h: &Vec<usize>| {
            permutations
                .iter()
                .position(|candidate| candidate.iter().zip(g).all(|(image, peer)| *image == h[*peer]))
                .unwrap_or(0)
        };
        let products = permutations.iter().map(|g| permutations.iter().map(|h| product(g, h)).collect()).collect();
        Ok(Self { permutations, products, images: Sparse::default(), rows: Vec::new() })
    }

    pub fn order(&self) -> usize {
        self.permutations.len()
    }

    /// Relates the parts of the initial state: two that are their own images, and then the peers.
    pub fn begin(&mut self, initial: &[Id]) {
        for (place, &id) in initial.iter().enumerate() {
            let image =
                |permutation: &Vec<usize>| place.checked_sub(2).map_or(id, |peer| initial[2 + permutation[peer]]);
            self.relate(&Vec::from_iter(self.permutations.iter().map(image)));
        }
    }

    fn image(&self, id: Id, permutation: usize) -> Option<Id> {
        self.images.get(&(index(id) as u64)).filter(|_| id & VIOLATION == 0).map(|row| self.rows[*row][permutation])
    }

    /// Returns the ids under each renumbering. One that names no item is its own image.
    pub fn images_of(&self, ids: &[Id]) -> Vec<Vec<Id>> {
        (0..self.order())
            .map(|permutation| ids.iter().map(|&id| self.image(id, permutation).unwrap_or(id)).collect())
            .collect()
    }

    /// Records that these are the images of the first, and what follows for their own images. Fails if that contradicts
    /// what is known.
    pub fn relate(&mut self, images: &[Id]) -> Option<()> {
        let kind = |id: Id| (id == 0, id & VIOLATION != 0);
        if !images.iter().all(|id| kind(*id) == kind(images[0])) {
            return None;
        }
        if self.order() == 1 || kind(images[0]) != (false, false) {
            return Some(());
        }
        for (products, &id) in self.products.iter().zip(images) {
            let row = Vec::from_iter(products.iter().map(|product| images[*product]));
            let count = self.rows.len();
            match *self.images.entry(index(id) as u64).or_insert(count) {
                new if new == count => self.rows.push(row),
                known if self.rows[known] != row => return None,
                // The first one's images have been related before, and so have theirs.
                _ if std::ptr::eq(products, &self.products[0]) => break,
                _ => {}
            }
        }
        Some(())
    }

    /// Relates the outcomes of an event to those of its images, which may be in another order.
    pub fn relate_outcomes(&mut self, all: &[Vec<Outcome>]) -> Option<()> {
        if !all.iter().all(|outcomes| outcomes.len() == all[0].len()) {
            return None;
        }
        let mut unmatched = Vec::from_iter(all.iter().map(Vec::from_iter));
        for outcome in all[0].iter().filter(|_| all.len() > 1) {
            let mut rows = Vec::new();
            for (permutation, candidates) in unmatched.iter_mut().enumerate() {
                let mut matches =
                    candidates.iter().map(|candidate| self.parts(outcome, candidate, permutation)).enumerate();
                let (place, row) = matches.find_map(|(place, row)| Some((place, row?)))?;
                candidates.remove(place);
                rows.push(row);
            }
            (0..rows[0].len()).try_for_each(|part| self.relate(&Vec::from_iter(rows.iter().map(|row| row[part]))))?;
        }
        Some(())
    }

    /// If `image` can be the image of `outcome`, returns its ids in the order that matches those of `outcome`.
    fn parts(&self, outcome: &Outcome, image: &Outcome, permutation: usize) -> Option<Vec<Id>> {
        let ids = |edge: Edge| [edge.next, edge.seen, edge.entries, edge.reached, edge.violation];
        let shape = |edge: Edge| Edge { next: 0, seen: 0, entries: 0, reached: 0, violation: 0, ..edge };
        let fits = |id: Id, image: Id| self.image(id, permutation).is_none_or(|known| known == image);
        let mut parts = ids(image.edge).to_vec();
        let mut sends = image.sends.clone();
        let is_alike = shape(outcome.edge) == shape(image.edge) && outcome.sends.len() == sends.len();
        if !(is_alike && ids(outcome.edge).iter().zip(&parts).all(|(id, image)| fits(*id, *image))) {
            return None;
        }
        for &send in &outcome.sends {
            let receiver = self.permutations[permutation][owner(send)];
            parts.push(sends.remove(sends.iter().position(|&sent| owner(sent) == receiver && fits(send, sent))?));
        }
        Some(parts)
    }
}
