//! Compiles each wrapper once for each version of its library.
#![allow(clippy::duplicate_mod)]

#[path = "."]
pub mod foca_0_11 {
    use ::foca_0_11 as library;
    #[path = "api/foca_0_11.rs"]
    mod api;
    pub mod foca;
}

#[path = "."]
pub mod foca_0_12 {
    use ::foca_0_12 as library;
    #[path = "api/foca_0_11.rs"]
    mod api;
    pub mod foca;
}

#[path = "."]
pub mod foca_2 {
    use ::foca_2 as library;
    #[path = "api/foca_2.rs"]
    mod api;
    pub mod foca;
}

#[path = "."]
pub mod noraft_0_4 {
    use ::noraft_0_4 as library;
    #[path = "api/noraft_0_4.rs"]
    mod api;
    pub mod noraft;
}

#[path = "."]
pub mod noraft_0_5 {
    use ::noraft_0_5 as library;
    #[path = "api/noraft_0_4.rs"]
    mod api;
    pub mod noraft;
}

#[path = "."]
pub mod noraft_0_7 {
    use ::noraft_0_7 as library;
    #[path = "api/noraft_0_7.rs"]
    mod api;
    pub mod noraft;
}

#[path = "."]
pub mod omnipaxos_0_2_3 {
    use ::omnipaxos_0_2_3 as library;
    pub mod omnipaxos;
}

#[path = "."]
pub mod omnipaxos_0_2_4 {
    use ::omnipaxos_0_2_4 as library;
    pub mod omnipaxos;
}
