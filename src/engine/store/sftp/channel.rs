//! Sends SFTP requests over the pipes of an `ssh`, any number at once, and hands each its reply.
//!
//! A request is queued when its future is first polled. There are no time limits here: `remote` has them.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader, BufWriter};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::store::sftp::wire::{self, Attributes, FolderEntry, Reply, Request, StatusCode, Verb};
use crate::sys::parallel::lock;

const VERSION: u32 = 3;
const PACKET_MAX_BYTES: u32 = 1 << 20;

#[derive(Clone, Debug)]
pub enum SftpError {
    /// The server has refused the request, with this message.
    Status(StatusCode, String),
    Ended,
    /// A reply cannot be parsed, or does not fit its request.
    Garbled,
}

/// The waiter for each request id, or the reason why the session ended.
type Waiting = Result<HashMap<u32, oneshot::Sender<Reply>>, SftpError>;

pub struct Channel {
    outbox: mpsc::UnboundedSender<Vec<u8>>,
    waiting: Arc<Mutex<Waiting>>,
    next_id: AtomicU32,
    reader: JoinHandle<()>,
}

impl Channel {
    /// Greets the server, and returns the names of its extensions too.
    pub async fn begin(input: ChildStdout, mut output: ChildStdin) -> Result<(Self, Vec<String>), SftpError> {
        output.write_all(&Request::new(Verb::Init).finish(VERSION)).await.map_err(|_| SftpError::Ended)?;
        let mut input = BufReader::new(input);
        let (_, Reply::Version(extensions)) = receive(&mut input).await? else {
            return Err(SftpError::Garbled);
        };
        let (outbox, packets) = mpsc::unbounded_channel();
        let waiting = Arc::new(Mutex::new(Ok(HashMap::new())));
        tokio::spawn(transmit(packets, output));
        let reader = tokio::spawn(deliver(input, Arc::clone(&waiting)));
        Ok((Self { outbox, waiting, next_id: AtomicU32::new(1), reader }, extensions))
    }

    async fn ask(&self, request: Request) -> Result<Reply, SftpError> {
        let (id, (tell, reply)) = (self.next_id.fetch_add(1, Ordering::Relaxed), oneshot::channel());
        lock(&self.waiting).as_mut().map_err(|error| error.clone())?.insert(id, tell);
        self.outbox.send(request.finish(id)).map_err(|_| SftpError::Ended)?;
        match reply.await {
            Ok(Reply::Status(code, message)) if code != StatusCode::Ok => {
                Err(SftpError::Status(code, message))
            }
            Ok(reply) => Ok(reply),
            Err(_) => Err(lock(&self.waiting).as_ref().err().cloned().unwrap_or(SftpError::Ended)),
        }
    }

    /// Sends a request that has no result but its status.
    pub async fn order(&self, request: Request) -> Result<(), SftpError> {
        let Reply::Status(..) = self.ask(request).await? else { return Err(SftpError::Garbled) };
        Ok(())
    }

    pub async fn handle(&self, request: Request) -> Result<Bytes, SftpError> {
        let Reply::Handle(handle) = self.ask(request).await? else { return Err(SftpError::Garbled) };
        Ok(handle)
    }

    /// The first `N` numbers of the reply to an extension.
    pub async fn numbers<const N: usize>(&self, request: Request) -> Result<[u64; N], SftpError> {
        let Reply::Numbers(numbers) = self.ask(request).await? else { return Err(SftpError::Garbled) };
        numbers.first_chunk().copied().ok_or(SftpError::Garbled)
    }

    async fn attributes(&self, request: Request) -> Result<Attributes, SftpError> {
        let Reply::Attributes(found) = self.ask(request).await? else { return Err(SftpError::Garbled) };
        Ok(found)
    }

    pub async fn stat(&self, path: impl AsRef<[u8]>) -> Result<Attributes, SftpError> {
        self.attributes(Request::new(Verb::Stat).string(path)).await
    }

    pub async fn lstat(&self, path: impl AsRef<[u8]>) -> Result<Attributes, SftpError> {
        self.attributes(Request::new(Verb::Lstat).string(path)).await
    }

    pub async fn fstat(&self, handle: Bytes) -> Result<Attributes, SftpError> {
        self.attributes(Request::new(Verb::Fstat).string(handle)).await
    }

    pub async fn read(&self, handle: Bytes, offset: u64, length: u32) -> Result<Bytes, SftpError> {
        let request = Request::new(Verb::Read).string(handle).offset(offset).number(length);
        let Reply::Data(data) = self.ask(request).await? else { return Err(SftpError::Garbled) };
        Ok(data)
    }

    pub async fn write(&self, handle: Bytes, offset: u64, data: &[u8]) -> Result<(), SftpError> {
        self.order(Request::new(Verb::Write).string(handle).offset(offset).string(data)).await
    }

    pub async fn readdir(&self, handle: Bytes) -> Result<Vec<FolderEntry>, SftpError> {
        let request = Request::new(Verb::ReadDir).string(handle);
        let Reply::Names(entries) = self.ask(request).await? else { return Err(SftpError::Garbled) };
        Ok(entries)
    }

    pub async fn close(&self, handle: Bytes) -> Result<(), SftpError> {
        self.order(Request::new(Verb::Close).string(handle)).await
    }

    pub async fn remove(&self, path: impl AsRef<[u8]>) -> Result<(), SftpError> {
        self.order(Request::new(Verb::Remove).string(path)).await
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

/// Writes packets until the channel is dropped. If that fails, ssh is ending, which the reader notices.
async fn transmit(mut packets: mpsc::UnboundedReceiver<Vec<u8>>, output: ChildStdin) -> std::io::Result<()> {
    let mut output = BufWriter::new(output);
    while let Some(packet) = packets.recv().await {
        output.write_all(&packet).await?;
        if packets.is_empty() {
            output.flush().await?;
        }
    }
    Ok(())
}

async fn deliver(mut input: BufReader<ChildStdout>, waiting: Arc<Mutex<Waiting>>) {
    let ending = loop {
        let (id, reply) = match receive(&mut input).await {
            Ok(received) => received,
            Err(error) => break error,
        };
        match lock(&waiting).as_mut().ok().and_then(|all| all.remove(&id)) {
            // Some requests are never awaited.
            Some(asker) => drop(asker.send(reply)),
            None => break SftpError::Garbled,
        }
    };
    *lock(&waiting) = Err(ending);
}

async fn receive(input: &mut BufReader<ChildStdout>) -> Result<(u32, Reply), SftpError> {
    let length = input.read_u32().await.map_err(|_| SftpError::Ended)?;
    if length > PACKET_MAX_BYTES {
        return Err(SftpError::Garbled);
    }
    let mut packet = vec![0; length as usize];
    input.read_exact(&mut packet).await.map_err(|_| SftpError::Ended)?;
    wire::parse(packet.into()).ok_or(SftpError::Garbled)
}
