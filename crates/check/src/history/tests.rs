//! Tests of the histories that the checkers accept and reject.

mod causal;
mod copy;
mod linear;
mod naive;
mod random;
mod replicas;
mod sessions;
mod sets;
mod store;
