//! The example's log as an adapter: `purgelab vectors run -- adapter [OPTION | BUG]...`

use anyhow::Result;
use purgelab_example::log::{Log, Options};
use purgelab_example::serve::{Declared, serve};

fn main() -> Result<()> {
    let options = Options::parse(std::env::args().skip(1))?;
    serve(Declared { suites: &["purge", "delete-records"], features: &options.features() }, || Log::create(options))
}
