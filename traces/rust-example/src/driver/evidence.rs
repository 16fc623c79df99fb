//! Tells whether the absence of violations means anything. The driver cannot see a partition's disk, so a partition
//! could pass with one that keeps nothing, or with one that loses nothing.

use super::allowances::{DURABLE_READS, EXACT_DELETION};
use super::case::{Action, Step};
use super::{FaultKind, Feature, Options, Report};

#[derive(Default)]
pub struct Evidence {
    /// The kinds of fault that some run has reached.
    pub reached: Vec<FaultKind>,
    /// The numbers of snapshots that were installed and refused.
    pub installed: usize,
    pub refused: usize,
    /// A recovery has failed only because the checkpointed messages were withheld from its journal.
    pub needs_journal: bool,
    /// A recovery has shown something else after a power loss than after a process crash.
    pub power_lost: bool,
    /// A deletion has raised the start.
    pub start_rose: bool,
    /// A fault has fallen in a call of such a request. A batch is an append of several messages.
    fault_in_append: bool,
    fault_in_batch: bool,
    fault_in_removal: bool,
    fault_in_install: bool,
}

impl Evidence {
    pub fn note_fault_in(&mut self, step: &Step) {
        self.fault_in_install |= step.action == Action::Install;
        if step.action == Action::Apply {
            self.fault_in_batch |= step.ops()[0].messages.len() > 1;
            self.fault_in_append |= step.ops()[0].kind == "append";
            self.fault_in_removal |= step.ops()[0].removes();
        }
    }

    /// Returns whether a guarantee can count as held. One about durability or atomicity needs a fault in the calls
    /// that store its data.
    pub fn supports(&self, guarantee: &str) -> bool {
        match guarantee {
            "durable-appends" | DURABLE_READS => self.fault_in_append,
            "durable-removal" => self.fault_in_removal,
            "atomic-append" => self.fault_in_batch,
            "atomic-removal" => self.fault_in_removal || self.fault_in_install,
            _ => true,
        }
    }
}

/// Returns why a run cannot pass, given the evidence of each of its cases.
pub fn doubt(cases: &[Evidence], options: &Options, report: &Report) -> Option<&'static str> {
    let some = |shows: &dyn Fn(&Evidence) -> bool| cases.iter().any(shows);
    let unused = |feature, kind| options.has(feature) && !some(&|case| case.reached.contains(&kind));
    let inexact = report.rows.iter().any(|row| row.guarantee == EXACT_DELETION && row.status() == "waived");
    if cases.is_empty() {
        Some("no case has run")
    } else if unused(Feature::CrashPoints, FaultKind::Crash) || unused(Feature::IoErrors, FaultKind::Error) {
        Some("the partition declares a kind of fault, but never reached one")
    } else if some(&|case| case.refused > 0) && !some(&|case| case.installed > 0) {
        Some("the partition declares snapshots, but refused every one")
    } else if some(&|case| case.needs_journal) {
        Some(
            "the partition recovers only if the journal has its checkpointed messages, so its disk may keep nothing; \
             let recover skip the ops that are checkpointed",
        )
    } else if options.has(Feature::PowerLoss) && !some(&|case| case.power_lost) {
        Some("no power loss has lost more than a process crash, so a missing fsync would not show")
    } else if inexact && !some(&|case| case.start_rose) {
        Some("no deletion has removed a message; configure smaller segments")
    } else {
        None
    }
}
