//! Detects a pooler that multiplexes several clients over one connection, as pgbouncer does in transaction mode.
//!
//! `pg_dump` empties the search path of its session, and the application would be given that session next. So this
//! check runs before anything is set. A pooler in session mode does no harm, and is not noticed.

use engine::repo::snapshot::attachment::ContributeError;

use crate::client::DumpSource;
use crate::postgres::session::PsqlSession;

const BACKEND_QUERY: &str = "SELECT pg_backend_pid(), pg_postmaster_start_time()";
/// In a busy pool, chance may give `own` the same connection again.
const ROUNDS: usize = 8;

impl DumpSource {
    /// Fails if `session`, a new session in `database`, does not have a dedicated server connection.
    pub(super) fn ensure_no_pooler(
        &self,
        session: &mut PsqlSession,
        database: &str,
    ) -> Result<(), ContributeError> {
        let (first_backend, mut other_session) = (session.query(BACKEND_QUERY)?, self.session(database)?);
        for _ in 0..ROUNDS {
            if other_session.query(BACKEND_QUERY)? == first_backend
                || session.query(BACKEND_QUERY)? != first_backend
            {
                return Err(ContributeError(
                    "this address is a pooler in transaction mode, such as pgbouncer, and a dump through it would break the \
                     application's sessions; set the job's `host` and `port` to the server itself, or to a pool in session mode"
                        .into(),
                ));
            }
        }
        other_session.close()
    }
}
