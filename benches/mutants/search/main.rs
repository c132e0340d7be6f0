//! Searches one mutant of a protocol on one thread. `run.py` builds this with mutated sources, and limits its time.
//!
//! It must also compile against the engine of 977f1a26, which is the benchmark's baseline.

#[cfg(feature = "libraries")]
mod libraries;
mod protocols;
#[cfg(feature = "libraries")]
use libraries::replica;

use std::sync::atomic::AtomicBool;

use anyhow::{Context, Result, bail};
use rumormill_core::plan::Fault;
use rumormill_search::{Finding, Progress, Search};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const USAGE: &str = "usage: mutant-search PROTOCOL MUTANT|none calm|unguided|guided FIRST_SEED LAST_SEED
At a failure it prints the property and exits with 1. Otherwise it prints the mutants that would have made a difference.";

fn fail(property: &str) -> ! {
    println!("{property}");
    std::process::exit(1)
}

fn search() -> Result<()> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let [name, mutant, faults, first, last] = &arguments[..] else { bail!(USAGE) };
    let protocol = protocols::all().into_iter().find(|protocol| protocol.name == name);
    let protocols::Protocol { subject, settings, .. } =
        protocol.with_context(|| format!("no protocol is called {name}"))?;
    if mutant != "none" {
        rumormill_switch::activate(mutant.parse().context(USAGE)?);
    }
    let (has_faults, is_guided) = match &**faults {
        "calm" => (false, false),
        "unguided" => (true, false),
        "guided" => (true, true),
        _ => bail!(USAGE),
    };
    let settings = |seed| {
        let mut settings = settings(seed);
        for timed in &mut settings.plan.faults {
            if let (Fault::Nemesis(nemesis), false) = (&timed.fault, has_faults) {
                timed.at += nemesis.duration + nemesis.settle;
                timed.fault = Fault::Wait;
            }
        }
        settings
    };
    // Shrinking is no part of the measurement.
    let progress = |progress: Progress<'_>| {
        if let Progress::Shrinking { report, .. } = progress {
            fail(report.violations.first().map_or(&format!("{:?}", report.outcome), |it| &it.property));
        }
    };
    let seeds = first.parse().context(USAGE)?..=last.parse().context(USAGE)?;
    let cancel = AtomicBool::new(false);
    let search = Search::of(subject(), seeds, settings).threads(1).guided(is_guided).watch(progress, &cancel);
    match search.run().finding {
        Some(Finding::Counterexample(found)) => fail(&found.reason),
        Some(Finding::Nondeterminism { text, .. } | Finding::Invalid { text, .. }) => bail!(text),
        None => rumormill_switch::differing().for_each(|mutant| println!("{mutant}")),
    }
    Ok(())
}

fn main() {
    if let Err(error) = search() {
        eprintln!("{error:#}");
        std::process::exit(2);
    }
}
