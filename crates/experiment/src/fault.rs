//! Parses a single fault written in the experiment language.

use rumormill_core::plan::Fault;

use super::{Problem, Program, language, program::literal};

/// Parses a fault such as `crash([3, 4])` or `partition(halves())`, with the names of the hosts in the source of an
/// `experiment`. One call can give several faults, as `restart("db", command = ..)` does.
///
/// # Errors
/// Fails unless the text describes valid faults.
pub fn read_faults(text: &str, experiment: &str) -> Result<Vec<Fault>, Problem> {
    let protocol = match Program::named_by(experiment).map(|program| program.host_names()) {
        Some(names) if !names.is_empty() => format!("servers(hosts({}, [\"none\"]))", literal(&names.into())),
        _ => "\"none\"".into(),
    };
    let source = format!(
        "experiment(title = \"fault\", protocol = {protocol}, parameters = [count(\"peers\", 1)], faults = [at(\"0s\",\n{text}\n)])"
    );
    let scenario = language::scenario("fault", &source, &Default::default()).map_err(|problem| {
        // Drop the line and column, which refer to the generated wrapper file.
        let next = problem.next.clone().unwrap_or_else(|| "for example: crash(3), or partition(halves())".into());
        Problem::field("fault", format!("\"{text}\": {}", problem.message)).next(next)
    })?;
    Ok(scenario.faults.into_iter().map(|timed| timed.fault).collect())
}

#[cfg(test)]
mod tests {
    use rumormill_core::plan::Peers;

    use super::*;

    #[test]
    fn a_fault_can_name_the_hosts_of_an_experiment() {
        let experiment = r#"experiment(title = "t", protocol = servers(hosts(["a", "b"], ["db"])))"#;
        assert_eq!(read_faults(r#"kill("b")"#, experiment), Ok(vec![Fault::Kill { peers: Peers::Numbers(vec![2]) }]));
    }

    #[test]
    fn faults_are_parsed_and_other_values_are_refused() {
        assert_eq!(read_faults("crash([3, 4])", ""), Ok(vec![Fault::Crash { peers: Peers::Numbers(vec![3, 4]) }]));
        assert_eq!(read_faults("heal()", ""), Ok(vec![Fault::Heal]));
        let error_of = |text: &str| read_faults(text, "").unwrap_err().to_string();
        assert!(error_of("crush(3)").starts_with("fault: \"crush(3)\": "), "{}", error_of("crush(3)"));
        assert!(error_of("7").contains("at() takes a fault"), "{}", error_of("7"));
    }
}
