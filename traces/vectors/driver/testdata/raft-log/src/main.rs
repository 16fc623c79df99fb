//! An adapter for Databend's raft-log. The offset n is the index n, and the bookmark is the log's user data.
//! Every op waits for a synced flush.

use raft_log::{Config, RaftLog, Types, api::raft_log_writer::RaftLogWriter};
use serde_json::{Value, json};
use std::io::{self, BufRead};
use std::sync::{Arc, mpsc};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct LogTypes;
impl Types for LogTypes {
    type LogId = (u64, u64);
    type LogPayload = String;
    type Vote = (u64, u64);
    type UserData = u64;
    type Callback = mpsc::SyncSender<io::Result<()>>;

    fn log_index(id: &(u64, u64)) -> u64 {
        id.1
    }

    fn payload_size(payload: &String) -> u64 {
        payload.len() as u64
    }
}

fn flush(log: &mut RaftLog<LogTypes>) -> io::Result<()> {
    let (tx, rx) = mpsc::sync_channel(1);
    log.flush(true, Some(tx))?;
    rx.recv().map_err(io::Error::other)?
}

fn answer(slot: &mut Option<RaftLog<LogTypes>>, r: &Value) -> io::Result<Value> {
    match r["do"].as_str().unwrap() {
        "hello" => {
            return Ok(json!({"suites": ["delete-records"], "features": ["directory", "durable-appends", "bookmarks"]}));
        }
        "close" => {
            *slot = None;
            return Ok(json!({}));
        }
        "open" => {
            let mut config = Config::new(r["dir"].as_str().unwrap());
            config.wal.chunk_max_records = Some(5);
            config.wal.read_buffer_size = Some(4096);
            *slot = Some(RaftLog::open(Arc::new(config))?);
        }
        _ => {}
    }
    let log = slot.as_mut().unwrap();
    let (start, end) = (
        LogTypes::next_log_index(log.log_state().purged()),
        LogTypes::next_log_index(log.log_state().last()),
    );
    let read = |log: &RaftLog<LogTypes>, from: u64| {
        log.read(from, end)
            .map(|e| e.map(|e| e.1))
            .collect::<io::Result<Vec<_>>>()
    };
    let op = &r["op"];
    let mut reply = json!({});
    match (r["do"].as_str().unwrap(), op["kind"].as_str().unwrap_or("")) {
        ("view", _) => {
            let bookmark = log.log_state().user_data.map_or(-1, |b| b as i64);
            return Ok(
                json!({"view": {"start": start, "end": end, "messages": read(log, start)?, "bookmark": bookmark}}),
            );
        }
        ("read", _) => return Ok(json!({"messages": read(log, r["from"].as_u64().unwrap())?})),
        ("checkpoint", _) => {}
        (_, "append") => {
            let messages = op["messages"]
                .as_array()
                .unwrap()
                .iter()
                .map(|m| m.as_str().unwrap().to_string());
            log.append((end..).map(|index| (1, index)).zip(messages))?;
        }
        (_, "storeBookmark") if op["generation"] == 0 => drop(log.save_user_data(op["offset"].as_u64())?),
        (_, "deleteRecords") => {
            let to = match op["offset"].as_i64().unwrap() {
                -1 => end,
                n if n < 0 || n as u64 > end => return Ok(json!({"result": "invalid"})),
                n => n as u64,
            };
            if to > start {
                log.purge((1, to - 1))?;
            }
            reply["start"] = json!(to.max(start));
        }
        _ => return Ok(reply),
    }
    flush(log)?;
    Ok(reply)
}

fn main() {
    let mut log = None;
    for line in io::stdin().lock().lines() {
        let request = serde_json::from_str(&line.unwrap()).unwrap();
        let mut reply = answer(&mut log, &request).unwrap_or_else(|e| json!({"result": "error", "why": e.to_string()}));
        reply.as_object_mut().unwrap().entry("result").or_insert(json!("ok"));
        println!("{reply}");
    }
}
