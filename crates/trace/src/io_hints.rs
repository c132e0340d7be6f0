//! Suggested remedies for file I/O errors.

use std::io::{Error, ErrorKind};

pub(crate) fn remedy(error: &Error) -> &'static str {
    match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => {
            "free some space, record elsewhere with --record DIR, or do not record with --no-record"
        }
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => "choose a writable folder with --record DIR",
        ErrorKind::NotADirectory | ErrorKind::AlreadyExists => {
            "the path exists and is not a folder; choose another with --record DIR"
        }
        ErrorKind::NotFound => "the folder no longer exists; was it removed during the run?",
        _ => "check the disk, or record elsewhere with --record DIR",
    }
}
