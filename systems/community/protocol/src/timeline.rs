//! The permission timeline: every valid grant and settings record, in the total order of records.

use std::collections::BTreeMap;

use crate::policy::{self, MessageType, Permission, Resolution};
use crate::sync::Key;
use crate::{Body, MemberKey, Record};

/// What a timeline entry sets for a message type: one member's permission, or, with `None`, whether the type is public.
type Subject = (u8, Option<(MemberKey, Permission)>);

#[derive(Clone, Default)]
pub(crate) struct Timeline {
    pub master: Option<MemberKey>,
    pub types: &'static [MessageType],
    /// Injected bug: among entries with the same global time, the last to arrive wins.
    pub has_no_tie_break: bool,
    /// Each entry's value and insertion order.
    entries: BTreeMap<(Subject, Key), (bool, u64)>,
    added: u64,
}

impl Timeline {
    /// Adds a record's entries to the timeline if `is_valid`, and otherwise removes them.
    pub fn set(&mut self, record: &Record, is_valid: bool) {
        let (subjects, value): (Vec<Subject>, _) = match *record.body() {
            Body::Grant { member, kind, permissions, is_granted } => {
                let named = Permission::ALL.into_iter().filter(|permission| permissions & permission.bit() != 0);
                (named.map(|permission| (kind, Some((member, permission)))).collect(), is_granted)
            }
            Body::Settings { kind, is_public } => (vec![(kind, None)], is_public),
            _ => return,
        };
        self.added += 1;
        for subject in subjects {
            match is_valid {
                true => self.entries.insert((subject, record.key()), (value, self.added)),
                false => self.entries.remove(&(subject, record.key())),
            };
        }
    }

    /// Returns the key and value of the last timeline entry for `subject` before `at`.
    fn last(&self, subject: Subject, at: Key) -> Option<(Key, bool)> {
        let mut entries = self.entries.range((subject, Key::MIN)..(subject, at)).rev().peekable();
        let time = entries.peek()?.0.1.time;
        let last = match self.has_no_tie_break {
            true => entries.take_while(|((_, key), _)| key.time == time).max_by_key(|(_, (_, added))| added),
            false => entries.next(),
        };
        last.map(|(&(_, key), &(value, _))| (key, value))
    }

    /// Whether a member holds a permission just before `at`. Passes the key of the granting record to `relies_on`.
    pub fn allows(
        &self,
        member: MemberKey,
        kind: u8,
        permission: Permission,
        at: Key,
        relies_on: &mut dyn FnMut(Key),
    ) -> bool {
        let mut holds = |subject, default| {
            self.last(subject, at).map_or(default, |(key, value)| {
                value.then(|| relies_on(key));
                value
            })
        };
        let is_public = match policy::find(self.types, kind).map(|kind| kind.resolution) {
            _ if Some(member) == self.master => true,
            _ if permission != Permission::Permit => false,
            Some(Resolution::Dynamic { starts_public }) => holds((kind, None), starts_public),
            resolution => resolution == Some(Resolution::Public),
        };
        is_public || holds((kind, Some((member, permission))), false)
    }

    /// Whether a record's signers hold the permission that it requires, based only on earlier timeline entries.
    pub fn permits(&self, record: &Record, relies_on: &mut dyn FnMut(Key)) -> bool {
        let key = record.key();
        let (kind, permission, at) = match *record.body() {
            Body::Proof(_) => return true,
            Body::Application => (record.kind().id, Permission::Permit, key),
            Body::Grant { kind, is_granted: false, .. } => (kind, Permission::Revoke, key),
            Body::Grant { kind, .. } | Body::Settings { kind, .. } => (kind, Permission::Authorize, key),
            Body::Undo { member, kind, time } if Some(member) == record.author() => {
                (kind, Permission::Permit, Key::at(time))
            }
            Body::Undo { kind, .. } => (kind, Permission::Undo, key),
        };
        record.signers().all(|member| self.allows(member, kind, permission, at, relies_on))
    }
}
