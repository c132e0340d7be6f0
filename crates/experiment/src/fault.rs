//! Parses a single fault written in the experiment language.

use rumormill_core::plan::Fault;

use super::{Problem, language};

/// Parses a fault such as `crash([3, 4])` or `partition(halves())`.
///
/// # Errors
/// Fails unless the text describes exactly one valid fault.
pub fn read_fault(text: &str) -> Result<Fault, Problem> {
    let source = format!(
        "experiment(title = \"fault\", protocol = \"none\", parameters = [count(\"peers\", 1)], faults = [at(\"0s\",\n{text}\n)])"
    );
    let scenario = language::scenario("fault", &source, &Default::default()).map_err(|problem| {
        // Drop the line and column, which refer to the generated wrapper file.
        let next = problem.next.clone().unwrap_or_else(|| "for example: crash(3), or partition(halves())".into());
        Problem::field("fault", format!("\"{text}\": {}", problem.message)).next(next)
    })?;
    match <[_; 1]>::try_from(scenario.faults) {
        Ok([timed]) => Ok(timed.fault),
        Err(faults) => {
            Err(Problem::field("fault", format!("\"{text}\" describes {} faults; expected one", faults.len())))
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::plan::Peers;

    use super::*;

    #[test]
    fn fault_parser_requires_exactly_one_fault() {
        assert_eq!(read_fault("crash([3, 4])"), Ok(Fault::Crash { peers: Peers::Numbers(vec![3, 4]) }));
        assert_eq!(read_fault("heal()"), Ok(Fault::Heal));
        let error_of = |text: &str| read_fault(text).unwrap_err().to_string();
        assert!(error_of("crush(3)").starts_with("fault: \"crush(3)\": "), "{}", error_of("crush(3)"));
        assert!(error_of("7").contains("at() takes a fault"), "{}", error_of("7"));
        assert!(error_of("heal()), at(\"1s\", heal()").contains("2 faults"));
    }
}
