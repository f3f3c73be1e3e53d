//! The server's side: reads requests, and carries out those that are allowed, each on a thread of its own.
//!
//! The directory store does the work, so no key leaves the directory and no link is followed. The client may be an
//! attacker: what it can make this process hold in memory is bounded, and a refused body is never kept.

use std::io::{self, BufRead, Read as _, Write};
use std::path::{Path, PathBuf};
use std::sync::{Condvar, Mutex, PoisonError};
use std::thread;

use bytes::Bytes;

use crate::store::directory::DirectoryStore;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::permissions::ObjectAction;
use crate::store::serve::access::{AccessPolicy, AuthorizedRequest};
use crate::store::serve::quota::HostQuota;
use crate::store::serve::wire::{
    self, ClientHello, ListedObject, ServeReply, ServeRequest, ServerHello, VERSION,
};
use crate::store::ssh::error::RemoteError;
use crate::store::{BlockingStore as _, ObjectMeta};

/// Limits on concurrent requests and on their total bytes. A single request may exceed the byte limit.
const IN_FLIGHT_REQUESTS_MAX: usize = 32;
const IN_FLIGHT_MAX_BYTES: u64 = 96 << 20;
/// The assumed size of a listing.
const LISTING_ESTIMATE_BYTES: u64 = 16 << 20;

/// What `authorized_keys` says about a login.
#[derive(Clone, Debug)]
pub struct StoreServer {
    pub directory: PathBuf,
    pub access: AccessPolicy,
    pub quota: Option<HostQuota>,
}

/// The requests that are being worked on: their number and their bytes.
#[derive(Default)]
struct RequestBudget {
    in_flight: Mutex<(usize, u64)>,
    freed: Condvar,
}

struct BudgetPermit<'a>(&'a RequestBudget, u64);

impl RequestBudget {
    fn take(&self, bytes: u64) -> BudgetPermit<'_> {
        let is_exhausted = |in_flight: &mut (usize, u64)| {
            in_flight.0 > 0
                && (in_flight.0 >= IN_FLIGHT_REQUESTS_MAX
                    || in_flight.1.saturating_add(bytes) > IN_FLIGHT_MAX_BYTES)
        };
        let in_flight = self.in_flight.lock().unwrap_or_else(PoisonError::into_inner);
        let mut in_flight =
            self.freed.wait_while(in_flight, is_exhausted).unwrap_or_else(PoisonError::into_inner);
        *in_flight = (in_flight.0 + 1, in_flight.1 + bytes);
        BudgetPermit(self, bytes)
    }
}

impl Drop for BudgetPermit<'_> {
    fn drop(&mut self) {
        let mut in_flight = self.0.in_flight.lock().unwrap_or_else(PoisonError::into_inner);
        *in_flight = (in_flight.0 - 1, in_flight.1 - self.1);
        self.0.freed.notify_one();
    }
}

impl StoreServer {
    /// Serves one client until its input ends. An error means that it broke the protocol, or disconnected.
    pub fn serve(&self, mut input: impl BufRead, mut output: impl Write + Send) -> io::Result<()> {
        // An SFTP client would deadlock: it waits for a response, while the server waits for a newline.
        if input.fill_buf()?.first().is_some_and(|byte| *byte != b'{') {
            return Err(io::Error::other("this key is restricted to Lifeboat: use an ssh:// address"));
        }
        let Some(hello) = wire::read::<ClientHello>(&mut input)? else { return Ok(()) };
        let store = self.open(&hello);
        let fault = store.as_ref().err().cloned();
        output.write_all(&wire::encode(&ServerHello {
            lifeboat: VERSION,
            roles: self.access.roles.clone(),
            fault,
        }))?;
        output.flush()?;
        store.map_or(Ok(()), |store| self.handle_requests(&store, input, &Mutex::new(output)))
    }

    fn open(&self, hello: &ClientHello) -> Result<DirectoryStore, RemoteError> {
        if !hello.lifeboat.contains(&VERSION) {
            let why = format!("the server uses protocol version {VERSION}; update the older Lifeboat");
            return Err(RemoteError::Invalid { why });
        }
        // Subdirectories are refused too: permissions match keys relative to the root.
        let canonical = |path: &Path| path.canonicalize().or_else(|_| std::path::absolute(path)).ok();
        if canonical(Path::new(&hello.path)).is_none_or(|meant| Some(meant) != canonical(&self.directory)) {
            let why = format!("this key is restricted to the directory {}", self.directory.display());
            return Err(RemoteError::Invalid { why });
        }
        if hello.create && self.access.allows(ObjectAction::Create, ObjectKind::Config.prefix()) {
            Ok(DirectoryStore::create(&self.directory)?)
        } else {
            Ok(DirectoryStore::open(&self.directory)?)
        }
    }

    fn handle_requests(
        &self,
        store: &DirectoryStore,
        mut input: impl BufRead,
        output: &Mutex<impl Write + Send>,
    ) -> io::Result<()> {
        let budget = RequestBudget::default();
        let reply = |id: u64, outcome: Result<Bytes, RemoteError>| {
            let (fault, body) = (outcome.as_ref().err().cloned(), outcome.unwrap_or_default());
            let line = wire::encode(&ServeReply {
                id,
                bytes: body.len() as u64,
                fault,
                lax: store.blocking_lacks_exclusive_create(),
            });
            let mut output = output.lock().unwrap_or_else(PoisonError::into_inner);
            output.write_all(&line).and_then(|()| output.write_all(&body)).and_then(|()| output.flush())
        };
        thread::scope(|scope| -> io::Result<()> {
            while let Some(request) = wire::read::<ServeRequest>(&mut input)? {
                let mut body_reader = input.by_ref().take(request.bytes);
                let authorized = match self.access.authorize(&request) {
                    Ok(job) => job,
                    Err(fault) => {
                        reply(request.id, Err(fault))?;
                        io::copy(&mut body_reader, &mut io::sink())?;
                        continue;
                    }
                };
                let permit = budget.take(estimated_reply_bytes(store, &authorized).max(request.bytes));
                let mut body = Vec::new();
                body.try_reserve_exact(usize::try_from(request.bytes).map_err(io::Error::other)?)?;
                if (body_reader.read_to_end(&mut body)? as u64) < request.bytes {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                let (id, reply) = (request.id, &reply);
                thread::Builder::new().spawn_scoped(scope, move || {
                    // If the client has disconnected, the input ends too.
                    let _ = reply(id, self.execute(store, authorized, body.into()));
                    drop(permit);
                })?;
            }
            Ok(())
        })
    }

    fn execute(
        &self,
        store: &DirectoryStore,
        request: AuthorizedRequest,
        body: Bytes,
    ) -> Result<Bytes, RemoteError> {
        let write_with_quota =
            |key: &ObjectKey, write: &dyn Fn() -> Result<(), RemoteError>| match &self.quota {
                Some(quota) => quota.charge((&self.directory, store), (key, body.len() as u64), write),
                None => write(),
            };
        match request {
            AuthorizedRequest::Create(key) => {
                write_with_quota(&key, &|| Ok(store.blocking_create(&key, &body)?))?
            }
            AuthorizedRequest::Put(key) => write_with_quota(&key, &|| Ok(store.blocking_put(&key, &body)?))?,
            AuthorizedRequest::Delete(key) => store.blocking_delete(&key)?,
            AuthorizedRequest::Get(key, max_bytes) => return Ok(store.blocking_get(&key, max_bytes)?),
            AuthorizedRequest::Range(key, range) => return Ok(store.blocking_get_range(&key, range)?),
            AuthorizedRequest::Stat(key) => return Ok(encode_listing(vec![store.blocking_stat(&key)?])),
            AuthorizedRequest::List(prefix) => return Ok(encode_listing(store.blocking_list(&prefix)?)),
        }
        Ok(Bytes::new())
    }
}

/// The approximate size of the reply to `request`.
fn estimated_reply_bytes(store: &DirectoryStore, request: &AuthorizedRequest) -> u64 {
    let size = |key: &ObjectKey| store.blocking_stat(key).map_or(0, |meta| meta.size);
    match request {
        AuthorizedRequest::Get(key, max_bytes) => size(key).min(*max_bytes),
        AuthorizedRequest::Range(key, range) => size(key).min(range.end.saturating_sub(range.start)),
        AuthorizedRequest::List(_) => LISTING_ESTIMATE_BYTES,
        _ => 0,
    }
}

fn encode_listing(objects: Vec<ObjectMeta>) -> Bytes {
    let entry = |meta: ObjectMeta| (meta.key.to_string(), meta.size, meta.modified);
    wire::encode(&objects.into_iter().map(entry).collect::<Vec<ListedObject>>()).into()
}
