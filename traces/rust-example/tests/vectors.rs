//! Runs the quick cases in the directory that `PURGELAB_VECTORS` names, by default `vectors`. If `PURGELAB_ALL_CASES`
//! is set, the logs without a bug run every case.

use std::{env, path::PathBuf, slice, sync::LazyLock};

use anyhow::Result;
use purgelab_example::driver::{self, Case, Report, WAIVABLE};
use purgelab_example::log::{Bug, Log, Options};

static PURGE: LazyLock<Vec<Case>> = LazyLock::new(|| load("purge", true));
static DELETE_RECORDS: LazyLock<Vec<Case>> = LazyLock::new(|| load("delete-records", true));

fn load(suite: &str, quick: bool) -> Vec<Case> {
    let dir = PathBuf::from(env::var_os("PURGELAB_VECTORS").unwrap_or("vectors".into()));
    driver::load(&dir, suite, quick).unwrap()
}

fn run(cases: &[Case], log: Options, waived: &[&str]) -> Report {
    let waived = waived.iter().map(|&name| name.into()).collect();
    driver::run(cases, &driver::Options { features: log.features(), waived }, || Log::create(log)).unwrap()
}

/// Requires the log to pass without a waiver, both when it replays its journal and when the driver resends ops.
fn assert_passes(suite: &str) -> Result<()> {
    let cases = load(suite, env::var_os("PURGELAB_ALL_CASES").is_none());
    run(&cases, Options::default(), &[]).check()?;
    run(&cases, Options { resend: true, purges_before_install: true, durable_appends: true, bug: None }, &[]).check()
}

/// Requires some case to show that the log violates a guarantee.
fn assert_violates(cases: &[Case], log: Options, waived: &[&str], guarantee: &str) {
    let mut reports = cases.iter().map(|case| run(slice::from_ref(case), log, waived));
    let report = reports.find(|report| report.violated().contains(&guarantee));
    println!("{:?}\n{}", log.bug, report.unwrap_or_else(|| panic!("{:?} keeps {guarantee}", log.bug)));
}

/// Requires the cases to catch a bug, even with every waiver.
fn assert_caught(cases: &[Case], bug: Bug, guarantee: &str) {
    assert_violates(cases, Options { bug: Some(bug), ..Options::default() }, &WAIVABLE, guarantee);
}

/// Requires a bug to violate one guarantee, and no other.
fn assert_needs_waiver(cases: &[Case], bug: Bug, guarantee: &str) -> Result<()> {
    let log = Options { bug: Some(bug), resend: true, ..Options::default() };
    assert_violates(cases, log, &[], guarantee);
    run(cases, log, &[guarantee]).check()
}

#[test]
fn purge_passes() -> Result<()> {
    assert_passes("purge")
}

#[test]
fn delete_records_passes() -> Result<()> {
    assert_passes("delete-records")
}

#[test]
fn purge_catches_bugs() {
    assert_caught(&PURGE, Bug::RetryWipesFreshMessages, "messages");
    assert_caught(&PURGE, Bug::BookmarkSurvivesPurge, "bookmarks");
    assert_caught(&PURGE, Bug::BookmarkReturnsAfterCrash, "bookmarks");
    assert_caught(&PURGE, Bug::BookmarkSurvivesSnapshot, "bookmarks");
    assert_caught(&PURGE, Bug::ReplaysOpsBeforePurge, "messages");
    assert_caught(&PURGE, Bug::RemovesSegmentsFirst, "messages");
    assert_caught(&PURGE, Bug::GenerationAdvancesAfterFailedCleanup, "bookmarks");
    assert_caught(&PURGE, Bug::AcceptsBookmarkWhileCleanupIsOwed, "bookmarks");
    assert_caught(&PURGE, Bug::RepeatedCleanupSkipsSync, "bookmarks");
    assert_caught(&PURGE, Bug::MarkerNotDurable, "messages");
    assert_caught(&PURGE, Bug::RecoveryWritesMarkerFirst, "messages");
    assert_caught(&PURGE, Bug::CutoffRestoredWithoutJournal, "messages");
    assert_caught(&PURGE, Bug::CutoffSurvivesShorterSnapshot, "messages");
    assert_caught(&PURGE, Bug::InstallCannotRollBack, "messages");
    assert_caught(&PURGE, Bug::SendsCachedSnapshot, "messages");
    assert_caught(&PURGE, Bug::RecreationInheritsPurgeRecord, "bookmarks");
}

#[test]
fn delete_records_catches_bugs() {
    assert_caught(&DELETE_RECORDS, Bug::StartNotStored, "messages");
    assert_caught(&DELETE_RECORDS, Bug::EndFallsToZero, "messages");
    assert_caught(&DELETE_RECORDS, Bug::CutRemovesWholeBatch, "messages");
    assert_caught(&DELETE_RECORDS, Bug::NegativeOffsetDeletesEverything, "messages");
    assert_caught(&DELETE_RECORDS, Bug::InvalidOffsetSucceeds, "replies");
    assert_caught(&DELETE_RECORDS, Bug::InvalidOffsetHasWatermark, "replies");
}

#[test]
fn a_waiver_excuses_its_own_kind() -> Result<()> {
    assert_needs_waiver(&DELETE_RECORDS, Bug::StartStoredLazily, "durable-removal")?;
    assert_needs_waiver(&DELETE_RECORDS, Bug::DeletionRaisesBookmark, "bookmark-stays")?;
    assert_needs_waiver(&DELETE_RECORDS, Bug::DeletionStopsAtBatch, "exact-deletion")?;
    assert_needs_waiver(&PURGE, Bug::BookmarkStoredBeforeCheckpoint, "same-instant")
}

#[test]
fn a_log_is_held_to_durable_appends_if_it_declares_them() {
    let log = Options { durable_appends: true, bug: Some(Bug::AppendNotDurable), ..Options::default() };
    assert_violates(&PURGE, log, &WAIVABLE, "durable-appends");
    assert_violates(&PURGE, Options { resend: true, bug: Some(Bug::RecoveryTrustsCache), ..log }, &[], "durable-reads");
}
