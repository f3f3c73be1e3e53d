//! Decides what happens when the server fails at a transaction of the log.

use engine::repo::snapshot::attachment::Attachment;
use engine::repo::wal::binlog_format::statement::StatementKind;

use crate::mysql::dependent_views;
use crate::mysql::replay_facts::ReplayFacts;
use crate::mysql::stored_programs::SqlStatement;
use crate::spec::is_unfinished;

/// How much a failed statement matters.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum FailedStatement {
    /// It is about a view that an earlier restore has tried or has created from its dump, or one of another database.
    Expected,
    /// It changes no rows: a view may read what the job leaves out, and a foreign key's index may have its former name.
    WithoutRows,
    Other,
}

impl FailedStatement {
    /// `error` is the server's message, which quotes the statement.
    pub(super) fn of(error: &str, dump: &Attachment, facts: &ReplayFacts) -> Self {
        let Some((start, text)) = error.split_once("'. Query: '") else { return Self::Other };
        let text = text.strip_suffix('\'').unwrap_or(text).as_bytes();
        let sql = SqlStatement::new(text);
        let object = sql.find(&["VIEW", "TABLE", "INDEX", "TRIGGER"]);
        let Some(at) = object.filter(|_| StatementKind::of(text) == StatementKind::Schema) else {
            return Self::Other;
        };
        if !sql.is_word_at(at, "VIEW") {
            let drops_index = sql
                .find(&["DROP"])
                .is_some_and(|at| sql.is_word_at(at + 1, "INDEX") || sql.is_word_at(at + 1, "KEY"));
            return if drops_index && sql.find(&[",", "PRIMARY"]).is_none() {
                Self::WithoutRows
            } else {
                Self::Other
            };
        }
        let session_database = start.rsplit_once('\'').unwrap_or_default().1;
        let is_qualified = sql.is_word_at(at + 2, ".");
        let database = if is_qualified { &sql.tokens[at + 1].text } else { session_database };
        let name = sql.tokens.get(if is_qualified { at + 3 } else { at + 1 }).map(|token| &token.text);
        // A dump neither replaces nor alters a view, and has the server's own text, which names every column.
        let is_from_dump = text.starts_with(b"CREATE ALGORITHM") && error.contains(" AS `");
        let lacks_object = ["doesn't exist", "Unknown database"].iter().any(|words| start.contains(words));
        let is_known = |name: &String| {
            is_unfinished(name)
                || is_from_dump && lacks_object && dependent_views::recorded(dump, database).contains(name)
        };
        if is_unfinished(database) || !facts.selects(database) || name.is_some_and(is_known) {
            Self::Expected
        } else {
            Self::WithoutRows
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_statements_about_views_and_dropped_indexes_change_no_rows() {
        let mut dump = Attachment::default();
        dump.details.insert("dependent views in shop".into(), "known".into());
        let facts = ReplayFacts { only: vec!["shop".into()], ..ReplayFacts::default() };
        for (statement, expected) in [
            (
                "CREATE ALGORITHM=UNDEFINED DEFINER=`a`@`%` SQL SECURITY DEFINER VIEW `known` AS select 1 AS `n`",
                FailedStatement::Expected,
            ),
            ("CREATE ALGORITHM=UNDEFINED VIEW `known` AS SELECT n FROM t", FailedStatement::WithoutRows),
            (
                "CREATE OR REPLACE ALGORITHM=UNDEFINED VIEW `known` AS select 2 AS `n`",
                FailedStatement::WithoutRows,
            ),
            ("CREATE VIEW `shop_lifeboat_0123abcd`.`v` AS select * from blog.p", FailedStatement::Expected),
            ("CREATE VIEW `shop`.`v` AS select * from blog.p", FailedStatement::WithoutRows),
            ("CREATE VIEW `copy`.`v` AS select * from blog.p", FailedStatement::Expected),
            ("DROP VIEW known", FailedStatement::WithoutRows),
            ("alter table c drop index c_owner", FailedStatement::WithoutRows),
            ("DROP INDEX `i` ON `c`", FailedStatement::WithoutRows),
            ("alter table c drop index i, drop column n", FailedStatement::Other),
            ("CREATE TABLE t (`view` INT)", FailedStatement::Other),
            ("INSERT INTO t SELECT view FROM blog.p", FailedStatement::Other),
        ] {
            let error = format!(
                "Error 'Unknown database 'blog'' on query. Default database: 'shop'. Query: '{statement}'"
            );
            assert_eq!(FailedStatement::of(&error, &dump, &facts), expected, "{statement}");
        }
        assert_eq!(
            FailedStatement::of("Could not execute Delete_rows event", &dump, &facts),
            FailedStatement::Other
        );
    }
}
