//! What follows a service's start: hooks, health checks, restarts and the signal that stops it.

use crate::error::Result;
use crate::host::{Ready, Restart, ServiceHost};
use crate::node::{Node, Value};
use crate::notes::Notes;
use crate::project::Context;
use crate::{environment, keys, words};

/// Linux's signals, in the order of their numbers from 1.
const SIGNALS: &str = "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP \
    TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS";

/// The command of a hook, which must run as the service's own does.
pub(crate) fn hook(hook: &Node, host: &ServiceHost, context: &Context) -> Result<Vec<String>> {
    keys::HOOK.check(hook, context.notes)?;
    let variables = environment::read(hook, context)?.0;
    // Without `user`, the service runs as its image's. That is unknown here, but root by Docker's default.
    let user = hook.text_at("user")?;
    let assumes_root = host.user.is_none() && matches!(user.as_deref(), Some("root" | "0" | "root:root" | "0:0"));
    if assumes_root {
        context.notes.add(hook.require("user")?, "post_start runs as the image's user, even if that is not root");
    }
    let differences = [
        ("user", user.is_some() && user != host.user && !assumes_root),
        ("working_dir", hook.text_at("working_dir")?.is_some_and(|folder| Some(folder) != host.working_dir)),
        ("environment", variables.iter().any(|(name, value)| host.environment.get(name) != Some(value))),
        ("privileged", hook.flag_at("privileged")? == Some(true)),
    ];
    if let Some((key, _)) = differences.into_iter().find(|(_, differs)| *differs) {
        let what = format!("post_start.{key} differs from the service's, which is not supported");
        context.notes.refuse(hook.require(key)?, what, "move it from the hook to the service");
    }
    let command = words::read(hook.require("command")?, context.notes)?;
    if command.is_empty() {
        return Err(hook.error("post_start has an empty command", "name a program, or remove the hook"));
    }
    Ok(command)
}

pub(crate) fn health_check(check: &Node, notes: &Notes) -> Result<Ready> {
    keys::HEALTHCHECK.check(check, notes)?;
    if check.flag_at("disable")? == Some(true) {
        return Ok(Ready::Disabled);
    }
    let mut test = check.texts_at("test")?;
    if let Some(Node { value: Value::Text(_), .. }) = check.get("test") {
        test.insert(0, "CMD-SHELL".to_owned());
    }
    let command = match test.split_first().map(|(kind, words)| (kind.as_str(), words)) {
        None => None,
        Some(("NONE", _)) => return Ok(Ready::Disabled),
        Some(("CMD", words @ [_, ..])) => Some(words.to_vec()),
        Some(("CMD-SHELL", words @ [_, ..])) => Some([&["/bin/sh".to_owned(), "-c".to_owned()], words].concat()),
        Some(_) => {
            let advice = "write [CMD, program, ..], [CMD-SHELL, script] or [NONE]";
            return Err(check.require("test")?.error("healthcheck.test has none of the three forms", advice));
        }
    };
    Ok(Ready::Check {
        command,
        interval: seconds(check, "interval")?,
        timeout: seconds(check, "timeout")?,
        retries: check.count_at("retries")?.filter(|count| *count > 0),
        start_period: seconds(check, "start_period")?,
        start_interval: seconds(check, "start_interval")?,
    })
}

/// A time in a health check. To Docker, zero means the image's value.
fn seconds(check: &Node, key: &str) -> Result<Option<f64>> {
    Ok(check.get(key).map(duration).transpose()?.filter(|seconds| *seconds > 0.0))
}

/// In seconds.
pub(crate) fn duration(node: &Node) -> Result<f64> {
    let time = humantime::parse_duration(node.text()?).map_err(|_| node.expected("a time such as 5s or 1m30s"))?;
    Ok(time.as_secs_f64())
}

/// The policy, and how often it applies.
pub(crate) fn restart(service: &Node, notes: &Notes) -> Result<(Option<Restart>, Option<u32>)> {
    // By the specification, `restart` counts only without this policy.
    if let Some(policy) = service.get("deploy").and_then(|deploy| deploy.get("restart_policy")) {
        keys::RESTART_POLICY.check(policy, notes)?;
        let (restart, _) = policy.get("condition").map_or(Ok((Some(Restart::Always), None)), restart_condition)?;
        let is_limited = matches!(restart, Some(Restart::OnFailure));
        return Ok((restart, policy.count_at("max_attempts")?.filter(|_| is_limited)));
    }
    service.get("restart").map_or(Ok((None, None)), restart_condition)
}

fn restart_condition(node: &Node) -> Result<(Option<Restart>, Option<u32>)> {
    match node.text()? {
        "" => Ok((None, None)),
        "no" | "none" | "false" => Ok((Some(Restart::No), None)),
        "always" | "unless-stopped" | "any" => Ok((Some(Restart::Always), None)),
        "on-failure" => Ok((Some(Restart::OnFailure), None)),
        text if let Some(Ok(count)) = text.strip_prefix("on-failure:").map(str::parse) => {
            Ok((Some(Restart::OnFailure), Some(count)))
        }
        _ => Err(node.expected("no, on-failure, on-failure:3, always or unless-stopped")),
    }
}

/// The full name of a signal that is given by name or number.
pub(crate) fn signal(node: &Node) -> Result<String> {
    let written = node.text()?.to_uppercase();
    let written = written.strip_prefix("SIG").unwrap_or(&written);
    let mut signals = SIGNALS.split(' ').zip(1_u8..);
    match signals.find(|(name, number)| written == *name || written.parse() == Ok(*number)) {
        Some((name, _)) => Ok(format!("SIG{name}")),
        None => Err(node.expected("a standard signal, such as SIGINT")),
    }
}
