//! The total traffic over all links of a run.

use super::groups::Groups;
use super::links::{self, LINKS_MAX, LinkId, Links, Traffic};
use super::matrix::Matrix;

/// The traffic per link since the start of the run.
#[derive(Clone, Debug)]
pub(super) enum Totals {
    /// Traffic between individual peers. A sparse map, because most pairs of peers never communicate.
    Peers(Links),
    /// Traffic between peer groups. A dense matrix, because nearly all pairs of groups communicate.
    Groups(Matrix),
}

impl Totals {
    pub fn new(groups: Option<&Groups>) -> Self {
        groups.map_or_else(|| Self::Peers(Links::new(LINKS_MAX)), |groups| Self::Groups(Matrix::new(groups)))
    }

    pub fn add(&mut self, link: LinkId, traffic: Traffic) {
        match self {
            Self::Peers(links) => links.add(link, traffic),
            Self::Groups(links) => links.add(link, traffic),
        }
    }

    pub fn len(&self) -> usize {
        match self {
            Self::Peers(links) => links.len(),
            Self::Groups(links) => links.len(),
        }
    }

    /// Iterates over the links in arbitrary order.
    pub fn iter(&self) -> Box<dyn Iterator<Item = (LinkId, Traffic)> + '_> {
        match self {
            Self::Peers(links) => Box::new(links.iter()),
            Self::Groups(links) => Box::new(links.iter()),
        }
    }

    /// Returns the `count` busiest links, busiest first.
    pub fn busiest(&self, count: usize) -> Vec<(LinkId, Traffic)> {
        let links = links::busiest(self.iter(), count).into_iter();
        links.filter_map(|link| Some((link, self.get(link)?))).collect()
    }

    fn get(&self, link: LinkId) -> Option<Traffic> {
        match self {
            Self::Peers(links) => links.get(link),
            Self::Groups(links) => links.get(link),
        }
    }

    /// Makes the dense matrix copy-on-write, so that later clones share it. Does nothing for the sparse map.
    pub fn share(&mut self) {
        if let Self::Groups(links) = self {
            links.share();
        }
    }

    /// Returns the approximate memory use, excluding memory shared with `other`.
    pub fn bytes(&self, other: Option<&Self>) -> usize {
        match (self, other) {
            (Self::Peers(links), _) => links.bytes(),
            (Self::Groups(links), Some(Self::Groups(other))) => links.bytes(Some(other)),
            (Self::Groups(links), _) => links.bytes(None),
        }
    }
}
