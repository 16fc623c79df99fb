//! A small log that supports both kinds of purge, with bugs that can be switched on.
//!
//! ```text
//! checkpoint          the State, replaced atomically
//! <epoch>-<n>.log     a segment: one line for each batch
//! ```
//!
//! Only the checkpoint decides what clients see. A purge or an install starts a new epoch, so one
//! write switches the messages and the bookmark together. Obsolete segments are removed afterwards.

use anyhow::{Result, bail};
use serde::{Deserialize, Serialize};

use crate::case::{Op, View};
use crate::disk::Disk;
use crate::driver::Partition;

const CHECKPOINT: &str = "checkpoint";

/// A segment holds the batches that begin within this many offsets.
const SEGMENT_OFFSETS: u64 = 8;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Bug {
    RetryWipesFreshMessages,
    BookmarkSurvivesPurge,
    BookmarkReturnsAfterCrash,
    BookmarkSurvivesSnapshot,
    ReplaysOpsBeforePurge,
    RemovesSegmentsFirst,
    StartNotStored,
    EndFallsToZero,
    CutRemovesWholeBatch,
}

#[derive(Clone, Copy)]
pub struct Options {
    /// A crash loses the appends that were not synced.
    pub power_loss: bool,
    /// A recovery replays the journal, instead of stopping at the checkpoint.
    pub replay: bool,
    pub bug: Option<Bug>,
}

#[derive(Clone, Default, Deserialize, Serialize)]
pub struct State {
    applied: usize,
    /// The op of the last purge or install. It names the current segments.
    epoch: usize,
    generation: u64,
    start: u64,
    end: u64,
    bookmark: Option<i64>,
}

#[derive(Clone, Deserialize, Serialize)]
pub struct Batch {
    base: u64,
    messages: Vec<String>,
}

pub struct Log {
    options: Options,
    disk: Disk,
    state: State,
    /// The batches that end above the start. The first may begin below it.
    batches: Vec<Batch>,
}

impl Log {
    pub fn create(options: Options) -> Result<Self> {
        let mut log = Self { options, disk: Disk::new()?, state: State::default(), batches: Vec::new() };
        log.checkpoint()?;
        Ok(log)
    }

    fn has(&self, bug: Bug) -> bool {
        self.options.bug == Some(bug)
    }

    fn segment(&self, batch: &Batch) -> String {
        format!("{}-{:08}.log", self.state.epoch, batch.base / SEGMENT_OFFSETS)
    }

    fn append(&mut self, batch: Batch) -> Result<()> {
        self.disk.append(&self.segment(&batch), &(serde_json::to_string(&batch)? + "\n"))?;
        self.state.end = batch.end();
        self.batches.push(batch);
        Ok(())
    }

    fn purge(&mut self, generation: u64) -> Result<()> {
        if generation <= self.state.generation && !self.has(Bug::RetryWipesFreshMessages) {
            return Ok(());
        }
        let State { applied, bookmark, .. } = self.state;
        self.state = State { applied, epoch: applied, generation, ..State::default() };
        self.batches.clear();
        let mut stored = self.state.clone();
        match self.options.bug {
            Some(Bug::BookmarkSurvivesPurge) => self.state.bookmark = bookmark,
            Some(Bug::BookmarkReturnsAfterCrash) => stored.bookmark = bookmark,
            Some(Bug::ReplaysOpsBeforePurge) => stored.applied = self.load_state()?.applied,
            Some(Bug::RemovesSegmentsFirst) => self.remove_obsolete()?,
            _ => {}
        }
        self.store(stored)
    }

    fn delete_records(&mut self, offset: i64) -> Result<()> {
        let cutoff = u64::try_from(offset).unwrap_or(self.state.end);
        if cutoff <= self.state.start || cutoff > self.state.end {
            return Ok(());
        }
        self.state.start = cutoff;
        if self.has(Bug::CutRemovesWholeBatch) {
            self.batches.retain(|batch| batch.base >= cutoff);
        }
        self.batches.retain(|batch| batch.end() > cutoff);
        self.checkpoint()
    }

    /// Syncs the messages before it records the state that refers to them.
    fn store(&mut self, state: State) -> Result<()> {
        self.disk.sync()?;
        self.disk.replace(CHECKPOINT, &serde_json::to_string(&state)?)?;
        self.remove_obsolete()
    }

    fn remove_obsolete(&mut self) -> Result<()> {
        for name in self.disk.list()? {
            if name != CHECKPOINT && !self.batches.iter().any(|batch| self.segment(batch) == name) {
                self.disk.remove(&name)?;
            }
        }
        Ok(())
    }

    fn load_state(&self) -> Result<State> {
        Ok(serde_json::from_str(&self.disk.read(CHECKPOINT)?)?)
    }

    /// Loads a segment, and cuts off the batches that the checkpoint does not cover.
    fn load_segment(&mut self, name: &str) -> Result<()> {
        let text = self.disk.read(name)?;
        let mut length = 0;
        for line in text.split_inclusive('\n') {
            let batch: Batch = serde_json::from_str(line)?;
            if batch.base >= self.state.end {
                return self.disk.replace(name, &text[..length]);
            }
            length += line.len();
            self.batches.push(batch);
        }
        Ok(())
    }
}

impl Partition for Log {
    type Snapshot = (State, Vec<Batch>);

    fn apply(&mut self, op: &Op) -> Result<()> {
        self.state.applied = op.number;
        match op.kind.as_str() {
            "append" => self.append(Batch { base: self.state.end, messages: op.messages.clone() })?,
            "storeBookmark" if op.generation != self.state.generation => {}
            "storeBookmark" => self.state.bookmark = Some(op.offset),
            "deleteBookmark" => self.state.bookmark = None,
            "purge" => self.purge(op.generation)?,
            "deleteRecords" => self.delete_records(op.offset)?,
            kind => bail!("unknown kind of op {kind:?}"),
        }
        Ok(())
    }

    fn checkpoint(&mut self) -> Result<()> {
        self.store(self.state.clone())
    }

    fn snapshot(&mut self) -> Result<Self::Snapshot> {
        Ok((self.state.clone(), self.batches.clone()))
    }

    fn install(&mut self, (mut state, batches): Self::Snapshot) -> Result<()> {
        if self.has(Bug::BookmarkSurvivesSnapshot) && state.generation > self.state.generation {
            state.bookmark = state.bookmark.or(self.state.bookmark);
        }
        self.state = State { epoch: state.applied, ..state };
        self.batches.clear();
        batches.into_iter().try_for_each(|batch| self.append(batch))?;
        self.checkpoint()
    }

    fn arm(&mut self, point: usize) {
        self.disk.arm(point);
    }

    fn crash(&mut self) -> Result<bool> {
        self.state = State::default();
        self.batches.clear();
        self.disk.crash(self.options.power_loss)
    }

    fn recover(&mut self, journal: &[Op]) -> Result<()> {
        self.state = self.load_state()?;
        let current = format!("{}-", self.state.epoch);
        for name in self.disk.list()?.iter().filter(|name| name.starts_with(&current)) {
            self.load_segment(name)?;
        }
        if self.has(Bug::StartNotStored) {
            self.state.start = self.batches.first().map_or(self.state.end, |batch| batch.base);
        }
        if self.has(Bug::EndFallsToZero) {
            self.state.end = self.batches.last().map_or(0, Batch::end);
        }
        self.batches.retain(|batch| batch.end() > self.state.start);
        self.remove_obsolete()?;
        if self.options.replay {
            journal[self.state.applied..].iter().try_for_each(|op| self.apply(op))?;
        }
        Ok(())
    }

    fn view(&mut self) -> Result<View> {
        let State { applied, generation, start, end, bookmark, .. } = self.state;
        Ok(View { applied, generation, start, end, messages: self.read(start)?, bookmark: bookmark.unwrap_or(-1) })
    }

    fn read(&mut self, from: u64) -> Result<Vec<String>> {
        let mut messages = Vec::new();
        if from >= self.state.start {
            for batch in self.batches.iter().filter(|batch| batch.end() > from) {
                messages.extend_from_slice(&batch.messages[from.saturating_sub(batch.base) as usize..]);
            }
        }
        Ok(messages)
    }
}

impl Batch {
    fn end(&self) -> u64 {
        self.base + self.messages.len() as u64
    }
}
