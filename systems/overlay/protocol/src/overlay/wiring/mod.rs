//! Which links a selfish node wants: pure functions of what it knows of all others.
//!
//! Each node may have a few links, and pays for every other node what the best path there costs. So it wants links that
//! make its paths cheap, given those that the others have. Smaragdakis, Lekakis, Laoutaris, Bestavros, Byers,
//! Roussopoulos: "EGOIST: Overlay Routing Using Selfish Neighbor Selection", CoNEXT 2008; "Selfish Overlay Network Creation
//! and Maintenance", IEEE/ACM Transactions on Networking 19(1), 2011.
//!
//! [`Policy`] is how a node chooses; [`BestResponse`] is the selfish one, the others are what it is compared with.
//! [`explain`] says why.

mod coverage;
mod explain;
mod graph;
mod offers;
mod policy;
mod promise;
mod sample;
mod view;

pub use coverage::Coverage;
pub use explain::{Explanation, Reason, explain};
pub use graph::{Graph, Metric, UNREACHABLE};
pub use offers::{Objective, Offers};
pub use policy::{BestResponse, Closest, FullMesh, Policy, Random, Regular, VariableDegree};
pub use sample::Sample;
pub use view::View;
