//! The packets of SFTP version 3 (draft-ietf-secsh-filexfer-02), read as servers really write them.
//!
//! Handles are bytes, a status may have a code of a later version and no message, and what follows the last known
//! field is ignored. The `russh-sftp` crate takes handles for text and ends the session at an unknown status.

use bytes::{Buf as _, BufMut as _, Bytes};

const HAS_SIZE: u32 = 1;
const HAS_OWNER: u32 = 2;
const HAS_MODE: u32 = 4;
const HAS_TIMES: u32 = 8;
const HAS_EXTENDED: u32 = 1 << 31;

/// The types of requests.
#[derive(Clone, Copy)]
pub(crate) enum PacketType {
    Init = 1,
    Open = 3,
    Close = 4,
    Read = 5,
    Write = 6,
    Lstat = 7,
    Fstat = 8,
    OpenDir = 11,
    ReadDir = 12,
    Remove = 13,
    MakeDir = 14,
    Stat = 17,
    Rename = 18,
    Extended = 200,
}

pub(crate) struct SftpRequest(Vec<u8>);

impl SftpRequest {
    pub(crate) fn new(packet_type: PacketType) -> Self {
        Self(vec![0, 0, 0, 0, packet_type as u8, 0, 0, 0, 0])
    }

    pub(crate) fn number(mut self, number: u32) -> Self {
        self.0.put_u32(number);
        self
    }

    pub(crate) fn offset(mut self, offset: u64) -> Self {
        self.0.put_u64(offset);
        self
    }

    pub(crate) fn string(mut self, bytes: impl AsRef<[u8]>) -> Self {
        self.0.put_u32(bytes.as_ref().len() as u32);
        self.0.put_slice(bytes.as_ref());
        self
    }

    /// Adds attributes that have at most a mode.
    pub(crate) fn mode(self, mode: Option<u32>) -> Self {
        match mode {
            Some(mode) => self.number(HAS_MODE).number(mode),
            None => self.number(0),
        }
    }

    /// The packet. `Init` has the version in place of an id.
    pub(crate) fn finish(mut self, id: u32) -> Vec<u8> {
        let length = self.0.len() as u32 - 4;
        self.0[..4].copy_from_slice(&length.to_be_bytes());
        self.0[5..9].copy_from_slice(&id.to_be_bytes());
        self.0
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatusCode {
    Ok,
    Eof,
    NoSuchFile,
    PermissionDenied,
    Failure,
    BadMessage,
    ConnectionLost,
    Unsupported,
    ReadOnly,
    Full,
    Other,
}

impl StatusCode {
    /// Codes above 8 belong to versions 4 to 6, but ProFTPD sends them to every client.
    fn from_code(code: u32) -> Self {
        match code {
            0 => Self::Ok,
            1 => Self::Eof,
            2 | 10 | 19 => Self::NoSuchFile,
            3 => Self::PermissionDenied,
            4 => Self::Failure,
            5 => Self::BadMessage,
            6 | 7 => Self::ConnectionLost,
            8 => Self::Unsupported,
            12 => Self::ReadOnly,
            14 | 15 => Self::Full,
            _ => Self::Other,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileType {
    File,
    Dir,
    Symlink,
    Other,
    Unknown,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SftpAttributes {
    pub size: Option<u64>,
    /// 0 if the server gives none.
    pub mode: u32,
    pub mtime: Option<u32>,
}

impl SftpAttributes {
    pub(crate) fn file_type(&self) -> FileType {
        match self.mode & 0o170_000 {
            0o100_000 => FileType::File,
            0o040_000 => FileType::Dir,
            0o120_000 => FileType::Symlink,
            0 => FileType::Unknown,
            _ => FileType::Other,
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SftpDirEntry {
    /// Bytes that are not UTF-8 are replaced; no object has such a name.
    pub name: String,
    pub attributes: SftpAttributes,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SftpReply {
    /// With the names of the server's extensions.
    Version(Vec<String>),
    Status(StatusCode, String),
    Handle(Bytes),
    Data(Bytes),
    Names(Vec<SftpDirEntry>),
    Attributes(SftpAttributes),
    /// The reply to an extension; those in use consist of 64-bit numbers.
    Numbers(Vec<u64>),
}

/// The id and the contents of `packet`, which comes without its length; `None` if it is malformed.
pub(crate) fn parse(mut packet: Bytes) -> Option<(u32, SftpReply)> {
    let rest = &mut packet;
    let (kind, id) = (rest.try_get_u8().ok()?, read_u32(rest)?);
    let reply = match kind {
        2 => SftpReply::Version(
            std::iter::from_fn(|| text(rest).filter(|_| read_string(rest).is_some())).collect(),
        ),
        101 => {
            let code = read_u32(rest)?;
            let message = text(rest).filter(|message| !message.is_empty());
            SftpReply::Status(
                StatusCode::from_code(code),
                message.unwrap_or_else(|| format!("status {code}")),
            )
        }
        102 => SftpReply::Handle(read_string(rest)?),
        103 => SftpReply::Data(read_string(rest)?),
        104 => SftpReply::Names((0..read_u32(rest)?).map(|_| read_entry(rest)).collect::<Option<_>>()?),
        105 => SftpReply::Attributes(read_attributes(rest)?),
        201 => SftpReply::Numbers(std::iter::from_fn(|| rest.try_get_u64().ok()).collect()),
        _ => return None,
    };
    Some((id, reply))
}

fn read_u32(rest: &mut Bytes) -> Option<u32> {
    rest.try_get_u32().ok()
}

fn read_string(rest: &mut Bytes) -> Option<Bytes> {
    let length = read_u32(rest)? as usize;
    (length <= rest.len()).then(|| rest.split_to(length))
}

fn text(rest: &mut Bytes) -> Option<String> {
    Some(String::from_utf8_lossy(&read_string(rest)?).into_owned())
}

fn read_entry(rest: &mut Bytes) -> Option<SftpDirEntry> {
    let (name, _long_name) = (text(rest)?, read_string(rest)?);
    Some(SftpDirEntry { name, attributes: read_attributes(rest)? })
}

fn read_attributes(rest: &mut Bytes) -> Option<SftpAttributes> {
    let (flags, mut attributes) = (read_u32(rest)?, SftpAttributes::default());
    if flags & HAS_SIZE != 0 {
        attributes.size = Some(rest.try_get_u64().ok()?);
    }
    if flags & HAS_OWNER != 0 {
        rest.try_get_u64().ok()?;
    }
    if flags & HAS_MODE != 0 {
        attributes.mode = read_u32(rest)?;
    }
    if flags & HAS_TIMES != 0 {
        let _atime = read_u32(rest)?;
        attributes.mtime = Some(read_u32(rest)?);
    }
    if flags & HAS_EXTENDED != 0 {
        for _ in 0..read_u32(rest)? {
            let (_name, _value) = (read_string(rest)?, read_string(rest)?);
        }
    }
    Some(attributes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bare_status_of_a_later_version_and_a_binary_handle_are_understood() {
        let read = |packet: &'static [u8]| parse(Bytes::from_static(packet)).unwrap();
        assert_eq!(
            read(b"e\0\0\0\x07\0\0\0\x0b"),
            (7, SftpReply::Status(StatusCode::Other, "status 11".into()))
        );
        assert_eq!(read(b"f\0\0\0\x07\0\0\0\x02\xff\x80").1, SftpReply::Handle(vec![0xff, 0x80].into()));
    }

    #[test]
    fn a_listing_that_is_cut_anywhere_is_no_shorter_listing() {
        let names = SftpRequest::new(PacketType::Init).number(2).string("a").string("-rw");
        let names = names.number(HAS_EXTENDED | 15).offset(5).offset(0).number(0o100_600).number(8).number(9);
        let mut packet =
            names.number(1).string("k").string("v").string(b"\xff").string("").mode(None).finish(1);
        packet[4] = 104;
        let packet = Bytes::from(packet);
        let Some((1, SftpReply::Names(entries))) = parse(packet.slice(4..)) else { panic!() };
        let first = SftpAttributes { size: Some(5), mode: 0o100_600, mtime: Some(9) };
        assert_eq!((entries[0].attributes, entries[1].name.as_str()), (first, "\u{fffd}"));
        assert!((4..packet.len()).all(|end| parse(packet.slice(4..end)).is_none()));
    }
}
