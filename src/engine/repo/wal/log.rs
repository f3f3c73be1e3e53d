//! The archived log of one cluster, from a listing: its files, its timelines, and the segments along each.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::time::Timestamp;
use crate::repo::open::Repository;
use crate::repo::wal::base::Span;
use crate::repo::wal::error::WalError;
use crate::repo::wal::name::{File, Lsn, Stored, segment_name};
use crate::repo::wal::{PREFIX, object};
use crate::store::ObjectMeta;
use crate::sys::parallel;
use crate::text::format;

/// PostgreSQL's default: 16 MiB.
const USUAL_SIZE_BITS: u32 = 24;

/// A timeline with its ancestors: the one way from the beginning of the log to the end of that timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    pub timeline: u32,
    /// Each ancestor with the position at which it was left, oldest first.
    ancestors: Vec<(u32, Lsn)>,
}

impl Line {
    /// Reads a `.history` file; an empty one stands for a timeline whose ancestors are unknown.
    pub fn new(timeline: u32, history: &[u8]) -> Self {
        let ancestor = |line: &str| {
            let mut words = line.split_whitespace();
            Some((words.next()?.parse().ok()?, words.next()?.parse().ok()?))
        };
        Self { timeline, ancestors: String::from_utf8_lossy(history).lines().filter_map(ancestor).collect() }
    }

    /// The timeline that wrote the byte before `position`.
    pub fn writer_of(&self, position: Lsn) -> u32 {
        self.ancestors.iter().find(|(_, left)| position <= *left).map_or(self.timeline, |(own, _)| *own)
    }

    /// The timeline from whose file the segment `number` is read. A new timeline copies the part of its first
    /// segment that lies before the fork.
    fn file_of(&self, number: u64, size_bits: u32) -> u32 {
        let found = self.ancestors.iter().find(|(_, left)| number < left.0 >> size_bits);
        found.map_or(self.timeline, |(own, _)| *own)
    }

    /// True if a recovery along this line can start from `base`.
    pub fn has(&self, base: &Span) -> bool {
        self.writer_of(base.end) == base.timeline
    }
}

/// Segments that are missing before others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The first of them.
    pub name: String,
    pub numbers: RangeInclusive<u64>,
    /// When the segment after them was stored, or the base backup that ends in them.
    pub followed: Option<Timestamp>,
}

#[derive(Clone, Debug)]
pub struct Log {
    pub system: u64,
    pub size_bits: u32,
    /// Every file, with what the store says of it.
    pub files: Vec<(Stored, ObjectMeta)>,
    /// One for each timeline, lowest first.
    pub lines: Vec<Line>,
    /// Names under which there are different contents.
    pub conflicts: BTreeSet<String>,
    /// The keys of histories that cannot be read, each with the reason.
    pub damaged: BTreeMap<String, String>,
    /// Indices into `files`, by timeline and number.
    segments: BTreeMap<(u32, u64), usize>,
}

impl Log {
    /// The log of `system`, which may be empty.
    pub fn load(repository: &Repository, system: u64) -> Result<Self, WalError> {
        let listed = repository.client().list(&format!("{PREFIX}{system}/"))?;
        let files = listed.into_iter().filter_map(|meta| Some((Stored::parse(&meta.key)?, meta)));
        Self::read(repository, system, files.collect())
    }

    /// The logs of all clusters.
    pub fn all(repository: &Repository) -> Result<Vec<Self>, WalError> {
        Self::among(repository, repository.client().list(PREFIX)?)
    }

    /// The logs that the objects `listed` make up. They are sorted by key.
    pub fn among(
        repository: &Repository,
        listed: impl IntoIterator<Item = ObjectMeta>,
    ) -> Result<Vec<Self>, WalError> {
        let mut systems: BTreeMap<u64, Vec<(Stored, ObjectMeta)>> = BTreeMap::new();
        for meta in listed {
            if let Some(stored) = Stored::parse(&meta.key) {
                systems.entry(stored.system).or_default().push((stored, meta));
            }
        }
        systems.into_iter().map(|(system, files)| Self::read(repository, system, files)).collect()
    }

    fn read(
        repository: &Repository,
        system: u64,
        files: Vec<(Stored, ObjectMeta)>,
    ) -> Result<Self, WalError> {
        let stored = files.iter().map(|(stored, _)| stored);
        let histories: Vec<&Stored> = stored.filter(|one| matches!(one.file, File::History(_))).collect();
        let threads = repository.client().at_once(histories.len());
        let read = parallel::map(threads, &histories, |one| object::read(repository, one));
        let (mut lines, mut damaged) = (Vec::new(), BTreeMap::new());
        for (one, read) in histories.iter().zip(read) {
            match read {
                Ok((text, _)) => lines.push(Line::new(one.file.timeline(), &text)),
                Err(error) if error.kind() == ErrorKind::Damage => {
                    damaged.insert(one.key.to_string(), chain(&error));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Self { damaged, ..Self::of(system, files, lines) })
    }

    /// `files` are sorted by key; `lines` are those of the histories among them.
    pub fn of(system: u64, files: Vec<(Stored, ObjectMeta)>, lines: Vec<Line>) -> Self {
        let mut lines: BTreeMap<u32, Line> = lines.into_iter().map(|line| (line.timeline, line)).collect();
        let sized = files.iter().find_map(|(stored, _)| stored.summary);
        let size_bits = sized.map_or(USUAL_SIZE_BITS, |summary| summary.size_bits);
        let mut segments = BTreeMap::new();
        for (at, (stored, _)) in files.iter().enumerate() {
            if let File::Segment(place) = stored.file {
                segments.insert((place.timeline, place.number(size_bits)), at);
                lines.entry(place.timeline).or_insert_with(|| Line::new(place.timeline, b""));
            }
        }
        let differ = |pair: &&[(Stored, ObjectMeta)]| {
            pair[0].0.name == pair[1].0.name && pair[0].0.digest != pair[1].0.digest
        };
        let conflicts = files.windows(2).filter(differ).map(|pair| pair[0].0.name.clone()).collect();
        let (lines, damaged) = (lines.into_values().collect(), BTreeMap::new());
        Self { system, size_bits, files, lines, conflicts, damaged, segments }
    }

    /// Adds the timelines of `bases` that have left nothing in the log.
    pub fn with_lines_of(mut self, bases: &[Span]) -> Self {
        for base in bases.iter().filter(|base| base.system == self.system) {
            if !self.lines.iter().any(|line| line.timeline == base.timeline) {
                self.lines.push(Line::new(base.timeline, b""));
            }
        }
        self.lines.sort_by_key(|line| line.timeline);
        self
    }

    /// True if the file `name` is stored.
    pub fn has(&self, name: &str) -> bool {
        self.files.iter().rev().any(|(stored, _)| stored.name == name)
    }

    pub fn segment(&self, line: &Line, number: u64) -> Option<&Stored> {
        let at = self.segments.get(&(line.file_of(number, self.size_bits), number))?;
        Some(&self.files[*at].0)
    }

    pub fn name(&self, line: &Line, number: u64) -> String {
        segment_name(line.file_of(number, self.size_bits), number, self.size_bits)
    }

    /// The stored segments of `line` from the number `first` on, in order.
    pub fn along(&self, line: &Line, first: u64) -> Vec<(u64, &Stored, &ObjectMeta)> {
        let is_on = |(timeline, number): (u32, u64)| {
            number >= first && line.file_of(number, self.size_bits) == timeline
        };
        let on = self.segments.iter().filter(|(place, _)| is_on(**place));
        on.map(|((_, number), at)| (*number, &self.files[*at].0, &self.files[*at].1)).collect()
    }

    /// The time of the last commit on `line`.
    pub fn last_commit(&self, line: &Line) -> Option<Timestamp> {
        self.along(line, 0).into_iter().filter_map(|(_, stored, _)| stored.last_commit()).max()
    }

    /// The gaps of `line` from the number `first` on.
    pub fn gaps(&self, line: &Line, first: u64) -> Vec<Gap> {
        let (mut gaps, mut next) = (Vec::new(), first);
        for (number, _, meta) in self.along(line, first) {
            if number > next {
                let (name, numbers) = (self.name(line, next), next..=number - 1);
                gaps.push(Gap { name, numbers, followed: meta.modified });
            }
            next = number + 1;
        }
        gaps
    }

    /// The segments `numbers` of `line`; fails unless each is there, once.
    pub fn chain(&self, line: &Line, numbers: RangeInclusive<u64>) -> Result<Vec<&Stored>, WalError> {
        let mut chain: Vec<&Stored> = Vec::new();
        for number in numbers {
            let Some(stored) = self.segment(line, number) else {
                return Err(self.lacks(line, number, &chain));
            };
            if self.conflicts.contains(&stored.name) {
                return Err(WalError::Conflict { system: self.system, name: stored.name.clone() });
            }
            chain.push(stored);
        }
        Ok(chain)
    }

    fn lacks(&self, line: &Line, number: u64, before: &[&Stored]) -> WalError {
        let (name, position) = (self.name(line, number), Lsn(number << self.size_bits));
        if self.along(line, number).is_empty() {
            return WalError::Beyond(format!(
                "the log ends before the segment {name}; `--at latest` takes all of it"
            ));
        }
        if self.along(line, 0).first().is_some_and(|(first, ..)| *first > number) {
            return WalError::NoBase(format!(
                "the log begins after the segment {name}, which the target needs; `lifeboat wal list` shows how far \
                 back it reaches"
            ));
        }
        let last = before.iter().filter_map(|stored| stored.last_commit()).max();
        let time = last.map(|time| format!(" ({})", format::timestamp(time))).unwrap_or_default();
        let reach = match before {
            [] => String::new(),
            _ => format!("; `--at {position}` recovers up to the gap{time}"),
        };
        WalError::Gap { name, reach }
    }

    /// The line that was written last, to judge by its commits and its `bases`; of equals the highest.
    pub fn newest_line(&self, bases: &[Span]) -> Option<&Line> {
        self.lines.iter().max_by_key(|line| {
            let on_line = bases.iter().filter(|base| line.has(base)).map(|base| base.finished);
            (on_line.chain(self.last_commit(line)).max(), line.timeline)
        })
    }
}
