//! The connections to one server: opened when they are needed, and again when they have died.
//!
//! An SSH channel carries about 2 MiB a round trip, so distant servers need several. But a login takes ten
//! round trips, so another connection is opened only once the present ones have more to do than they can
//! carry at once. If a server refuses it, the work stays with the others. To a near server one connection
//! carries as much as several, unless the processor limits it, so there only a long transfer gets more.

use std::ffi::OsString;
use std::io;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::Poll;
use std::time::{Duration, Instant};

use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::OnceCell;
use tokio::time::{sleep, timeout};

use crate::store::StoreFuture;
use crate::store::error::StoreError;
use crate::store::operation::StoreOperation;
use crate::store::ssh::SshOptions;
use crate::store::ssh::address::SshAddress;
use crate::store::ssh::cipher;
use crate::store::ssh::error::RemoteError;
use crate::store::ssh::process::SshProcess;

/// The fixed cost of an operation, in bytes of load.
const OPERATION_OVERHEAD_BYTES: u64 = 16 << 10;
/// The load at which another connection is worth opening.
const CONNECT_COST_BYTES: u64 = 4 << 20;
/// A transfer of this size takes longer than a login, and would hold up whatever came after it.
const BULK_MIN_BYTES: u64 = 16 << 20;
/// A server that responds within this time counts as near: one channel to it carries 400 MB a second.
const LOW_LATENCY_MAX_MICROS: u64 = 5000;
/// After the first large transfer, a near server gets one more connection per this many seconds.
const LOW_LATENCY_RAMP_SECONDS: u64 = 3;
/// Timeout for a non-interactive login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(45);
/// How long to wait before retrying a connection that failed to open.
const RECONNECT_DELAY: Duration = Duration::from_secs(60);
/// An operation that is cancelled after this long counts as timed out, and its connection as stuck.
const STUCK_AFTER: Duration = Duration::from_secs(5);
/// Maximum cancelled operations per connection: each may leave a file open on the server until it closes.
const CANCELLED_OPERATIONS_MAX: u32 = 16;
/// How long an operation may process buffered data after ssh has exited.
const EXIT_GRACE: Duration = Duration::from_secs(2);

/// A protocol spoken over one connection.
pub(crate) trait SshSession: Sized + Send + Sync + 'static {
    /// Performs the handshake and opens the store, creating it if `create` is set.
    fn begin(
        input: ChildStdout,
        output: ChildStdin,
        address: &SshAddress,
        create: bool,
    ) -> impl Future<Output = Result<Self, RemoteError>> + Send;
}

struct SshConnection<S> {
    session: Arc<S>,
    process: SshProcess,
    /// The connection accepts no new operations, and closes after the last one finishes.
    is_retired: AtomicBool,
    cancelled_count: AtomicU32,
}

struct PoolSlot<S> {
    connection: Option<Arc<SshConnection<S>>>,
    load_bytes: u64,
    /// When and why the last login failed.
    last_failure: Option<(Instant, RemoteError)>,
}

impl<S> PoolSlot<S> {
    fn is_backing_off(&self) -> bool {
        // Repeated wrong logins would get this machine banned.
        let blocks_retry = |(failed_at, error): &(Instant, RemoteError)| {
            matches!(error, RemoteError::Login { .. }) || failed_at.elapsed() < RECONNECT_DELAY
        };
        self.last_failure.as_ref().is_some_and(blocks_retry)
    }
}

pub(crate) struct SshPool<S> {
    address: SshAddress,
    options: SshOptions,
    create: bool,
    slots: Mutex<Vec<PoolSlot<S>>>,
    /// One for each slot, held during its login.
    login_locks: Vec<tokio::sync::Mutex<()>>,
    cipher_options: OnceCell<Vec<OsString>>,
    /// The shortest time that an operation has taken.
    fastest_micros: AtomicU64,
    busy_since: OnceLock<Instant>,
}

impl<S> std::fmt::Debug for SshPool<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Pool({})", self.address.location())
    }
}

/// An operation's share of a slot's load.
struct SlotReservation<'a, S: SshSession> {
    pool: &'a SshPool<S>,
    index: usize,
    bytes: u64,
    /// The connection and the start of the operation, until it has ended.
    running: Option<(Arc<SshConnection<S>>, Instant)>,
}

impl<S: SshSession> Drop for SlotReservation<'_, S> {
    fn drop(&mut self) {
        if let Some((connection, started_at)) = self.running.take()
            && (connection.cancelled_count.fetch_add(1, Ordering::Relaxed) >= CANCELLED_OPERATIONS_MAX
                || started_at.elapsed() > STUCK_AFTER)
        {
            connection.is_retired.store(true, Ordering::Relaxed);
        }
        self.pool.slots()[self.index].load_bytes -= self.bytes;
    }
}

impl<S: SshSession> SshPool<S> {
    /// Does not connect yet. `create` creates the store's directory if it is missing.
    pub(crate) fn new(address: SshAddress, options: SshOptions, create: bool) -> Arc<Self> {
        let slot_count = address.connections_max.max(1);
        let slots = (0..slot_count)
            .map(|_| PoolSlot { connection: None, load_bytes: 0, last_failure: None })
            .collect();
        let login_locks = (0..slot_count).map(|_| tokio::sync::Mutex::new(())).collect();
        Arc::new(Self {
            address,
            options,
            create,
            slots: Mutex::new(slots),
            login_locks,
            cipher_options: OnceCell::new(),
            fastest_micros: AtomicU64::new(u64::MAX),
            busy_since: OnceLock::new(),
        })
    }

    pub(crate) fn location(&self) -> String {
        self.address.location()
    }

    /// The slots, without the connections that have died or were retired.
    fn slots(&self) -> MutexGuard<'_, Vec<PoolSlot<S>>> {
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        for slot in slots.iter_mut() {
            slot.connection.take_if(|connection| {
                connection.is_retired.load(Ordering::Relaxed) || !connection.process.is_running()
            });
        }
        slots
    }

    fn is_connected(&self) -> bool {
        self.slots().iter().any(|slot| slot.connection.is_some())
    }

    /// Logs in if there is no connection. Only this login may ask the user something.
    pub(crate) fn prepare(&self) -> Option<StoreFuture<'_, ()>> {
        if self.is_connected() {
            return None;
        }
        Some(Box::pin(async move {
            let connection = self.connection(0, self.options.may_prompt).await;
            connection
                .map(drop)
                .map_err(|fault| fault.into_store_error(self.location(), "the server", "connect to"))
        }))
    }

    /// Runs `operation`, which transfers about `bytes`, on the least loaded connection.
    pub(crate) async fn run<T, F: Future<Output = Result<T, RemoteError>>>(
        self: &Arc<Self>,
        (action, key): (StoreOperation, &str),
        bytes: u64,
        operation: impl FnOnce(Arc<S>) -> F,
    ) -> Result<T, StoreError> {
        let to_store_error =
            |error: RemoteError| error.into_store_error(self.location(), key, action.as_str());
        let (mut reservation, connection) = loop {
            let reservation = self.reserve(bytes.min(1 << 30) + OPERATION_OVERHEAD_BYTES);
            match self.connection(reservation.index, false).await {
                Ok(connection) => break (reservation, connection),
                Err(_) if self.is_connected() => {}
                Err(fault) => return Err(to_store_error(fault)),
            }
        };
        let started_at = Instant::now();
        reservation.running = Some((Arc::clone(&connection), started_at));
        let mut result = while_running(&connection.process, operation(Arc::clone(&connection.session))).await;
        reservation.running = None;
        if result.is_ok() {
            self.fastest_micros.fetch_min(started_at.elapsed().as_micros() as u64, Ordering::Relaxed);
        }
        connection.is_retired.fetch_or(matches!(result, Err(RemoteError::Garbled)), Ordering::Relaxed);
        if let Err(RemoteError::Lost { why, .. }) = &mut result {
            connection.is_retired.store(true, Ordering::Relaxed);
            let explanation = connection.process.explain_loss(why).await;
            *why = explanation;
        }
        result.map_err(to_store_error)
    }

    /// The highest slot for which opening a connection pays off, given a new transfer of `bytes`.
    fn max_useful_slot(&self, bytes: u64) -> u64 {
        if self.fastest_micros.load(Ordering::Relaxed) > LOW_LATENCY_MAX_MICROS {
            return u64::MAX;
        }
        if bytes >= CONNECT_COST_BYTES {
            self.busy_since.get_or_init(Instant::now);
        }
        self.busy_since.get().map_or(0, |since| since.elapsed().as_secs() / LOW_LATENCY_RAMP_SECONDS)
    }

    /// Chooses a slot. Bulk transfers avoid the last one, so that small requests need not wait behind it.
    fn reserve(self: &Arc<Self>, bytes: u64) -> SlotReservation<'_, S> {
        let mut slots = self.slots();
        let (is_bulk, max_slot) = (bytes >= BULK_MIN_BYTES, self.max_useful_slot(bytes));
        let best_slot = |may_open: bool| {
            let cost = |index: &usize| {
                let slot = &slots[*index];
                let is_closed = slot.connection.is_none();
                let load_bytes = slot.load_bytes + if is_closed { CONNECT_COST_BYTES } else { 0 };
                (
                    is_closed && (!may_open || slot.is_backing_off() || *index as u64 > max_slot),
                    is_bulk && *index + 1 == slots.len(),
                    load_bytes,
                )
            };
            (0..slots.len()).min_by_key(cost).unwrap_or(0)
        };
        let (ideal_slot, best_open_slot) = (best_slot(true), best_slot(false));
        let index = if is_bulk || slots[best_open_slot].load_bytes >= BULK_MIN_BYTES {
            ideal_slot
        } else {
            best_open_slot
        };
        slots[index].load_bytes += bytes;
        drop(slots);
        if index != ideal_slot && self.login_locks[ideal_slot].try_lock().is_ok() {
            let pool = Arc::clone(self);
            tokio::spawn(async move { drop(pool.connection(ideal_slot, false).await) });
        }
        SlotReservation { pool: self.as_ref(), index, bytes, running: None }
    }

    /// The connection of a slot. Concurrent callers share the result of one login.
    async fn connection(&self, index: usize, may_prompt: bool) -> Result<Arc<SshConnection<S>>, RemoteError> {
        let requested_at = Instant::now();
        let _login_guard = self.login_locks[index].lock().await;
        let cached = match &self.slots()[index] {
            PoolSlot { connection: Some(connection), .. } => Some(Ok(Arc::clone(connection))),
            PoolSlot { last_failure: Some((at, fault)), .. } if *at > requested_at => {
                Some(Err(fault.clone()))
            }
            _ => None,
        };
        if let Some(cached) = cached {
            return cached;
        }
        let opened = match self.open(false).await {
            Err(RemoteError::Login { .. }) if may_prompt => self.open(true).await,
            opened => opened,
        };
        let slot = &mut self.slots()[index];
        slot.connection = opened.as_ref().ok().cloned();
        slot.last_failure = opened.as_ref().err().map(|fault| (Instant::now(), fault.clone()));
        opened
    }

    async fn open(&self, may_prompt: bool) -> Result<Arc<SshConnection<S>>, RemoteError> {
        let ciphers = self.cipher_options.get_or_init(|| cipher::options(&self.address, &self.options)).await;
        let (process, input, output) = SshProcess::start(&self.address, &self.options, ciphers, may_prompt)?;
        let handshake = while_running(&process, S::begin(input, output, &self.address, self.create));
        let login_timeout = if may_prompt { Duration::MAX } else { LOGIN_TIMEOUT };
        let handshake_result = timeout(login_timeout, handshake).await;
        match handshake_result {
            Ok(Ok(session)) => {
                let (is_retired, cancelled_count) = Default::default();
                Ok(Arc::new(SshConnection {
                    session: Arc::new(session),
                    process,
                    is_retired,
                    cancelled_count,
                }))
            }
            Ok(Err(RemoteError::Lost { why, .. })) => {
                Err(process.explain_refusal(&why, &self.address, &self.options).await)
            }
            Ok(Err(fault)) => Err(fault),
            Err(_) => {
                let why =
                    process.explain_loss(&format!("no response within {} s", LOGIN_TIMEOUT.as_secs())).await;
                Err(RemoteError::Unreachable { cause: io::ErrorKind::TimedOut, why })
            }
        }
    }
}

/// Runs `work`, but gives it up soon after ssh has ended: a request that is sent in that moment is never
/// answered.
async fn while_running<T>(
    process: &SshProcess,
    work: impl Future<Output = Result<T, RemoteError>>,
) -> Result<T, RemoteError> {
    let mut work = pin!(work);
    let mut exited = pin!(async {
        process.wait().await;
        sleep(EXIT_GRACE).await;
    });
    std::future::poll_fn(|context| match work.as_mut().poll(context) {
        Poll::Pending => {
            exited.as_mut().poll(context).map(|()| Err(RemoteError::lost("the connection has ended")))
        }
        done => done,
    })
    .await
}
