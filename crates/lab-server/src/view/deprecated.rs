//! Former names of public modules, kept as deprecated aliases.

/// The former name of [`playhead`](super::playhead).
#[deprecated(note = "renamed to `playhead`")]
pub mod place {
    use crate::view::playhead::Playhead;

    /// The former name of [`Playhead`].
    #[deprecated(note = "renamed to `Playhead`")]
    pub type Place = Playhead;
}

/// The former name of [`positions`](super::positions).
#[deprecated(note = "renamed to `positions`")]
pub mod places {
    use crate::view::positions::Positions;

    /// The former name of [`Positions`].
    #[deprecated(note = "renamed to `Positions`")]
    pub type Places = Positions;
}
