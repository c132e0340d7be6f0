//! What 6e0076a added to the public API of `rumormill`.

/// `rumormill`.
mod root {
    use rumormill::{charts, cli, community, mesh, net};
}

/// `rumormill::prelude`.
mod prelude {
    use rumormill::prelude::{Coverage, parameters, variant_name};
}
