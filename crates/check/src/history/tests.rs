//! Tests of the history checkers.

mod causal;
mod causal_store;
mod linear;
mod naive;
mod random;
mod replicas;
mod sessions;
mod sets;
mod single_copy;
