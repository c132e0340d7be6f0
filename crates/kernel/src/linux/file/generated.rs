//! Open files of `/proc` and `/sys`. As with Linux's `seq_file`, a read from the start makes the text anew.

use crate::linux::prelude::*;
use crate::linux::synthetic::Item;
use crate::linux::vfs::Place;

pub struct Generated;

fn item(cx: &Context<'_>, file: File) -> Result<Item> {
    let Place::Synthetic(path) = cx.kernel.place_of(file.id) else { return Err(EINVAL.into()) };
    Ok(cx.item(&path).ok_or(ESRCH)?)
}

impl Operations for Generated {
    fn read(&self, cx: &mut Context<'_>, file: File, length: usize, offset: Option<usize>) -> Result<Vec<u8>> {
        let start = cx.kernel.start_of(file, offset);
        if start == 0 || !cx.kernel.open.texts.contains_key(&file.id) {
            let text = item(cx, file)?.text(cx);
            cx.kernel.open.texts.insert(file.id, text);
        }
        let rest = cx.kernel.open.texts[file.id].get(start..).unwrap_or_default();
        let data = rest[..length.min(rest.len())].to_vec();
        cx.kernel.advance(file, offset, start + data.len());
        Ok(data)
    }

    fn write(&self, cx: &mut Context<'_>, file: File, data: &[u8], _: Option<usize>) -> Result<usize> {
        let Item::Setting(setting, task) = item(cx, file)? else { return Err(EINVAL.into()) };
        setting.write(cx, task, data)?;
        Ok(data.len())
    }

    fn seek(&self, cx: &mut Context<'_>, file: File, offset: i64, whence: i32) -> Result<usize> {
        cx.kernel.seek_within(file, 0, offset, whence)
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        kernel.open.texts.remove(&file.id);
    }
}
