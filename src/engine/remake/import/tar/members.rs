//! Reads the members of a tar stream: Version 7, ustar, GNU and pax, with all forms of sparse files.
//!
//! The `tar` crate is not used: it does not support sparse files in pax archives, splits records at line feeds inside
//! a value, and treats a stream that is truncated between two members as complete.

use std::io::{self, Read};

use crate::remake::import::tar::header::{BLOCK_BYTES, PaxRecords, TarHeader, parse_decimal, until_nul};

/// Maximum bytes of long names and pax records of one member.
const RECORDS_MAX_BYTES: u64 = 8 << 20;
/// Maximum data extents in one sparse file.
const EXTENTS_MAX: usize = 4 << 20;
/// The pax records that a global header may set for all later members.
const GLOBAL_KEYS: [&str; 5] = ["uid", "gid", "uname", "gname", "mtime"];

pub struct TarMember {
    pub header: TarHeader,
    /// With GNU's long names as `path` and `linkpath`.
    pub records: PaxRecords,
    /// The length of the file, with its holes.
    pub size: u64,
    /// Offset and length of each data extent. They follow each other in the stream.
    pub extents: Vec<(u64, u64)>,
}

pub struct TarReader<R> {
    input: R,
    global_records: PaxRecords,
    /// Bytes of the current member that are not read yet, and of the padding after them.
    remaining_bytes: u64,
    padding_bytes: u64,
    /// True if the archive is followed by data that is not an archive.
    pub has_trailer: bool,
}

fn invalid_data(message: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

fn truncated() -> io::Error {
    invalid_data("it is truncated")
}

impl<R: Read> TarReader<R> {
    pub fn new(input: R) -> Self {
        Self {
            input,
            global_records: PaxRecords::default(),
            remaining_bytes: 0,
            padding_bytes: 0,
            has_trailer: false,
        }
    }

    /// The next member, whose data is then read from `self`. Archives that were joined count as one.
    pub fn next_member(&mut self) -> io::Result<Option<TarMember>> {
        let (mut records, mut bytes) = (self.global_records.clone(), 0u64);
        loop {
            let Some(header) = self.read_header()? else {
                return if bytes == 0 { Ok(None) } else { Err(truncated()) };
            };
            let size = header.number(124..136).and_then(|size| u64::try_from(size).ok());
            let size = size.ok_or_else(|| invalid_data("a member has no valid size"))?;
            if !b"LKxXg".contains(&header.kind()) {
                return self.build_member(header, records, size).map(Some);
            }
            bytes = bytes.saturating_add(size.max(1));
            if bytes > RECORDS_MAX_BYTES {
                return Err(invalid_data("the names and attributes of a member are longer than 8 MiB"));
            }
            let mut data = Vec::new();
            self.begin(size);
            self.read_to_end(&mut data)?;
            match header.kind() {
                b'L' => records.0.push((b"path".to_vec(), until_nul(&data).to_vec())),
                b'K' => records.0.push((b"linkpath".to_vec(), until_nul(&data).to_vec())),
                _ => records.add(&data).ok_or_else(|| invalid_data("a pax record is malformed"))?,
            }
            if header.kind() == b'g' {
                let value = |key: &&str| Some((key.as_bytes().to_vec(), records.get(key)?.to_vec()));
                self.global_records = PaxRecords(GLOBAL_KEYS.iter().filter_map(value).collect());
                (records, bytes) = (self.global_records.clone(), 0);
            }
        }
    }

    fn begin(&mut self, size: u64) {
        (self.remaining_bytes, self.padding_bytes) = (size, size.wrapping_neg() % BLOCK_BYTES as u64);
    }

    /// The next block; `None` if the stream ends before or inside it.
    fn read_block(&mut self) -> io::Result<Option<TarHeader>> {
        let mut block = Vec::with_capacity(BLOCK_BYTES);
        self.input.by_ref().take(BLOCK_BYTES as u64).read_to_end(&mut block)?;
        Ok(block.try_into().ok().map(TarHeader))
    }

    /// Skips to the next header. Only zeros mark the end, so a stream that just stops is incomplete.
    fn read_header(&mut self) -> io::Result<Option<TarHeader>> {
        self.remaining_bytes = self
            .remaining_bytes
            .checked_add(std::mem::take(&mut self.padding_bytes))
            .ok_or_else(truncated)?;
        io::copy(self, &mut io::sink())?;
        let mut zeros = 0u64;
        loop {
            match self.read_block()? {
                Some(header) if header.is_zeros() => zeros += 1,
                Some(header) if header.is_valid() => return Ok(Some(header)),
                Some(_) if zeros < 2 => return Err(invalid_data("the header of a member is damaged")),
                Some(_) => {
                    // The rest is read all the same, because a compressor's checksum comes last.
                    io::copy(&mut self.input, &mut io::sink())?;
                    self.has_trailer = true;
                    return Ok(None);
                }
                None if zeros == 0 => return Err(truncated()),
                None => return Ok(None),
            }
        }
    }

    fn build_member(&mut self, header: TarHeader, records: PaxRecords, size: u64) -> io::Result<TarMember> {
        let invalid_size = || invalid_data("the size or sparse map of a file is invalid");
        let number =
            |key: &str| records.get(key).map(|text| parse_decimal(text).ok_or_else(invalid_size)).transpose();
        let stored_size =
            if (b'1'..=b'6').contains(&header.kind()) { 0 } else { number("size")?.unwrap_or(size) };
        self.begin(stored_size);
        let real_size = number("GNU.sparse.realsize")?.or(number("GNU.sparse.size")?);
        let (size, numbers) = match real_size {
            _ if header.kind() == b'S' => (
                header.number(483..495).and_then(|size| size.try_into().ok()),
                self.read_gnu_sparse_map(&header)?,
            ),
            Some(size) if records.get("GNU.sparse.major") == Some(&b"1"[..]) => {
                (Some(size), self.read_leading_sparse_map()?)
            }
            Some(size) => (Some(size), pax_sparse_map(&records)),
            None => (Some(stored_size), Some(vec![0, stored_size])),
        };
        let (size, numbers) =
            size.zip(numbers).filter(|(size, _)| *size <= i64::MAX as u64).ok_or_else(invalid_size)?;
        let pairs = numbers.as_chunks::<2>().0.iter().map(|[offset, len]| (*offset, *len));
        let extents: Vec<(u64, u64)> = pairs.filter(|(_, len)| *len > 0).collect();
        let follow =
            |end: u64, (offset, len): &(u64, u64)| offset.checked_add(*len).filter(|_| *offset >= end);
        if extents.iter().try_fold(0, follow).is_none_or(|end| end > size)
            || extents.iter().map(|(_, len)| len).sum::<u64>() != self.remaining_bytes
        {
            return Err(invalid_size());
        }
        Ok(TarMember { header, records, size, extents })
    }

    /// The map in a header of GNU's own format, and in the blocks that continue it.
    fn read_gnu_sparse_map(&mut self, header: &TarHeader) -> io::Result<Option<Vec<u64>>> {
        let fields = |block: &TarHeader, start: usize, count: usize| -> Vec<Option<u64>> {
            let field = |at: usize| block.number(start + 12 * at..start + 12 * at + 12)?.try_into().ok();
            (0..2 * count).map(field).collect()
        };
        let (mut numbers, mut continues) = (fields(header, 386, 4), header.0[482] != 0);
        while continues && numbers.len() <= 2 * EXTENTS_MAX {
            let block = self.read_block()?.ok_or_else(truncated)?;
            numbers.extend(fields(&block, 0, 21));
            continues = block.0[504] != 0;
        }
        Ok(numbers.into_iter().collect::<Option<Vec<u64>>>().filter(|_| !continues))
    }

    /// The map of format 1.0: lines of numbers before the data, the first of which counts the extents.
    fn read_leading_sparse_map(&mut self) -> io::Result<Option<Vec<u64>>> {
        let (mut numbers, mut digits, mut block) = (Vec::new(), Vec::new(), [0; BLOCK_BYTES]);
        loop {
            self.read_exact(&mut block)?;
            for byte in block {
                if byte != b'\n' && digits.len() <= 20 {
                    digits.push(byte);
                    continue;
                }
                let Some(number) = parse_decimal(&std::mem::take(&mut digits)) else { return Ok(None) };
                numbers.push(number);
                if numbers[0] > EXTENTS_MAX as u64 {
                    return Ok(None);
                }
                if numbers.len() as u64 > 2 * numbers[0] {
                    return Ok(Some(numbers.split_off(1)));
                }
            }
        }
    }
}

/// The map of the formats 0.1, which has one record, and 0.0, which has one for each number.
fn pax_sparse_map(records: &PaxRecords) -> Option<Vec<u64>> {
    if let Some(map) = records.get("GNU.sparse.map") {
        return map.split(|byte| *byte == b',').map(parse_decimal).collect();
    }
    let is_number = |key: &[u8]| key == b"GNU.sparse.offset" || key == b"GNU.sparse.numbytes";
    records.0.iter().filter(|(key, _)| is_number(key)).map(|(_, value)| parse_decimal(value)).collect()
}

/// Reads the data of the current member.
impl<R: Read> Read for TarReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let max_len = buffer.len().min(usize::try_from(self.remaining_bytes).unwrap_or(usize::MAX));
        if max_len == 0 {
            return Ok(0);
        }
        let len = self.input.read(&mut buffer[..max_len])?;
        self.remaining_bytes -= len as u64;
        if len == 0 { Err(truncated()) } else { Ok(len) }
    }
}
