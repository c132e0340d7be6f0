//! `rumormill images`: lists or clears the cache of unpacked images.

use anyhow::anyhow;
use rumormill_images::{Cache, Cached};
use serde_json::json;

use crate::{CommandResult, Context, Exit, Failure, JsonArgs, Run, output};

/// `sha256:` and the twelve digits that Docker shows.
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
        let action = if self.clear { clear } else { list };
        let done = Cache::of_user().and_then(|cache| action(&cache, self.json.json));
        done.map(|()| Exit::Success).map_err(|why| Failure::Run(anyhow!(why)))
    }
}

fn clear(cache: &Cache, as_json: bool) -> Result<(), String> {
    let freed = cache.clear()?;
    let folder = cache.folder().to_string_lossy();
    if as_json {
        output::json(&json!({ "cache": folder, "freed_bytes": freed }));
    } else {
        output::line(&format!("freed {} in {folder}", output::bytes(freed)));
    }
    Ok(())
}

fn list(cache: &Cache, as_json: bool) -> Result<(), String> {
    let images = cache.list()?;
    let folder = cache.folder().to_string_lossy();
    if as_json {
        let document = |image: &Cached| json!({ "digest": image.digest, "names": image.names, "bytes": image.bytes });
        output::json(&json!({ "cache": folder, "images": images.iter().map(document).collect::<Vec<_>>() }));
        return Ok(());
    }
    if !images.is_empty() {
        let mut table = output::table(&["image", "digest", "size"], &[2]);
        for image in &images {
            table.add_row([image.names.join(", "), image.digest[..SHORT_DIGEST].into(), output::bytes(image.bytes)]);
        }
        output::print(&table);
    }
    output::line(&format!("{} in {folder}", output::plural(images.len() as u64, "image")));
    Ok(())
}
