//! The tables and keys that statements read and write. They only guide the search, and decide no verdict.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use rumormill_core::plan::template_of;
use sqlparser::ast::{self, visit_relations, visit_statements};
use sqlparser::dialect::{Dialect, MySqlDialect, PostgreSqlDialect};
use sqlparser::parser::Parser;

use super::statement::Statement;

/// The one name of all files.
pub(super) const FILES: &str = "files";

/// The commands of Redis that touch no key.
const REDIS_WITHOUT_KEY: &str = "AUTH CLIENT COMMAND ECHO HELLO INFO PING QUIT SELECT UNWATCH";

/// The common ones that only read their key.
const REDIS_READS: &str = "EXISTS GET GETRANGE HEXISTS HGET HGETALL HKEYS HLEN HMGET HVALS LINDEX LLEN LRANGE MGET PTTL \
                           SCARD SISMEMBER SMEMBERS STRLEN TTL TYPE WATCH XLEN XRANGE ZCARD ZCOUNT ZRANGE ZRANGEBYSCORE \
                           ZRANK ZREVRANGE ZSCORE";

#[derive(Clone, Default)]
pub(super) struct Footprint {
    pub reads: BTreeSet<String>,
    pub writes: BTreeSet<String>,
    /// Each written table with the condition of that write, or each written key in full.
    pub rows: BTreeSet<String>,
    /// Whether some statement may read and write anything.
    pub is_unknown: bool,
    pub begins: bool,
    pub commits: bool,
    pub rolls_back: bool,
}

impl Footprint {
    pub fn of(statements: &[Statement]) -> Self {
        let mut footprint = Self::default();
        for statement in statements {
            match statement {
                Statement::Sql { text, is_mysql: true } => footprint.add_sql(text, &MySqlDialect {}),
                Statement::Sql { text, is_mysql: false } => footprint.add_sql(text, &PostgreSqlDialect {}),
                Statement::Redis(words) => footprint.add_redis(words),
                Statement::FileAccess => _ = footprint.reads.insert(FILES.into()),
                Statement::FileChange(_) => _ = footprint.writes.insert(FILES.into()),
                Statement::Http(_) | Statement::Opaque => footprint.is_unknown = true,
            }
        }
        footprint
    }

    pub fn add(&mut self, other: &Self) {
        self.reads.extend(other.reads.iter().cloned());
        self.writes.extend(other.writes.iter().cloned());
        self.rows.extend(other.rows.iter().cloned());
        self.is_unknown |= other.is_unknown;
    }

    pub fn may_write(&self) -> bool {
        self.is_unknown || !self.writes.is_empty()
    }

    pub fn touches_data(&self) -> bool {
        self.may_write() || !self.reads.is_empty() || self.commits
    }

    /// Whether this may write what the other reads or writes.
    pub fn affects(&self, other: &Self) -> bool {
        let is_shared = |name| other.reads.contains(name) || other.writes.contains(name);
        self.is_unknown || other.is_unknown || self.writes.iter().any(is_shared)
    }

    fn add_sql(&mut self, text: &str, dialect: &dyn Dialect) {
        let Ok(statements) = Parser::parse_sql(dialect, text) else {
            self.is_unknown = true;
            return;
        };
        for statement in &statements {
            let (mut tables, mut is_write) = (BTreeSet::new(), false);
            _ = visit_relations(statement, |name| {
                tables.insert(name.to_string().replace(['"', '`'], "").to_lowercase());
                ControlFlow::<()>::Continue(())
            });
            // A query can have a write in a common table expression.
            _ = visit_statements(statement, |part| {
                use ast::Statement::{Delete, Insert, Merge, Truncate, Update};
                is_write |=
                    matches!(part, Insert { .. } | Update { .. } | Delete { .. } | Merge { .. } | Truncate { .. });
                ControlFlow::<()>::Continue(())
            });
            match statement {
                ast::Statement::StartTransaction { .. } => self.begins = true,
                ast::Statement::Commit { .. } => self.commits = true,
                ast::Statement::Rollback { savepoint: None, .. } => self.rolls_back = true,
                // A stored procedure, or an advisory lock.
                ast::Statement::Call { .. } => self.is_unknown = true,
                ast::Statement::Query { .. } if tables.is_empty() && text.contains('(') => self.is_unknown = true,
                _ if is_write => {
                    self.rows.extend(text.rsplit_once("WHERE").map(|(_, condition)| format!("{tables:?}{condition}")));
                    self.writes.append(&mut tables);
                }
                _ => self.reads.append(&mut tables),
            }
        }
    }

    fn add_redis(&mut self, words: &[String]) {
        let command = words.first().map(|word| word.to_uppercase()).unwrap_or_default();
        let is_among = |commands: &str| commands.split_whitespace().any(|known| known == command);
        let key = words.get(1).map(|key| template_of(key)).unwrap_or_default();
        match &*command {
            "MULTI" => self.begins = true,
            "EXEC" => self.commits = true,
            "DISCARD" => self.rolls_back = true,
            "EVAL" | "EVALSHA" | "FCALL" => self.is_unknown = true,
            _ if is_among(REDIS_WITHOUT_KEY) => {}
            _ if is_among(REDIS_READS) => _ = self.reads.insert(key),
            _ => {
                self.rows.extend(words.get(1).cloned());
                self.writes.insert(key);
            }
        }
    }
}

#[test]
fn statements_are_told_apart_by_what_they_write() {
    let of = |text: &str| Footprint::of(&[Statement::Sql { text: text.into(), is_mysql: false }]);
    let read = of(r#"SELECT * FROM "Wallets" JOIN users ON true FOR UPDATE"#);
    assert_eq!((Vec::from_iter(&read.reads), read.may_write()), (vec![&"users".into(), &"wallets".into()], false));
    assert!(of("WITH gone AS (DELETE FROM wallets RETURNING id) SELECT 1").affects(&read));
    assert!(!of("UPDATE orders SET state = 1").affects(&read));
    let rows = |count, id| of(&format!("UPDATE stock SET count = {count} WHERE id = {id}")).rows;
    assert!(rows(1, 7) == rows(2, 7) && rows(1, 7) != rows(1, 8));
    assert!(of("no SQL at all").affects(&read) && !of("SELECT 1").touches_data() && of("COMMIT").commits);
}
