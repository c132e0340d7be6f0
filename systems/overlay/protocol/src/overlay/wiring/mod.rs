//! Selfish neighbor selection, as pure functions of a node's view of the overlay.
//!
//! Each node may have a few links, and its cost is that of the best paths to all other nodes. It chooses the links that
//! minimize this cost, given the links of the others. Smaragdakis, Lekakis, Laoutaris, Bestavros, Byers, Roussopoulos:
//! "EGOIST: Overlay Routing Using Selfish Neighbor Selection", CoNEXT 2008; "Selfish Overlay Network Creation and
//! Maintenance", IEEE/ACM Transactions on Networking 19(1), 2011.
//!
//! A [`Policy`] chooses a node's links. [`BestResponse`] is the selfish policy and the others are baselines.
//! [`explain`] reports the utility of each link.

mod explain;
mod graph;
mod k_median;
mod policy;
mod pruning;
mod sample;
mod scoped_flooding;
mod view;

pub use explain::{Explanation, Reason, explain};
pub use graph::{Graph, Metric, UNREACHABLE};
pub use k_median::{Objective, Offers};
pub use policy::{BestResponse, Closest, FullMesh, Policy, Random, Regular, VariableDegree};
pub use sample::Sample;
pub use scoped_flooding::Coverage;
pub use view::View;
