//! Answers the requests of `purgelab vectors run` for any [`Partition`]. `docs/vector-adapter.md` defines them.

use std::io::{self, BufRead, Write};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use crate::driver::{Failure, Fault, Feature, Op, Partition, Reply, View};

#[derive(Deserialize)]
struct Request {
    r#do: String,
    replica: usize,
    op: Option<Op>,
    fault: Option<Fault>,
    #[serde(default)]
    power: bool,
    #[serde(default)]
    journal: Vec<Op>,
    #[serde(default)]
    lost: bool,
    #[serde(default)]
    from: i64,
}

#[derive(Default, Serialize)]
struct Response<'a> {
    result: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    why: Option<String>,
    #[serde(flatten)]
    reached: Option<Reached>,
    #[serde(flatten)]
    declared: Option<Declared<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    start: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    view: Option<View>,
    #[serde(skip_serializing_if = "Option::is_none")]
    messages: Option<Vec<String>>,
}

#[derive(Serialize)]
struct Reached {
    reached: bool,
    call: String,
}

/// What an adapter supports.
#[derive(Clone, Copy, Serialize)]
pub struct Declared<'a> {
    pub suites: &'a [&'a str],
    pub features: &'a [Feature],
}

/// Serves the standard input until it ends. `create` returns a running replica on a new, empty disk.
pub fn serve<P: Partition>(declared: Declared, create: impl Fn() -> Result<P>) -> Result<()> {
    let mut replicas = [None, None];
    let mut output = io::stdout().lock();
    for line in io::stdin().lock().lines() {
        let request: Request = serde_json::from_str(&line?)?;
        let mut response = Response { result: "ok", ..Response::default() };
        match request.r#do.as_str() {
            "hello" => response.declared = Some(declared),
            "create" => replicas[request.replica] = Some(create()?),
            _ => answer(&mut replicas, &request, &mut response)?,
        }
        output.write_all((serde_json::to_string(&response)? + "\n").as_bytes())?;
        output.flush()?;
    }
    Ok(())
}

fn answer<P: Partition>(replicas: &mut [Option<P>; 2], request: &Request, response: &mut Response) -> Result<()> {
    let [first, second] = replicas;
    let (replica, other) = if request.replica == 0 { (first, second) } else { (second, first) };
    let replica = replica.as_mut().context("the replica does not exist")?;
    if let Some(fault) = request.fault {
        replica.arm(fault);
    }
    let reply = perform(replica, other.as_mut(), request, response);
    response.reached = replica.disarm().map(|call| Reached { reached: true, call });
    match reply {
        Ok(()) => {}
        Err(Failure::Invalid { watermark }) => (response.result, response.start) = ("invalid", watermark),
        Err(Failure::Refused) => response.result = "refused",
        Err(Failure::Error(error)) => (response.result, response.why) = ("error", Some(format!("{error:#}"))),
        Err(Failure::Stopped(error)) => (response.result, response.why) = ("stopped", Some(format!("{error:#}"))),
    }
    Ok(())
}

fn perform<P: Partition>(replica: &mut P, other: Option<&mut P>, request: &Request, response: &mut Response) -> Reply {
    match request.r#do.as_str() {
        "apply" => response.start = replica.apply(request.op.as_ref().context("no op")?)?,
        "checkpoint" => replica.checkpoint()?,
        "install" => replica.install(other.context("the sender does not exist")?.snapshot()?)?,
        "crash" => replica.crash(request.power)?,
        "recover" => replica.recover(&request.journal, request.lost)?,
        "replay" => replica.replay(&request.journal)?,
        "view" => response.view = Some(replica.view()?),
        "read" => response.messages = Some(replica.read(request.from)?),
        unknown => return Err(anyhow::anyhow!("unknown request {unknown:?}").into()),
    }
    Ok(())
}
