//! The parameters of one swarm run, and its minimum distribution time.

use rumormill_run::RunRequest;

use super::tally::Tally;

/// The file size, number of downloaders and upload rates of a run.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Setting {
    /// The number of downloaders, not counting the single seeder.
    pub(super) downloaders: u32,
    pub(super) mib: u64,
    /// The upload rates of the seeder (`source`) and of each downloader (`upload`), in Mbit/s.
    pub(super) source: u64,
    pub(super) upload: u64,
}

pub(super) fn all(quick: bool) -> Vec<Setting> {
    // Use a 64 MiB file, because startup would dominate the download time of a smaller one.
    let of = |(downloaders, source, upload)| Setting { downloaders, mib: 64, source, upload };
    let sizes = [2, 4, 8, 16, 32].map(|downloaders| (downloaders, 20, 20));
    let rates = [(8, 5, 20), (8, 100, 20), (8, 20, 5)];
    sizes.into_iter().chain(rates).filter(|&(downloaders, ..)| !quick || downloaders <= 8).map(of).collect()
}

impl Setting {
    pub(super) fn order_and_tally(&self) -> (RunRequest, Tally) {
        let mut run_request = RunRequest::new("swarm");
        let mut set = |name: &str, value: u64| _ = run_request.values.insert(name.into(), value.into());
        set("peers", u64::from(self.downloaders) + 1);
        set("kib", self.mib << 10);
        set("source", self.source);
        set("upload", self.upload);
        (run_request, Tally::default())
    }

    /// Returns the total bytes that the downloaders receive.
    pub(super) fn wanted_bytes(&self) -> f64 {
        (self.mib << 20) as f64 * f64::from(self.downloaders)
    }

    /// Returns the minimum distribution time in seconds, limited by either the seeder's or the total upload bandwidth.
    pub(super) fn bound(&self) -> f64 {
        let all = self.source + u64::from(self.downloaders) * self.upload;
        let once = (self.mib << 23) as f64 / (self.source * 1_000_000) as f64;
        once.max(self.wanted_bytes() * 8.0 / (all * 1_000_000) as f64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minimum_download_time_is_limited_by_seeder_or_total_upload_rate() {
        let bound = |downloaders, source, upload| Setting { downloaders, mib: 125, source, upload }.bound();
        let file = f64::from(125 << 23) / 1e6;
        assert_eq!(bound(8, 10, 1_000), file / 10.0);
        assert_eq!(bound(8, 100, 25), 8.0 * file / 300.0);
    }
}
