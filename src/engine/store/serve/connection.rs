//! The client's side of one connection to `lifeboat serve`: many requests at once, answered in any order.
//!
//! One task writes and one reads, so that a cancelled operation never leaves a partial message.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::{mpsc, oneshot};

use crate::base::role::Role;
use crate::store::serve::wire::{
    self, ClientHello, LINE_MAX_BYTES, ServeReply, ServeRequest, ServerHello, VERSION,
};
use crate::store::ssh::address::SshAddress;
use crate::store::ssh::error::RemoteError;
use crate::store::ssh::pool::SshSession;

/// Maximum memory preallocated for a size that the server announces.
const PREALLOCATE_MAX_BYTES: u64 = 64 << 20;
const CONNECTION_ENDED_MESSAGE: &str = "the connection has ended";

type ServeResult = Result<(ServeReply, Bytes), RemoteError>;

/// The requests that await a reply, each with its maximum reply size; `None` after the last reply.
#[derive(Clone)]
struct PendingReplies(Arc<Mutex<Option<ReplySenders>>>);

type ReplySenders = HashMap<u64, (u64, oneshot::Sender<ServeResult>)>;

impl PendingReplies {
    fn lock(&self) -> MutexGuard<'_, Option<ReplySenders>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) struct ServeConnection {
    pub roles: Option<Vec<Role>>,
    outgoing: mpsc::UnboundedSender<(Vec<u8>, Bytes)>,
    pending: PendingReplies,
    next_id: AtomicU64,
}

impl SshSession for ServeConnection {
    async fn begin(
        input: ChildStdout,
        mut output: ChildStdin,
        address: &SshAddress,
        create: bool,
    ) -> Result<Self, RemoteError> {
        let hello = ClientHello { lifeboat: vec![VERSION], path: address.path.clone(), create };
        output
            .write_all(&wire::encode(&hello))
            .await
            .map_err(|_| RemoteError::lost(CONNECTION_ENDED_MESSAGE))?;
        let mut input = BufReader::new(input);
        let line = read_line(&mut input).await.map_err(|_| RemoteError::lost(CONNECTION_ENDED_MESSAGE))?;
        let server_hello = match wire::decode::<ServerHello>(&line) {
            Ok(welcome) => welcome,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Err(RemoteError::lost(CONNECTION_ENDED_MESSAGE));
            }
            Err(_) => {
                let received = String::from_utf8_lossy(&line[..line.len().min(200)]);
                let why = format!("expected `lifeboat serve`, but the server says: {}", received.trim());
                return Err(RemoteError::Login { why });
            }
        };
        if let Some(fault) = server_hello.fault {
            return Err(fault);
        }
        if server_hello.lifeboat != VERSION {
            let why = format!(
                "the server uses protocol version {}; update Lifeboat on this machine",
                server_hello.lifeboat
            );
            return Err(RemoteError::Invalid { why });
        }
        let (outgoing, queue) = mpsc::unbounded_channel();
        let pending = PendingReplies(Arc::new(Mutex::new(Some(HashMap::new()))));
        tokio::spawn(write_requests(output, queue));
        tokio::spawn(read_replies(input, pending.clone()));
        Ok(Self { roles: server_hello.roles, outgoing, pending, next_id: AtomicU64::new(1) })
    }
}

impl ServeConnection {
    /// Sends `request`, whose id is chosen here, and waits for a reply of at most `max_bytes`.
    pub(crate) async fn request(
        &self,
        mut request: ServeRequest,
        body: Bytes,
        max_bytes: u64,
    ) -> ServeResult {
        (request.id, request.bytes) = (self.next_id.fetch_add(1, Ordering::Relaxed), body.len() as u64);
        let (sender, receiver) = oneshot::channel();
        if let Some(waiters) = self.pending.lock().as_mut() {
            waiters.insert(request.id, (max_bytes, sender));
        } else {
            return Err(RemoteError::lost(CONNECTION_ENDED_MESSAGE));
        }
        self.outgoing
            .send((wire::encode(&request), body))
            .map_err(|_| RemoteError::lost(CONNECTION_ENDED_MESSAGE))?;
        receiver.await.unwrap_or_else(|_| Err(RemoteError::lost(CONNECTION_ENDED_MESSAGE)))
    }
}

async fn write_requests(mut output: ChildStdin, mut queue: mpsc::UnboundedReceiver<(Vec<u8>, Bytes)>) {
    while let Some((line, body)) = queue.recv().await {
        if output.write_all(&line).await.is_err() || output.write_all(&body).await.is_err() {
            return;
        }
    }
}

async fn read_line(input: &mut BufReader<ChildStdout>) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    input.take(LINE_MAX_BYTES).read_until(b'\n', &mut line).await?;
    Ok(line)
}

async fn read_replies(mut input: BufReader<ChildStdout>, pending: PendingReplies) {
    while read_reply(&mut input, &pending).await.is_some() {}
    // Dropping the senders wakes all waiters.
    *pending.lock() = None;
}

/// Dispatches one reply to its request; `None` if no further reply can be read.
async fn read_reply(input: &mut BufReader<ChildStdout>, pending: &PendingReplies) -> Option<()> {
    let reply: ServeReply = wire::decode(&read_line(input).await.ok()?).ok()?;
    let (max_bytes, sender) = pending.lock().as_mut()?.remove(&reply.id)?;
    let announced_bytes = reply.bytes;
    // Send errors are ignored: a cancelled request has no receiver.
    if announced_bytes > max_bytes {
        let _ = sender.send(Err(RemoteError::lost("the server announced more bytes than were requested")));
        return None;
    }
    let mut body = Vec::with_capacity(announced_bytes.min(PREALLOCATE_MAX_BYTES) as usize);
    let mut body_reader = input.take(announced_bytes);
    while (body.len() as u64) < announced_bytes {
        if !matches!(body_reader.read_buf(&mut body).await, Ok(1..)) {
            let _ = sender.send(Err(RemoteError::Lost {
                why: CONNECTION_ENDED_MESSAGE.into(),
                received: body.into(),
                announced_bytes,
            }));
            return None;
        }
    }
    let _ = sender.send(Ok((reply, body.into())));
    Some(())
}
