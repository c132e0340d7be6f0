//! A small file system that a test can fill.

use std::path::Path;
use std::process::Command;

/// A small file system that is unmounted on drop.
pub struct SmallDisk<'a>(pub &'a Path);

impl<'a> SmallDisk<'a> {
    /// Mounts a tmpfs with a size such as `1m`.
    pub fn mount(folder: &'a Path, size: &str) -> Self {
        let mounted =
            Command::new("mount").args(["-t", "tmpfs", "-o", &format!("size={size}"), "none"]).arg(folder).output();
        assert!(mounted.unwrap().status.success(), "mounting a small file system needs root with the right to mount");
        Self(folder)
    }

    /// Fills the file system, runs `meanwhile`, and then frees the space again.
    pub fn while_full<T>(&self, meanwhile: impl FnOnce() -> T) -> T {
        let ballast = self.0.join("ballast");
        std::io::copy(&mut std::io::repeat(1), &mut std::fs::File::create(&ballast).unwrap()).unwrap_err();
        let result = meanwhile();
        std::fs::remove_file(ballast).unwrap();
        result
    }
}

impl Drop for SmallDisk<'_> {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(self.0).status(); // best effort
    }
}
