//! Joins all that is wrong with the services into one error, which says how to go on without those that cannot run.

use crate::error::{Error, Result};

/// Further obstacles are only counted.
const LISTED_MAX: usize = 50;

#[derive(Default)]
pub(crate) struct Obstacles {
    errors: Vec<Error>,
    /// The services that are valid, but cannot be simulated.
    refused: Vec<String>,
}

impl Obstacles {
    pub(crate) fn add_mistake(&mut self, error: Error) {
        // Services that share an anchor share its mistakes.
        if !self.errors.contains(&error) {
            self.errors.push(error);
        }
    }

    pub(crate) fn add_refusals(&mut self, service: &str, refusals: Vec<Error>) {
        for refusal in refusals {
            self.errors.push(Error { what: format!("{service}: {}", refusal.what), ..refusal });
            if !self.is_refused(service) {
                self.refused.push(service.into());
            }
        }
    }

    pub(crate) fn is_refused(&self, service: &str) -> bool {
        self.refused.iter().any(|name| name == service)
    }

    /// Fails if there is any. `services` is the number of those that would start.
    pub(crate) fn check(&self, services: usize) -> Result<()> {
        let names = self.refused.join(",");
        let can_leave_out = (1..services).contains(&self.refused.len());
        match &self.errors[..] {
            [] => Ok(()),
            [only] if can_leave_out => Err(Error {
                advice: format!("{}, or leave it out with --without {names}", only.advice),
                ..only.clone()
            }),
            [only] => Err(only.clone()),
            all => {
                let lines = String::from_iter(all.iter().take(LISTED_MAX).map(|error| format!("\n  {error}")));
                let more = if all.len() > LISTED_MAX { "\n  and more" } else { "" };
                let advice = match can_leave_out {
                    true => format!("to leave out the services that cannot run here, add --without {names}"),
                    false => "change these lines".into(),
                };
                Err(Error::new(
                    None,
                    format!("{} lines keep the services from running:{lines}{more}\n ", all.len()),
                    advice,
                ))
            }
        }
    }
}
