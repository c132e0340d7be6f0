//! A chunked copy-on-write vector of small values.
//!
//! A view of a million peers is cloned for each checkpoint and for each browser client in playback. Clones share their
//! chunks, and a chunk is copied on its first write.

use std::sync::Arc;

/// The default chunk length: large enough to keep the chunk count low, and small enough to make a copy cheap.
const CHUNK: usize = 4096;

/// A vector stored in chunks of `N` values.
#[derive(Clone, Debug)]
pub(super) struct Chunks<T, const N: usize = CHUNK> {
    len: usize,
    chunks: Vec<Chunk<T>>,
    /// A chunk of default values, shared as the contents of every chunk that has not been written yet.
    blank: Arc<Vec<T>>,
}

#[derive(Clone, Debug)]
enum Chunk<T> {
    /// Exclusively owned, and writable in place.
    Own(Vec<T>),
    /// Possibly shared with clones.
    Shared(Arc<Vec<T>>),
}

impl<T> Chunk<T> {
    fn values(&self) -> &[T] {
        match self {
            Self::Own(values) => values,
            Self::Shared(values) => values,
        }
    }

    fn is(&self, known: &Arc<Vec<T>>) -> bool {
        matches!(self, Self::Shared(values) if Arc::ptr_eq(values, known))
    }
}

impl<T: Copy + Default, const N: usize> Chunks<T, N> {
    /// Creates `len` default values, which take almost no memory until they are written.
    pub fn new(len: usize) -> Self {
        let mut vector = Self { len: 0, chunks: Vec::new(), blank: Arc::new(vec![T::default(); N]) };
        vector.grow(len);
        vector
    }

    /// Extends the vector with default values to at least `len`.
    pub fn grow(&mut self, len: usize) {
        self.len = self.len.max(len);
        let chunks = self.len.div_ceil(N).max(self.chunks.len());
        self.chunks.resize_with(chunks, || Chunk::Shared(Arc::clone(&self.blank)));
    }

    pub const fn len(&self) -> usize {
        self.len
    }

    pub fn get(&self, index: usize) -> Option<T> {
        if index >= self.len {
            return None;
        }
        self.chunks.get(index / N)?.values().get(index % N).copied()
    }

    /// Returns a mutable reference to a value. A shared chunk is copied first.
    pub fn get_mut(&mut self, index: usize) -> Option<&mut T> {
        if index >= self.len {
            return None;
        }
        let chunk = self.chunks.get_mut(index / N)?;
        if let Chunk::Shared(shared) = chunk {
            // Avoid the copy if this is the only reference to the chunk.
            let own = Arc::get_mut(shared).map(std::mem::take).unwrap_or_else(|| shared.to_vec());
            *chunk = Chunk::Own(own);
        }
        match chunk {
            Chunk::Own(values) => values.get_mut(index % N),
            Chunk::Shared(_) => None,
        }
    }

    /// Iterates over the indices and values of all chunks that have been written.
    pub fn touched(&self) -> impl Iterator<Item = (usize, T)> {
        let touched = self.chunks.iter().enumerate().filter(|(_, chunk)| !chunk.is(&self.blank));
        touched.flat_map(|(number, chunk)| {
            let values = chunk.values().iter().enumerate();
            values.map(move |(index, &value)| (number * N + index, value))
        })
    }

    /// Marks all chunks as shared, so that later clones do not copy them.
    pub fn share(&mut self) {
        for chunk in &mut self.chunks {
            if let Chunk::Own(values) = chunk {
                *chunk = Chunk::Shared(Arc::new(std::mem::take(values)));
            }
        }
    }

    /// Returns the approximate memory use, excluding memory shared with `other`.
    pub fn bytes(&self, other: Option<&Self>) -> usize {
        let other_chunk = |index: usize| match other.and_then(|other| other.chunks.get(index)) {
            Some(Chunk::Shared(values)) => Some(values),
            _ => None,
        };
        let is_own = |&(index, chunk): &(usize, &Chunk<T>)| {
            !chunk.is(&self.blank) && other_chunk(index).is_none_or(|values| !chunk.is(values))
        };
        let own = self.chunks.iter().enumerate().filter(is_own);
        own.count() * N * size_of::<T>() + self.chunks.len() * size_of::<Chunk<T>>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn clones_behave_like_independent_vectors(
            steps in prop::collection::vec((0_usize..40, any::<u32>(), 0_u8..5), 0..200),
        ) {
            let (mut vector, mut plain) = (Chunks::<u32, 4>::new(10), vec![0; 10]);
            let mut clones: Vec<(Chunks<u32, 4>, Vec<u32>)> = Vec::new();
            for (index, value, step) in steps {
                match step {
                    0 => {
                        vector.grow(index);
                        plain.resize(plain.len().max(index), 0);
                    }
                    1 => {
                        vector.share();
                        clones.push((vector.clone(), plain.clone()));
                    }
                    2 if !clones.is_empty() => {
                        // Continue from an earlier clone.
                        let chosen = index % clones.len();
                        (vector, plain) = clones[chosen].clone();
                    }
                    3 if !clones.is_empty() => drop(clones.remove(index % clones.len())),
                    _ => {
                        let known = plain.get_mut(index).map(|known| *known = value);
                        prop_assert_eq!(vector.get_mut(index).map(|known| *known = value), known);
                    }
                }
            }
            clones.push((vector, plain));
            for (vector, plain) in clones {
                prop_assert_eq!(vector.len(), plain.len());
                prop_assert!((0..50).all(|index| vector.get(index) == plain.get(index).copied()));
                let mut touched = vec![0; plain.len() + 4];
                vector.touched().for_each(|(index, value)| touched[index] = value);
                prop_assert_eq!(&touched[..plain.len()], &plain);
            }
        }
    }

    #[test]
    fn clones_share_unmodified_chunks() {
        let mut vector = Chunks::<u64>::new(100 * CHUNK);
        let least = vector.bytes(None);
        assert!(least < 10_000, "{least} bytes for nothing");
        (0..10).for_each(|chunk| *vector.get_mut(chunk * CHUNK).unwrap() = 7);
        vector.share();
        let copy = vector.clone();
        *vector.get_mut(3).unwrap() = 8;
        assert_eq!(copy.bytes(None), least + 10 * CHUNK * 8);
        assert_eq!((vector.bytes(Some(&copy)), copy.get(3)), (least + CHUNK * 8, Some(0)));
    }
}
