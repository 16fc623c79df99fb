//! Runs the test vectors on any implementation of [`Partition`], without purgelab.
//!
//! The driver holds no model. It injects a fault, looks up what the partition shows among the outcomes of the case,
//! and sends the ops that the outcome lists. docs/vectors.md says what only `purgelab vectors run` does.

mod case;
mod check;
mod faults;
mod partition;
mod recovery;
mod report;
mod run;
mod snapshots;
mod table;

use anyhow::{Result, ensure};

pub use case::{Case, load};
pub use partition::{Failure, Fault, FaultKind, Feature, Op, Partition, Reply, View};
pub use report::{Report, Row, Violation, WAIVABLE};

pub struct Options {
    pub features: Vec<Feature>,
    /// The guarantees that the log does not promise.
    pub waived: Vec<String>,
}

impl Options {
    fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }
}

/// Runs every case with each of its faults. `create` returns a running replica on a new, empty disk.
pub fn run<P: Partition>(cases: &[Case], options: &Options, create: impl Fn() -> Result<P>) -> Result<Report> {
    for name in &options.waived {
        ensure!(WAIVABLE.contains(&name.as_str()), "{name:?} cannot be waived; only these can: {WAIVABLE:?}");
    }
    let mut report = Report::new(&options.waived);
    let (mut ran, mut reached, mut installed, mut refused) = (0, Vec::new(), 0, 0);
    for case in cases {
        let recreates = case.steps.iter().flat_map(|step| step.ops()).any(|op| op.kind == "recreate");
        if !recreates || options.has(Feature::Recreate) {
            let result = faults::run_case(case, options, &create)?;
            report.add(&result);
            reached.extend(result.reached);
            (ran, installed, refused) = (ran + 1, installed + result.installed, refused + result.refused);
        }
    }
    let unused = |feature, kind| options.has(feature) && !reached.contains(&kind);
    report.undecided = if ran == 0 {
        Some("no case has run".into())
    } else if unused(Feature::CrashPoints, FaultKind::Crash) || unused(Feature::IoErrors, FaultKind::Error) {
        Some("the partition declares a kind of fault, but never reached one".into())
    } else {
        (refused > 0 && installed == 0).then(|| "the partition declares snapshots, but refused every one".into())
    };
    Ok(report)
}
