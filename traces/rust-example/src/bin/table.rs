//! Runs a directory of cases on the example's log with the Rust driver, and prints the table of guarantees:
//! `table DIRECTORY SUITE [OPTION | BUG | WAIVER]...`

use anyhow::{Context, Result};
use purgelab_example::driver::{self, WAIVABLE};
use purgelab_example::log::{Log, Options};

fn main() -> Result<()> {
    let mut args = std::env::args().skip(1);
    let (dir, suite) =
        args.next().zip(args.next()).context("usage: table DIRECTORY SUITE [OPTION | BUG | WAIVER]...")?;
    let (waived, names): (Vec<_>, Vec<_>) = args.partition(|name| WAIVABLE.contains(&name.as_str()));
    let log = Options::parse(names)?;
    let cases = driver::load(dir.as_ref(), &suite, false)?;
    print!("{}", driver::run(&cases, &driver::Options { features: log.features(), waived }, || Log::create(log))?);
    Ok(())
}
