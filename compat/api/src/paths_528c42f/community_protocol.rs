//! Additions to the public API of `rumormill_community_protocol` in release 528c42f.

mod root {
    use rumormill_community_protocol::Community;

    fn items() {
        methods! { Community { clock_checks(&Community) -> u64 } }
    }
}
