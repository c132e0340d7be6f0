//! Runs the Rust snippets of the last release's manual as doctests.

#[cfg(doctest)]
#[doc = include_str!(concat!(env!("OUT_DIR"), "/manual.md"))]
mod manual {}
