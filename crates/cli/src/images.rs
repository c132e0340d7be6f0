//! `rumormill images`: lists or clears the cache of unpacked images.

use anyhow::anyhow;
use rumormill_images::{Cache, Cached};
use serde_json::json;

use crate::{CommandResult, Context, Exit, Failure, JsonArgs, Run, output};

/// The length of a shortened digest: `sha256:` and the twelve digits that Docker shows.
const SHORT_DIGEST: usize = 19;

/// List the unpacked container images, or clear their cache
#[derive(clap::Parser)]
#[command(after_help = "\
The cache is in $RUMORMILL_CACHE, $XDG_CACHE_HOME/rumormill or ~/.cache/rumormill.

Examples:
  rumormill images
  rumormill images --clear")]
pub(crate) struct ImagesArgs {
    /// Remove all images; each is unpacked again when it is next used
    #[arg(long)]
    clear: bool,
    #[command(flatten)]
    json: JsonArgs,
}

impl Run for ImagesArgs {
    fn run(self, _: &Context) -> CommandResult {
        let cache = Cache::of_user().map_err(cache_failure)?;
        if self.clear { clear(&cache, self.json.json) } else { list(&cache, self.json.json) }
    }
}

fn cache_failure(why: impl std::fmt::Display) -> Failure {
    Failure::Run(anyhow!("{why}"))
}

fn clear(cache: &Cache, as_json: bool) -> CommandResult {
    let freed = cache.clear().map_err(cache_failure)?;
    let folder = cache.folder().to_string_lossy();
    if as_json {
        output::json(&json!({ "cache": folder, "freed_bytes": freed }));
    } else {
        output::line(&format!("freed {} in {folder}", output::bytes(freed)));
    }
    Ok(Exit::Success)
}

fn document(image: &Cached) -> serde_json::Value {
    json!({ "digest": image.digest, "names": image.names, "bytes": image.bytes })
}

fn list(cache: &Cache, as_json: bool) -> CommandResult {
    let images = cache.list().map_err(cache_failure)?;
    let folder = cache.folder().to_string_lossy();
    if as_json {
        output::json(&json!({ "cache": folder, "images": images.iter().map(document).collect::<Vec<_>>() }));
        return Ok(Exit::Success);
    }
    if !images.is_empty() {
        let mut table = output::table(&["image", "digest", "size"], &[2]);
        for image in &images {
            table.add_row([image.names.join(", "), image.digest[..SHORT_DIGEST].into(), output::bytes(image.bytes)]);
        }
        output::print(&table);
    }
    output::line(&format!("{} in {folder}", output::plural(images.len() as u64, "image")));
    Ok(Exit::Success)
}
