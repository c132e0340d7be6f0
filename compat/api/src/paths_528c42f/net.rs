//! Additions to the public API of `rumormill_net` in release 528c42f.

mod cluster {
    use rumormill_net::cluster::{Cluster, with_advice};

    fn items() {
        functions! { with_advice(&str) -> String; }
        fields! { Cluster { remote_python: Option<String> } }
    }
}

mod cluster_slurm {
    use rumormill_net::cluster::slurm::{ArrayState, cancel_arguments, is_array_too_large, number};

    fn items() {
        functions! { is_array_too_large(&str) -> bool; number(&str) -> &str; cancel_arguments(&str) -> Vec<String>; }
        fields! { ArrayState { pending: Option<String> } }
    }
}
