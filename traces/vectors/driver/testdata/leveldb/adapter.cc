// An adapter for LevelDB. Each op is one synced batch, and a checkpoint compacts.
// Its argument, if any, is the bytes of a memtable and of a table, in place of LevelDB's defaults.
// Build: c++ -O1 adapter.cc -lleveldb, with Debian's libleveldb-dev and nlohmann-json3-dev.
#include <iostream>
#include <memory>
#include <leveldb/db.h>
#include <leveldb/write_batch.h>
#include <nlohmann/json.hpp>
using nlohmann::json;
using std::string;

static std::unique_ptr<leveldb::DB> db;
static leveldb::Options options;

static void check(const leveldb::Status& status) {
  if (!status.ok()) throw std::runtime_error(status.ToString());
}

static string key(long offset) {
  char text[24];
  snprintf(text, sizeof text, "m%016ld", offset);
  return text;
}

static long number(const char* name) {
  string value;
  auto status = db->Get({}, name, &value);
  if (status.IsNotFound()) return 0;
  check(status);
  return std::stol(value);
}

static json read_from(long offset) {
  json messages = json::array();
  std::unique_ptr<leveldb::Iterator> it(db->NewIterator({}));
  for (it->Seek(key(offset)); it->Valid() && it->key()[0] == 'm'; it->Next()) messages.push_back(it->value().ToString());
  check(it->status());
  return messages;
}

static json answer(const json& r) {
  string what = r["do"];
  if (what == "hello") return {{"suites", {"delete-records"}}, {"features", {"directory", "durable-appends"}}};
  if (what == "close") return db.reset(), json::object();
  if (what == "open") {
    leveldb::DB* opened;
    check(leveldb::DB::Open(options, r["dir"], &opened));
    return db.reset(opened), json::object();
  }
  long start = number("start"), end = number("end");
  if (what == "view") return {{"view", {{"start", start}, {"end", end}, {"messages", read_from(0)}}}};
  if (what == "read") return {{"messages", read_from(r["from"])}};
  if (what == "checkpoint") return db->CompactRange(nullptr, nullptr), json::object();
  const json& op = r["op"];
  leveldb::WriteBatch batch;
  if (op["kind"] == "append") {
    for (const auto& message : op["messages"]) batch.Put(key(end++), message.get<string>());
    batch.Put("end", std::to_string(end));
  } else if (op["kind"] == "deleteRecords") {
    long to = op["offset"] == -1 ? end : op["offset"].get<long>();
    if (to < 0 || to > end) return {{"result", "invalid"}};
    if (to <= start) return {{"start", start}};
    while (start < to) batch.Delete(key(start++));
    batch.Put("start", std::to_string(start));
  } else {
    return json::object();
  }
  leveldb::WriteOptions synced;
  synced.sync = true;
  check(db->Write(synced, &batch));
  return {{"start", start}};
}

int main(int count, char** arguments) {
  options.create_if_missing = true;
  if (count > 1) options.write_buffer_size = options.max_file_size = std::stoul(arguments[1]);
  std::ios::sync_with_stdio(false);
  for (string line; std::getline(std::cin, line);) {
    json reply = {{"result", "ok"}};
    try {
      reply.update(answer(json::parse(line)));
    } catch (const std::exception& error) {
      reply = {{"result", "error"}, {"why", error.what()}};
    }
    std::cout << reply.dump(-1, ' ', false, json::error_handler_t::replace) << std::endl;
  }
}
