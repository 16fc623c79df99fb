import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.channels.FileChannel;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.StateMachineLogEntryProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.server.storage.RaftStorageMetadata;
import org.apache.ratis.server.storage.StorageImplUtils;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.thirdparty.com.google.gson.Gson;
import org.apache.ratis.thirdparty.com.google.gson.JsonArray;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.SizeInBytes;

/**
 * An adapter for SegmentedRaftLog of Apache Ratis. Each start begins a term. The log stores no start, so the state
 * machine's snapshot does: it is an empty file whose name is that offset.
 */
public class RatisAdapter {
  static final RaftGroupMemberId MEMBER = RaftGroupMemberId.valueOf(RaftPeerId.valueOf("a"), RaftGroupId.emptyGroupId());

  final RaftProperties properties = new RaftProperties();
  RaftStorage storage;
  SegmentedRaftLog log;
  long term;
  long start;

  /** Arguments of the form KEY=VALUE change properties of Ratis. */
  public static void main(String[] args) throws IOException {
    var adapter = new RatisAdapter(args);
    var input = new BufferedReader(new InputStreamReader(System.in));
    var gson = new Gson();
    for (String line; (line = input.readLine()) != null; ) {
      var reply = new HashMap<String, Object>(Map.of("result", "ok"));
      try {
        reply.putAll(adapter.answer(gson.fromJson(line, JsonObject.class)));
      } catch (Exception e) {
        reply.putAll(Map.of("result", "error", "why", e.toString()));
      }
      System.out.println(gson.toJson(reply));
    }
    System.exit(0);
  }

  RatisAdapter(String[] settings) {
    RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("32KB"));
    RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf("16KB"));
    RaftServerConfigKeys.Log.Appender.setBufferByteLimit(properties, SizeInBytes.valueOf("32KB"));
    RaftServerConfigKeys.Log.setWriteBufferSize(properties, SizeInBytes.valueOf("64KB"));
    RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
    for (var setting : settings) {
      var parts = setting.split("=", 2);
      properties.set(parts[0], parts[1]);
    }
  }

  Map<String, ?> answer(JsonObject request) throws Exception {
    var op = request.getAsJsonObject("op");
    switch (op == null ? request.get("do").getAsString() : op.get("kind").getAsString()) {
      case "hello":
        return Map.of("suites", List.of("delete-records"), "features", List.of("directory", "durable-appends"));
      case "open":
        open(new File(request.get("dir").getAsString()));
        break;
      case "close":
        close();
        break;
      case "view":
        return Map.of("view", Map.of("start", start, "end", log.getNextIndex(), "messages", read(start)));
      case "read":
        return Map.of("messages", read(request.get("from").getAsLong()));
      case "append":
        append(op.getAsJsonArray("messages"));
        break;
      case "deleteRecords":
        return deleteBefore(op.get("offset").getAsLong());
      default: // each op is durable, so a checkpoint has nothing to do
    }
    return Map.of();
  }

  void open(File dir) throws IOException {
    storage = StorageImplUtils.newRaftStorage(dir, SizeInBytes.ZERO, RaftStorage.StartupOption.RECOVER, null);
    storage.initialize();
    start = Arrays.stream(snapshots().list()).mapToLong(Long::parseLong).max().orElse(0);
    syncSnapshots();
    // Without a state machine, the worker's handler of an I/O error throws.
    log = SegmentedRaftLog.newBuilder().setMemberId(MEMBER).setStorage(storage).setProperties(properties)
        .setStateMachine(new BaseStateMachine()).setSnapshotIndexSupplier(() -> start - 1).build();
    log.open(start - 1, null);
    term = log.loadMetadata().getTerm() + 1;
    log.persistMetadata(RaftStorageMetadata.valueOf(term, MEMBER.getPeerId()));
  }

  void close() throws IOException {
    // The log would wait up to a second for its worker's poll.
    for (var thread : Thread.getAllStackTraces().keySet()) {
      if (thread.getName().contains("SegmentedRaftLogWorker")) {
        thread.interrupt();
      }
    }
    try (var closedStorage = storage; var closedLog = log) {
      storage = null;
      log = null;
    }
  }

  File snapshots() {
    return storage.getStorageDir().getStateMachineDir();
  }

  void syncSnapshots() throws IOException {
    try (var dir = FileChannel.open(snapshots().toPath())) {
      dir.force(true);
    }
  }

  List<String> read(long from) throws IOException {
    var messages = new ArrayList<String>();
    for (long index = Math.max(from, start); index < log.getNextIndex(); index++) {
      var entry = log.get(index);
      if (entry == null) {
        throw new IOException("no entry at index " + index);
      }
      messages.add(entry.getStateMachineLogEntry().getLogData().toStringUtf8());
    }
    return messages;
  }

  /** Waits for each entry, because the calls for several would depend on the timing of the log's worker. */
  void append(JsonArray messages) throws Exception {
    for (var message : messages) {
      var data = StateMachineLogEntryProto.newBuilder().setLogData(ByteString.copyFromUtf8(message.getAsString()));
      log.appendEntry(LogEntryProto.newBuilder().setTerm(term).setIndex(log.getNextIndex()).setStateMachineLogEntry(data).build()).get();
    }
  }

  Map<String, ?> deleteBefore(long offset) throws Exception {
    long cut = offset == -1 ? log.getNextIndex() : offset;
    if (cut < 0 || cut > log.getNextIndex()) {
      return Map.of("result", "invalid");
    }
    if (cut > start) {
      new File(snapshots(), Long.toString(cut)).createNewFile();
      syncSnapshots();
      start = cut;
      log.purge(cut - 1).get();
    }
    return Map.of("start", start);
  }
}
