//! Writes the packets between simulated hosts as a pcapng file. A trace has no whole payloads, so the run is repeated.
//!
//! The capture has TCP, UDP and ICMP's "port unreachable", over IPv4 and IPv6. Virtual times count from 1970, and a
//! multicast appears once for each receiver. A segment has up to 16 KiB, as with segmentation offload. Sequence
//! numbers, windows and checksums are derived from the simulated connection. Stars overwrite secrets.

use std::io::{self, BufWriter, Write};
use std::net::IpAddr;

use pcap_file::DataLink;
use pcap_file::pcapng::blocks::enhanced_packet::EnhancedPacketBlock;
use pcap_file::pcapng::blocks::interface_description::{
    InterfaceDescriptionBlock, InterfaceDescriptionOption, InterfaceTsResolution,
};
use pcap_file::pcapng::blocks::name_resolution::{Ipv4Record, Ipv6Record, NameResolutionBlock, Record};
use pcap_file::pcapng::{Block, PcapNgWriteError, PcapNgWriter};
use rumormill_core::Instant;
use rumormill_core::secrets::Masks;
use rumormill_core::trace::{Event, Kind, LABEL};
use rumormill_experiment::Problem;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
use rumormill_programs::decode_packet;
use rumormill_programs::{Packet, address_of};
use rumormill_trace::RunFile;

use crate::Workbench;
use crate::replay::end_of;
use crate::rewind::Rewind;

/// A run of hosts that is known to repeat, and whose packets can be written.
pub struct Capture {
    run: Box<dyn Rewind>,
    masks: Masks,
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
        if run.digest.is_none() {
            return Err(Problem::new(format!("{} did not finish", run.name)).next("export a finished simulation"));
        }
        if run.plan.file_system().is_none() {
            let problem = Problem::new(format!("{} has no simulated hosts, and so no packets", run.name));
            return Err(problem.next("pcap is for servers(..), tokio and asyncio; try --format perfetto"));
        }
        let rewind = self.rewind(run)?;
        Ok(Capture {
            run: rewind,
            masks: self.protocol_of_run(run)?.masks(),
            end: end_of(run),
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
        let (mut labels, mut times, mut packets) = (Vec::new(), Vec::new(), Vec::new());
        let captured = self.run.capture(self.end, &mut |event| {
            if event.kind == Kind::Note && event.name == LABEL {
                labels.push(event.clone());
            } else if event.kind == Kind::Sent
                && let (Some(packet), Some(receiver)) = (decode_packet(&event.body), event.other)
            {
                times.push(event.time);
                packets.push(([event.id.peerid(), receiver.0 as u32], packet));
            }
        });
        captured.map_err(io::Error::other)?;
        Packet::overwrite_secrets(&mut packets, &self.masks);

        let mut file = PcapNgWriter::new(BufWriter::new(out)).map_err(io_error)?;
        let options = vec![InterfaceDescriptionOption::IfTsResol(InterfaceTsResolution::NANO)];
        let interface = InterfaceDescriptionBlock { linktype: DataLink::RAW, snaplen: 0, options };
        file.write_pcapng_block(interface).map_err(io_error)?;
        for label in &labels {
            file.write_block(&name_block(label)).map_err(io_error)?;
        }
        let mut written = 0;
        for (time, ([from, to], packet)) in times.into_iter().zip(packets) {
            let Some(data) = packet.to_ip(from, to) else { continue };
            file.write_block(&packet_block(time, data)).map_err(io_error)?;
            written += 1;
        }
        file.into_inner().flush()?;
        if written < self.sent {
            return Ok(vec![format!(
                "the capture has {written} of the run's {} messages: only IP packets are kept",
                self.sent
            )]);
        }
        Ok(Vec::new())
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

fn packet_block(sent_at: Instant, data: Vec<u8>) -> Block<'static> {
    Block::EnhancedPacket(EnhancedPacketBlock {
        timestamp: sent_at.since(Instant::ZERO),
        original_len: data.len() as u32,
        data: data.into(),
        ..EnhancedPacketBlock::default()
    })
}

/// No host runs on this platform.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
const fn decode_packet(_: &[u8]) -> Option<Packet> {
    None
}

/// Keeps the kind of an I/O error, by which callers recognize a closed pipe.
fn io_error(error: PcapNgWriteError) -> io::Error {
    match error {
        PcapNgWriteError::Io(error) => error,
        other => io::Error::other(other),
    }
}
