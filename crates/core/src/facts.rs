//! What the kernel and the checkers know of a run, as values for the director, the shrinker and the explainer.
//!
//! Those decide by the values, and never by the wording of a message or by what a program has printed. A fact that is
//! stored, in a plan, a trace or a disk's journal, has one `Display` and one `parse`, side by side in its module.

mod call;
mod complaint;
mod exit;
pub mod fault_points;
mod file_change;
pub mod health;
mod host_command;
mod note;
mod payload;
mod place;
pub mod quotation;
mod site;
mod source_location;

pub use call::{Citations, ClientCall};
pub use complaint::{Complaint, HUNG, REFUSED, Refusal, STUCK, Symptom, UNDECIDED};
pub use exit::ExitStatus;
pub use file_change::{FileChange, Harm, JournalKey, LostChange};
pub use host_command::{COMMANDS_ENDED, HostCommand, OnFailure};
pub use note::Author;
pub use payload::Payload;
pub use place::Place;
pub use site::{Deed, Site, SiteKind};
pub use source_location::source_location;
