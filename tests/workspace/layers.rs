//! The rules of ARCHITECTURE.md for modules and names.

use std::collections::BTreeMap;
use std::path::Path;

use crate::code::{files, product_code, text};
use crate::dependencies::packages;

/// The modules of `sim`, a layer on each line. Each may import only those before it.
const SIM: &str = "
    limits digest panics calls draws calendar recording tree event faults report peers network settings recoveries
    evidence steering monitor shard inspection engine
    director
    assembly simulation replay determinism explore
    severity subject";

fn code_of(file: impl AsRef<Path>) -> String {
    product_code(&text(file.as_ref())).into_iter().map(|(_, line)| format!("{line}\n")).collect()
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

/// Returns the Rust and Python sources of the product for whose code this holds.
fn sources_with(holds: impl Fn(&str) -> bool) -> Vec<String> {
    let sources = [files("crates", &[".rs"]), files("python/rumormill", &[".py"])].concat();
    sources.iter().filter(|file| holds(&code_of(file))).map(|file| file.display().to_string()).collect()
}

/// Returns the module from which a file re-exports each name.
fn re_exports(file: &str, start: &str) -> BTreeMap<String, String> {
    let mut modules = BTreeMap::new();
    for statement in code_of(file).split(start).skip(1) {
        let mut names = words(statement.split(';').next().unwrap());
        let module = names.next().unwrap();
        modules.extend(names.map(|name| (name.into(), module.into())));
    }
    modules
}

/// Returns the modules of `sim` that some code imports, also through a re-export.
fn imports_of(code: &str) -> Vec<String> {
    let of_root = re_exports("crates/sim/src/lib.rs", "pub use ");
    let mut modules = Vec::new();
    for rest in code.replace("pub use crate::", "").split("crate::").skip(1) {
        let path = rest.split([';', '(', ')', '<', '>']).next().unwrap();
        let heads = if path.starts_with('{') { usize::MAX } else { 1 };
        modules.extend(words(path).take(heads).map(|name| of_root.get(name).cloned().unwrap_or(name.into())));
    }
    modules
}

#[test]
fn imports_within_sim_run_one_way() {
    let sample = "use crate::{Simulation, event}; crate::director::start()";
    assert_eq!(imports_of(sample), ["simulation", "event", "director"]);
    let rank = |module: &str| words(SIM).position(|name| name == module).unwrap_or_else(|| panic!("add {module}"));
    let mut upwards = Vec::new();
    for file in files("crates/sim/src", &[".rs"]).iter().filter(|file| !file.ends_with("lib.rs")) {
        let module = words(file.to_str().unwrap()).nth(3).unwrap();
        let parent = file.parent().unwrap().iter().nth(3).map(|name| format!("{}::", name.display()));
        let code = code_of(file).replace("super::", &format!("crate::{}", parent.unwrap_or_default()));
        let later = imports_of(&code).into_iter().filter(|imported| rank(imported) > rank(module));
        upwards.extend(later.map(|imported| format!("{} imports {imported}", file.display())));
    }
    assert_eq!(upwards, [""; 0]);
}

#[test]
fn one_file_knows_which_release_has_saved_a_failure() {
    assert_eq!(sources_with(|code| code.contains("_0_1_")), ["crates/core/src/behaviour.rs"]);
}

#[test]
fn one_file_writes_and_reads_the_prefix_of_a_refusal() {
    let mut users = sources_with(|code| {
        code.contains("\"invalid program") || code.contains("{REFUSED}") || code.contains("(REFUSED)")
    });
    // A child in Python speaks the lock-step protocol.
    users.retain(|file| file.ends_with(".rs"));
    assert_eq!(users, ["crates/core/src/facts/complaint.rs"]);
}

#[test]
fn a_folder_has_the_name_of_its_package() {
    let mut checked = 0;
    for (folder, package) in packages().into_iter().filter(|(_, package)| package["publish"].is_null()) {
        if let Some(name) = folder.strip_prefix("crates/") {
            assert_eq!(package["name"].as_str().unwrap().trim_start_matches("rumormill-"), name);
            checked += 1;
        }
    }
    assert!(checked >= 20, "{checked}");
}

#[test]
fn a_central_name_belongs_to_one_struct() {
    for name in ["Host", "Machine", "Image", "Deployment", "Director", "Kernel"] {
        let owners = sources_with(|code| code.split("struct ").skip(1).any(|rest| words(rest).next() == Some(name)));
        assert_eq!(owners.len(), 1, "{name}: {owners:?}");
    }
}

#[test]
fn the_architecture_is_a_short_map() {
    let words = text(Path::new("ARCHITECTURE.md")).split_whitespace().count();
    assert!(words <= 2_200, "{words} words; move details to the modules that own them");
}
