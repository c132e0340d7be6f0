//! Additions to the public API of `rumormill` in release 528c42f.

mod prelude {
    use rumormill::prelude::{Byzantine, roles};
}
