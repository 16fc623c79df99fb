//! What the driver needs from a log. Each method is a request of `docs/vector-adapter.md`.

use serde::{Deserialize, Serialize};

/// One replica of one partition, together with its disk.
pub trait Partition {
    type Snapshot;

    /// Applies a committed op. A `deleteRecords` returns the low watermark.
    fn apply(&mut self, op: &Op) -> Reply<Option<i64>>;
    /// Makes every applied op durable, and runs any pending cleanup.
    fn checkpoint(&mut self) -> Reply;
    /// Returns what a peer needs to reach the last applied op.
    fn snapshot(&mut self) -> Reply<Self::Snapshot>;
    /// Durably replaces the replica's state.
    fn install(&mut self, snapshot: Self::Snapshot) -> Reply;
    /// Drops everything in memory and, if the power fails, everything that was not fsynced.
    fn crash(&mut self, power: bool) -> Reply;
    /// Starts from the disk. If the journal is `lost`, the next op has the number 1.
    fn recover(&mut self, journal: &[Op], lost: bool) -> Reply;
    /// Applies the ops of the journal that the replica has not applied.
    fn replay(&mut self, journal: &[Op]) -> Reply;
    /// Returns what clients see.
    fn view(&mut self) -> Reply<View>;
    /// Returns all messages from an offset on.
    fn read(&mut self, from: i64) -> Reply<Vec<String>>;
    /// Injects a fault into the next request.
    fn arm(&mut self, fault: Fault);
    /// Ends the fault, and returns the name of its call if the request has reached that.
    fn disarm(&mut self) -> Option<String>;
}

pub type Reply<T = ()> = Result<T, Failure>;

/// Every result of a request but `ok`.
#[derive(Debug)]
pub enum Failure {
    /// The offset of a `deleteRecords` is out of range. A correct log gives no watermark.
    Invalid { watermark: Option<i64> },
    /// The replica did nothing.
    Refused,
    /// The request failed, and the replica lives on.
    Error(anyhow::Error),
    /// The request failed, and the replica needs a restart.
    Stopped(anyhow::Error),
}

impl From<anyhow::Error> for Failure {
    fn from(error: anyhow::Error) -> Self {
        Self::Error(error)
    }
}

/// An entry of the committed log. The fields that its kind does not use are empty or zero.
#[derive(Clone, Debug, Deserialize)]
pub struct Op {
    pub number: usize,
    pub kind: String,
    pub messages: Vec<String>,
    pub incarnation: u64,
    pub generation: u64,
    pub offset: i64,
}

impl Op {
    pub fn removes(&self) -> bool {
        matches!(self.kind.as_str(), "purge" | "deleteRecords" | "recreate")
    }
}

/// What clients see.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct View {
    pub start: i64,
    pub end: i64,
    pub messages: Vec<String>,
    /// The consumer's stored offset, or -1.
    pub bookmark: i64,
}

/// A fault at one storage call of a request, counted from 0.
#[derive(Clone, Copy, Debug, Deserialize)]
pub struct Fault {
    pub kind: FaultKind,
    pub call: usize,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
pub enum FaultKind {
    /// Neither the call nor a later one has an effect.
    Crash,
    /// Only this call fails.
    Error,
}

/// What a partition supports. The driver uses nothing else.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Feature {
    Bookmarks,
    Snapshots,
    Recreate,
    Replay,
    DurableAppends,
    CrashPoints,
    PowerLoss,
    IoErrors,
    JournalLoss,
}
