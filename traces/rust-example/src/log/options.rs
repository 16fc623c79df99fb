//! The settings of the example's log, and the bugs that can be switched on.

use anyhow::{Context, Result};
use serde::Deserialize;

use crate::driver::Feature;

#[derive(Clone, Copy, Debug, Deserialize, PartialEq)]
#[serde(rename_all = "kebab-case")]
pub enum Bug {
    RetryWipesFreshMessages,
    BookmarkSurvivesPurge,
    BookmarkReturnsAfterCrash,
    BookmarkSurvivesSnapshot,
    ReplaysOpsBeforePurge,
    RemovesSegmentsFirst,
    GenerationAdvancesAfterFailedCleanup,
    AcceptsBookmarkWhileCleanupIsOwed,
    RepeatedCleanupSkipsSync,
    MarkerNotDurable,
    RecoveryWritesMarkerFirst,
    CutoffRestoredWithoutJournal,
    CutoffSurvivesShorterSnapshot,
    InstallCannotRollBack,
    SendsCachedSnapshot,
    RecreationInheritsPurgeRecord,
    StartNotStored,
    EndFallsToZero,
    CutRemovesWholeBatch,
    NegativeOffsetDeletesEverything,
    InvalidOffsetSucceeds,
    InvalidOffsetHasWatermark,
    // A waiver or a missing declaration excuses the following ones.
    StartStoredLazily,
    BookmarkStoredBeforeCheckpoint,
    DeletionRaisesBookmark,
    DeletionStopsAtBatch,
    RecoveryTrustsCache,
    AppendNotDurable,
}

#[derive(Clone, Copy, Default)]
pub struct Options {
    /// The driver resends missing ops after a recovery, instead of letting the log replay its journal.
    pub resend: bool,
    /// The log refuses a snapshot of a later generation until it has purged by itself.
    pub purges_before_install: bool,
    /// Each append is durable before it is acknowledged.
    pub durable_appends: bool,
    pub bug: Option<Bug>,
}

impl Options {
    /// Parses the names of options and of a bug, such as `resend` and `marker-not-durable`.
    pub fn parse(names: impl IntoIterator<Item = String>) -> Result<Self> {
        let mut options = Self::default();
        for name in names {
            match name.as_str() {
                "resend" => options.resend = true,
                "purges-before-install" => options.purges_before_install = true,
                "durable-appends" => options.durable_appends = true,
                _ => options.bug = serde_json::from_value(name.into()).context("neither an option nor a bug")?,
            }
        }
        Ok(options)
    }

    pub fn features(&self) -> Vec<Feature> {
        use Feature::*;
        let mut features = vec![Bookmarks, Snapshots, Recreate, CrashPoints, PowerLoss, IoErrors, JournalLoss];
        features.extend((!self.resend).then_some(Replay));
        features.extend(self.durable_appends.then_some(DurableAppends));
        features
    }
}
