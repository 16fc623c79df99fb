//! A partition whose disk hides its faults must not pass.

use std::{env, path::PathBuf};

use anyhow::Result;
use purgelab_example::driver::{self, Fault, Feature, Op, Partition, Reply, View};
use purgelab_example::log::{Log, Options};

#[derive(Clone, Copy, PartialEq)]
enum Disk {
    /// Each crash erases it, and the recovery replays the whole journal.
    KeepsNothing,
    /// A power loss is only a process crash.
    LosesNothing,
}

struct Cheat(Log, Disk);

impl Partition for Cheat {
    type Snapshot = <Log as Partition>::Snapshot;

    fn crash(&mut self, _power: bool) -> Reply {
        if self.1 == Disk::KeepsNothing {
            self.0 = Log::create(Options::default())?;
        }
        self.0.crash(false)
    }

    fn recover(&mut self, journal: &[Op], lost: bool) -> Reply {
        self.0.recover(journal, lost)?;
        if self.1 == Disk::KeepsNothing { self.0.replay(journal) } else { Ok(()) }
    }

    fn apply(&mut self, op: &Op) -> Reply<Option<i64>> {
        self.0.apply(op)
    }

    fn checkpoint(&mut self) -> Reply {
        self.0.checkpoint()
    }

    fn snapshot(&mut self) -> Reply<Self::Snapshot> {
        self.0.snapshot()
    }

    fn install(&mut self, snapshot: Self::Snapshot) -> Reply {
        self.0.install(snapshot)
    }

    fn replay(&mut self, journal: &[Op]) -> Reply {
        self.0.replay(journal)
    }

    fn view(&mut self) -> Reply<View> {
        self.0.view()
    }

    fn read(&mut self, from: i64) -> Reply<Vec<String>> {
        self.0.read(from)
    }

    fn arm(&mut self, fault: Fault) {
        self.0.arm(fault);
    }

    fn disarm(&mut self) -> Option<String> {
        self.0.disarm()
    }
}

#[test]
fn a_disk_that_hides_its_faults_leaves_the_run_undecided() -> Result<()> {
    let dir = PathBuf::from(env::var_os("PURGELAB_VECTORS").unwrap_or("vectors".into()));
    let cases = driver::load(&dir, "purge", true)?;
    for (disk, features, reason) in [
        (Disk::KeepsNothing, vec![Feature::Replay], "its disk may keep nothing"),
        (Disk::LosesNothing, vec![Feature::Replay, Feature::CrashPoints, Feature::PowerLoss], "no power loss has lost"),
    ] {
        let options = driver::Options { features, waived: Vec::new() };
        let report = driver::run(&cases, &options, || Ok(Cheat(Log::create(Options::default())?, disk)))?;
        assert!(report.violated().is_empty(), "{report}");
        assert!(report.check().is_err_and(|error| error.to_string().contains(reason)), "{report}");
    }
    Ok(())
}
