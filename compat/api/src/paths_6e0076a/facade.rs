//! Additions to the public API of `rumormill` in release 6e0076a.

mod root {
    use rumormill::{charts, cli, community, mesh, net};
}

mod prelude {
    use rumormill::prelude::{Coverage, parameters, variant_name};
}
