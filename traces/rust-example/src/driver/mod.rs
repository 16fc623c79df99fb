//! Runs the test vectors on any implementation of [`Partition`], without purgelab.
//!
//! The driver holds no model. It injects a fault, looks up what the partition shows among the outcomes of the case,
//! and sends the ops that the outcome lists. docs/vectors.md says what only `purgelab vectors run` does.

mod allowances;
mod case;
mod check;
mod evidence;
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
    let mut evidence = Vec::new();
    for case in cases {
        let recreates = case.steps.iter().flat_map(|step| step.ops()).any(|op| op.kind == "recreate");
        if !recreates || options.has(Feature::Recreate) {
            let result = faults::run_case(case, options, &create)?;
            report.add(&result);
            evidence.push(result.evidence);
        }
    }
    for row in &mut report.rows {
        if row.broken == 0 && !evidence.iter().any(|case| case.supports(row.guarantee)) {
            row.tested = 0;
        }
    }
    report.undecided = evidence::doubt(&evidence, options, &report).map(String::from);
    Ok(report)
}
