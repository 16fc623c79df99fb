//! Runs the cases in the directory that `PURGELAB_VECTORS` names, by default `vectors`.

use std::{env, path::PathBuf, sync::LazyLock};

use anyhow::Result;
use purgelab_example::case::{self, Case};
use purgelab_example::driver;
use purgelab_example::log::{Bug, Log, Options};

static PURGE: LazyLock<Vec<Case>> = LazyLock::new(|| load("purge"));
static DELETE_RECORDS: LazyLock<Vec<Case>> = LazyLock::new(|| load("delete-records"));

fn load(suite: &str) -> Vec<Case> {
    let dir = PathBuf::from(env::var_os("PURGELAB_VECTORS").unwrap_or("vectors".into()));
    case::load(&dir, suite).unwrap()
}

/// Runs the cases on the logs that recover the oldest and the newest state that is allowed.
fn run(cases: &[Case], bug: Option<Bug>) -> Result<()> {
    driver::run(cases, || Log::create(Options { power_loss: false, replay: true, bug }))?;
    driver::run(cases, || Log::create(Options { power_loss: true, replay: false, bug }))
}

fn assert_caught(cases: &[Case], bug: Bug, action: &str) {
    let Err(failure) = run(cases, Some(bug)) else { panic!("{bug:?} passed") };
    let failure = format!("{failure:#}");
    println!("{bug:?}: {failure}");
    for part in [".itf.json, step ", &format!("({action}: "), "expected View", "found View"] {
        assert!(failure.contains(part), "{bug:?}: the failure lacks {part:?}");
    }
}

#[test]
fn purge_passes() -> Result<()> {
    run(&PURGE, None)
}

#[test]
fn delete_records_passes() -> Result<()> {
    run(&DELETE_RECORDS, None)
}

#[test]
fn purge_catches_bugs() {
    assert_caught(&PURGE, Bug::RetryWipesFreshMessages, "apply");
    assert_caught(&PURGE, Bug::BookmarkSurvivesPurge, "apply");
    assert_caught(&PURGE, Bug::BookmarkReturnsAfterCrash, "recover");
    assert_caught(&PURGE, Bug::BookmarkSurvivesSnapshot, "install");
    assert_caught(&PURGE, Bug::ReplaysOpsBeforePurge, "recover");
}

#[test]
fn purge_catches_a_bug_between_two_writes() {
    let options = Options { power_loss: false, replay: false, bug: Some(Bug::RemovesSegmentsFirst) };
    let failure = driver::run(&PURGE, || Log::create(options)).unwrap_err();
    assert!(failure.to_string().ends_with("crash point 1"), "{failure:#}");
}

#[test]
fn delete_records_catches_bugs() {
    assert_caught(&DELETE_RECORDS, Bug::StartNotStored, "recover");
    assert_caught(&DELETE_RECORDS, Bug::EndFallsToZero, "recover");
    assert_caught(&DELETE_RECORDS, Bug::CutRemovesWholeBatch, "apply");
}
