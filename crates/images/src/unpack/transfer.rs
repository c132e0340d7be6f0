//! Copies an unpacked image from one cache to another, as a single stream.
//!
//! The stream is a zstd frame with the configuration, and one for each layer with its index and then its files. Each
//! frame has a checksum. The digests of layers cannot be computed from it, so the sender must be trusted.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::Path;

use super::configuration::Configuration;
use super::digest::Digest;
use super::layer::{self, Change};
use super::limits::{self, Budget, Limit};
use super::store::Store;
use super::stream::BUFFER_BYTES;

/// The fastest ordinary level, so that compression keeps up with a local network.
const LEVEL: i32 = 1;
const INDEX_LIMIT: Limit = Limit::new(512 << 20, "512 MiB in the index of a layer");

pub fn export(store: &Store, image: &Digest, output: &mut dyn Write) -> io::Result<()> {
    let configuration = store.configuration(image)?;
    write_frame(output, &|frame| write_record(frame, &configuration))?;
    for folder in store.layer_folders(&Configuration::parse(&configuration)?) {
        write_frame(output, &|frame| write_layer(frame, &folder))?;
    }
    output.flush()
}

pub fn import(store: &Store, image: &Digest, input: &mut dyn Read) -> io::Result<()> {
    let writer = store.writer(&mut |_| {})?;
    if store.has(image) {
        return Ok(());
    }
    let mut input = BufReader::with_capacity(BUFFER_BYTES, input);
    let configuration = read_frame(&mut input, |frame| read_record(frame, limits::JSON))?;
    image.verify(&Digest::of(&configuration))?;
    let mut budget = Budget::default();
    for folder in store.layer_folders(&Configuration::parse(&configuration)?) {
        if folder.exists() {
            read_frame(&mut input, |_| Ok(()))?;
        } else {
            writer
                .publish(&folder, |partial| read_frame(&mut input, |frame| read_layer(frame, partial, &mut budget)))?;
        }
    }
    writer.add_image(&configuration)
}

fn write_frame(output: &mut dyn Write, fill: &dyn Fn(&mut dyn Write) -> io::Result<()>) -> io::Result<()> {
    let mut frame = zstd::Encoder::new(output, LEVEL)?;
    frame.include_checksum(true)?;
    fill(&mut frame)?;
    frame.finish().map(drop)
}

fn read_frame<T>(input: &mut dyn BufRead, read: impl FnOnce(&mut dyn Read) -> io::Result<T>) -> io::Result<T> {
    let mut frame = zstd::Decoder::with_buffer(input)?.single_frame();
    let value = read(&mut frame)?;
    // The checksum is compared at the frame's end.
    io::copy(&mut frame, &mut io::sink())?;
    Ok(value)
}

fn write_record(output: &mut dyn Write, record: &[u8]) -> io::Result<()> {
    output.write_all(&(record.len() as u64).to_le_bytes())?;
    output.write_all(record)
}

fn read_record(input: &mut dyn Read, limit: Limit) -> io::Result<Vec<u8>> {
    let mut length = [0; size_of::<u64>()];
    input.read_exact(&mut length)?;
    let length = u64::from_le_bytes(length);
    limit.check(length)?;
    let mut record = Vec::new();
    layer::copy_exactly(input, &mut record, length)?;
    Ok(record)
}

fn write_layer(output: &mut dyn Write, folder: &Path) -> io::Result<()> {
    let changes = layer::read_index(folder)?;
    write_record(output, &postcard::to_vec(&changes).map_err(io::Error::other)?)?;
    for (number, change) in changes.iter().enumerate() {
        if let Some(size) = change.file_size() {
            layer::copy_exactly(&mut File::open(layer::contents(folder, number))?, output, size)?;
        }
    }
    Ok(())
}

fn read_layer(input: &mut dyn Read, folder: &Path, budget: &mut Budget) -> io::Result<()> {
    let changes: Vec<Change> = postcard::from_bytes(&read_record(input, INDEX_LIMIT)?).map_err(io::Error::other)?;
    for (number, change) in changes.iter().enumerate() {
        change.charge(budget)?;
        if let Some(size) = change.file_size() {
            layer::write_contents(&layer::contents(folder, number), input, size)?;
        }
    }
    layer::write_index(folder, &changes)
}
