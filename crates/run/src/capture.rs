//! Writes the packets between simulated hosts as a pcapng file. A trace has no whole payloads, so the run is repeated.
//!
//! The capture has TCP, UDP and ICMP's "port unreachable", over IPv4 and IPv6. Virtual times count from 1970, and a
//! multicast appears once for each receiver. A segment has up to 16 KiB, as with segmentation offload. Sequence
//! numbers, windows and checksums are derived from the simulated connection.

use std::io::{self, BufWriter, Write};
use std::net::IpAddr;
use std::sync::atomic::AtomicBool;

use pcap_file::DataLink;
use pcap_file::pcapng::blocks::enhanced_packet::EnhancedPacketBlock;
use pcap_file::pcapng::blocks::interface_description::{
    InterfaceDescriptionBlock, InterfaceDescriptionOption, InterfaceTsResolution,
};
use pcap_file::pcapng::blocks::name_resolution::{Ipv4Record, Ipv6Record, NameResolutionBlock, Record};
use pcap_file::pcapng::{Block, PcapNgWriteError, PcapNgWriter};
use rumormill_core::Instant;
use rumormill_core::trace::{Event, Kind, LABEL};
use rumormill_experiment::Problem;
use rumormill_programs::address_of;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
use rumormill_programs::supervised::decode_packet;
use rumormill_trace::RunFile;

use crate::rewind::Rewind;
use crate::{Workbench, settings_of};

/// A run of hosts that is known to repeat, and whose packets can be written.
pub struct Capture {
    run: Box<dyn Rewind>,
    end: Instant,
    /// The number of messages that the original run has sent.
    sent: u64,
}

impl Workbench {
    /// Prepares the capture of a run. Replays it once, so that nothing is written of a run that differs.
    ///
    /// # Errors
    /// When the run has no hosts, has not finished, or does not repeat.
    pub fn capture(&self, run: &RunFile) -> Result<Capture, Problem> {
        if run.plan.file_system().is_none() {
            let problem = Problem::new(format!("{} has no simulated hosts, and so no packets", run.name));
            return Err(problem.next("pcap is for servers(..), tokio and asyncio; try --format perfetto"));
        }
        if !self.replay(run, 1, &mut |_| {}, &AtomicBool::new(false))?.is_some_and(|replayed| replayed.same) {
            let problem =
                Problem::new(format!("{} differs when it is repeated, and packets are not recorded", run.name));
            return Err(problem.next("restore its programs and their environment, or export a new run"));
        }
        let rewind = self.protocol_of_run(run)?.rewind(&run.parameters, settings_of(run, 1));
        Ok(Capture {
            run: rewind.map_err(|error| Problem::new(format!("{} cannot run: {error}", run.name)))?,
            end: Instant::from_nanos((run.virtual_seconds * 1e9).round() as u64),
            sent: run.messages.sent,
        })
    }
}

impl Capture {
    /// Writes each packet with the virtual time at which it was sent, and returns notes on what was left out.
    ///
    /// # Errors
    /// When `out` cannot be written, or the programs cannot be started again.
    pub fn write(mut self, out: &mut dyn Write) -> io::Result<Vec<String>> {
        let mut file = PcapNgWriter::new(BufWriter::new(out)).map_err(io_error)?;
        let options = vec![InterfaceDescriptionOption::IfTsResol(InterfaceTsResolution::NANO)];
        let interface = InterfaceDescriptionBlock { linktype: DataLink::RAW, snaplen: 0, options };
        let mut written = file.write_pcapng_block(interface);
        let mut packets = 0;
        let captured = self.run.capture(self.end, &mut |event| {
            let block = match event.kind {
                Kind::Note if event.name == LABEL => Some(name_block(event)),
                Kind::Sent => packet_block(event).inspect(|_| packets += 1),
                _ => None,
            };
            if let Some(block) = block.filter(|_| written.is_ok()) {
                written = file.write_block(&block);
            }
        });
        captured.map_err(io::Error::other)?;
        written.map_err(io_error)?;
        file.into_inner().flush()?;
        let note =
            || format!("the capture has {packets} of the run's {} messages: only IP packets are kept", self.sent);
        Ok((packets < self.sent).then(note).into_iter().collect())
    }
}

/// Gives a host's name to both of its addresses.
fn name_block(label: &Event) -> Block<'_> {
    let records = [false, true].map(|is_v6| {
        let names = vec![label.text.as_str().into()];
        match address_of(label.id.peerid(), is_v6) {
            IpAddr::V4(ip_addr) => Record::Ipv4(Ipv4Record { ip_addr, names }),
            IpAddr::V6(ip_addr) => Record::Ipv6(Ipv6Record { ip_addr, names }),
        }
    });
    Block::NameResolution(NameResolutionBlock { records: records.into(), options: Vec::new() })
}

fn packet_block(sent: &Event) -> Option<Block<'static>> {
    let data = decode_packet(&sent.body)?.to_ip(sent.id.peerid(), sent.other?.0 as u32)?;
    Some(Block::EnhancedPacket(EnhancedPacketBlock {
        timestamp: sent.time.since(Instant::ZERO),
        original_len: data.len() as u32,
        data: data.into(),
        ..EnhancedPacketBlock::default()
    }))
}

/// No host runs on this platform.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
const fn decode_packet(_: &[u8]) -> Option<rumormill_programs::Packet> {
    None
}

/// Keeps the kind of an I/O error, by which callers recognize a closed pipe.
fn io_error(error: PcapNgWriteError) -> io::Error {
    match error {
        PcapNgWriteError::Io(error) => error,
        other => io::Error::other(other),
    }
}
