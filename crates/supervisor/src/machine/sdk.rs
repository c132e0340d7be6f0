//! What programs that were written for Antithesis find on a host, and the JSON that they write there (protocol 1.1).

use std::collections::BTreeMap;

use nix::libc;
use rumormill_core::coverage::hash;
use rumormill_kernel::fs::Owner;
use rumormill_kernel::linux::{Call, Completion, REPORT_FILE, REPORT_STREAM, Step, Tid};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::guest::Running;
use crate::deployment::root::{Item, Root};
use crate::texts::excerpt;
use crate::tracer::SDK_OBJECT;

pub(crate) const FOLDER: &str = "/run/antithesis";
const STOP_FAULTS: &str = "/run/antithesis/stop-faults";

/// An SDK that finds this library reports only to it. Instrumented images have a stub there, which reports nothing.
const LIBRARY: &str = "/usr/lib/libvoidstar.so";

/// They replace a host's own, so that no assertion goes elsewhere.
pub(crate) const VARIABLES: [(&str, &str); 3] = [
    ("ANTITHESIS_OUTPUT_DIR", FOLDER),
    ("ANTITHESIS_SDK_LOCAL_OUTPUT", REPORT_FILE),
    ("ANTITHESIS_STOP_FAULTS", STOP_FAULTS),
];

/// Our program writes its argument, and our library its reports, to descriptors that no process can have.
pub(crate) const STOP_DESCRIPTOR: u64 = 0x7fff_0100;
pub(crate) const REPORT_DESCRIPTOR: u64 = 0x7fff_0101;

/// The stream of those arguments.
pub(crate) const STOP_STREAM: u8 = 8;

/// With these words, Python's SDK greets the standard output of each process.
pub(crate) const GREETING: &str = "Assertion output will be sent to";

const ARGUMENT_BYTES_MAX: usize = 64;
const REPORT_BYTES_MAX: usize = 16 << 20;

fn object() -> Item {
    Item::of_bytes(&SDK_OBJECT, 0o755, Owner::ROOT)
}

pub(crate) fn add_folder(root: &mut Root) {
    let items = [
        (FOLDER, Item::directory(0o777, Owner::ROOT)),
        (REPORT_FILE, Item::of_bytes(b"", 0o666, Owner::ROOT)),
        (STOP_FAULTS, object()),
    ];
    root.lay(FOLDER.as_bytes(), items.map(|(path, item)| (path[FOLDER.len()..].into(), item)).into());
}

pub(crate) fn add_to_image(root: &mut Root) -> Result<(), String> {
    add_folder(root);
    let library = root.resolve(LIBRARY.as_bytes())?;
    if root.get(&library).is_some() {
        root.lay(&library, object().alone());
    }
    Ok(())
}

impl Running<'_> {
    /// Lets a thread go on, and takes what our program and our library write.
    pub(crate) fn resume_server(&mut self, thread: Tid, mut completion: Completion) -> Step {
        loop {
            let step = self.resume_process(thread, completion);
            let Step::Call(Call(
                libc::SYS_write,
                [descriptor @ (STOP_DESCRIPTOR | REPORT_DESCRIPTOR), address, length, ..],
            )) = step
            else {
                return step;
            };
            let process = self.processes.real().process_id(thread);
            if descriptor == STOP_DESCRIPTOR {
                let seconds = self.processes.string(process, address, ARGUMENT_BYTES_MAX).unwrap_or_default();
                self.program.add_line(STOP_STREAM, String::from_utf8_lossy(&seconds).into());
                return Step::Parked;
            }
            let mut report = vec![0; REPORT_BYTES_MAX.min(length as usize)];
            // What cannot be read is then refused as no JSON.
            _ = self.processes.read(process, address, &mut report);
            self.program.add_line(REPORT_STREAM, String::from_utf8_lossy(&report).into());
            completion = Completion::Return(0);
        }
    }
}

/// The incomplete report of each thread. Some SDKs write one in many pieces, and `jq` writes it on many lines.
#[derive(Clone, Default)]
pub(crate) struct Pieces(BTreeMap<Tid, Vec<u8>>);

impl Pieces {
    /// Returns the reports that a write completes. Text that cannot become JSON counts as one.
    pub fn add(&mut self, thread: Tid, piece: &[u8]) -> Vec<String> {
        let mut text = self.0.remove(&thread).unwrap_or_default();
        text.extend(piece);
        let mut reports = Vec::new();
        let mut rest = text.trim_ascii_start();
        while !rest.is_empty() {
            let mut values = serde_json::Deserializer::from_slice(rest).into_iter::<IgnoredAny>();
            let line = rest.split_inclusive(|byte| *byte == b'\n').next().unwrap_or(rest);
            let length = match values.next() {
                Some(Ok(_)) => values.byte_offset(),
                _ if rest.len() > REPORT_BYTES_MAX => rest.len(),
                // A first line that ends with a brace was meant to be whole.
                Some(Err(error))
                    if line.ends_with(b"\n") && (!error.is_eof() || line.trim_ascii_end().ends_with(b"}")) =>
                {
                    line.len()
                }
                _ => {
                    self.0.insert(thread, rest.into());
                    break;
                }
            };
            reports.push(String::from_utf8_lossy(&rest[..length]).into());
            rest = rest[length..].trim_ascii_start();
        }
        reports
    }
}

/// One object. Any other key makes it an event.
#[derive(Deserialize)]
pub(crate) struct Report {
    #[serde(rename = "antithesis_assert")]
    pub assertion: Option<Assertion>,
    #[serde(rename = "antithesis_guidance")]
    pub guidance: Option<Guidance>,
    #[serde(rename = "antithesis_setup")]
    pub setup: Option<Value>,
    #[serde(rename = "antithesis_sdk")]
    pub version: Option<IgnoredAny>,
}

#[derive(Deserialize)]
pub(crate) struct Assertion {
    pub message: String,
    assert_type: AssertType,
    pub must_hit: bool,
    /// If not, it only declares the assertion.
    pub hit: bool,
    condition: bool,
    #[serde(default)]
    location: Value,
    #[serde(default)]
    pub details: Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

#[derive(Deserialize)]
pub(crate) struct Guidance {
    message: String,
    #[serde(default)]
    guidance_data: Value,
}

impl Report {
    pub fn parse(text: &str) -> Result<Self, String> {
        // Python's `json` writes these for numbers that JSON lacks.
        let finite = || text.replace("-Infinity", "null").replace("Infinity", "null").replace("NaN", "null");
        serde_json::from_str(text).or_else(|error| serde_json::from_str(&finite()).or(Err(error))).map_err(|error| {
            let advice = "It may hide a failed assertion, so write each as one JSON object with all its keys";
            format!("wrote to sdk.jsonl what is no valid report ({error}): {}. {advice}", excerpt(text.trim()))
        })
    }
}

impl Assertion {
    /// Whether it is `Always`, `AlwaysOrUnreachable` or `Unreachable`.
    pub fn can_fail(&self) -> bool {
        self.assert_type == AssertType::Always || self.is_unreachable()
    }

    pub fn is_unreachable(&self) -> bool {
        self.assert_type == AssertType::Reachability && !self.must_hit
    }

    /// Whether a hit is what it asks for.
    pub fn holds(&self) -> bool {
        if self.assert_type == AssertType::Reachability { self.must_hit } else { self.condition }
    }

    /// Returns its file, line and function, as far as it has them.
    pub fn place(&self) -> String {
        let text = |key: &str| self.location[key].as_str().filter(|text| !text.is_empty());
        let line = self.location["begin_line"].as_u64().filter(|line| *line > 0).map(|line| format!(":{line}"));
        let file = text("file").map(|file| format!(", in {file}{}", line.unwrap_or_default()));
        file.into_iter().chain(text("function").map(|function| format!(" ({function})"))).collect()
    }
}

impl Guidance {
    /// Returns a value for coverage. SDKs report a number only at a new extreme, so the best ones are the rarest, and a
    /// search branches there. Only the first bits of a difference count, which keeps the values few.
    pub fn state(&self) -> u64 {
        const IGNORED_BITS: u32 = 48;
        match self.guidance_data["left"].as_f64().zip(self.guidance_data["right"].as_f64()) {
            Some((left, right)) => hash(&(&self.message, (left - right).to_bits() >> IGNORED_BITS)),
            None => hash(&(&self.message, self.guidance_data.to_string())),
        }
    }
}

#[test]
fn reports_are_whole_however_they_were_written() {
    let mut pieces = Pieces::default();
    assert!(pieces.add(1, b"{\n \"a\": ").is_empty());
    assert_eq!(pieces.add(2, b"{\"b\":1}{\"c\":2}\n"), ["{\"b\":1}", "{\"c\":2}"]);
    assert_eq!(pieces.add(1, b"3\n}\n"), ["{\n \"a\": 3\n}"]);
    assert_eq!(pieces.add(1, b"{\"open\": {}\nwords\n"), ["{\"open\": {}\n", "words\n"]);
}
