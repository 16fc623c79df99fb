import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Delayed;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.errors.OffsetOutOfRangeException;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.DeleteRecordsRequest;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.server.storage.log.FetchIsolation;
import org.apache.kafka.server.util.Scheduler;
import org.apache.kafka.storage.internals.log.CleanerConfig;
import org.apache.kafka.storage.internals.log.LogCleaner;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogDirFailureChannel;
import org.apache.kafka.storage.internals.log.LogManager;
import org.apache.kafka.storage.internals.log.LogStartOffsetIncrementReason;
import org.apache.kafka.storage.internals.log.ProducerStateManagerConfig;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.apache.kafka.storage.log.metrics.BrokerTopicStats;

/**
 * Connects Kafka's LogManager and UnifiedLog to the delete-records vectors. Run it from this directory:
 *
 * <pre>
 * mvn dependency:copy-dependencies -DoutputDirectory=jars
 * purgelab vectors run DIR --suite delete-records -- java -cp 'jars/*' KafkaAdapter.java
 * </pre>
 *
 * Kafka keeps committed offsets in another topic, so there are no bookmarks.
 */
public class KafkaAdapter {
    private static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] args) throws IOException {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "error");
        List<Replica> replicas = List.of(new Replica(), new Replica());
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            JsonNode request = JSON.readTree(line);
            int index = request.path("replica").asInt();
            System.out.println(answer(request, replicas.get(index), replicas.get(1 - index)));
        }
    }

    /** Serves a request. A broker takes a log directory offline after an I/O error, and halts if it has no other. */
    private static ObjectNode answer(JsonNode request, Replica replica, Replica peer) {
        ObjectNode reply = JSON.createObjectNode().put("result", "ok");
        try {
            serve(request, replica, peer, reply);
        } catch (OffsetOutOfRangeException e) {
            reply.put("result", request.has("from") ? "refused" : "invalid").put("why", e.getMessage());
        } catch (Exception e) {
            reply.put("result", "stopped").put("why", e + ", caused by " + e.getCause());
        }
        if (replica.isOffline()) {
            reply.put("result", "stopped").remove("start");
        }
        return reply;
    }

    private static void serve(JsonNode request, Replica replica, Replica peer, ObjectNode reply) throws Exception {
        switch (request.get("do").asText()) {
            case "hello" -> {
                reply.putArray("suites").add("delete-records");
                reply.putArray("features").add("snapshots").add("recreate").add("durable-appends").add("directory");
            }
            case "open" -> replica.start(request.get("dir").asText(), request.get("incarnation").asLong());
            case "close" -> replica.stop();
            case "apply" -> apply(request.get("op"), replica, reply);
            case "checkpoint" -> replica.checkpoint();
            case "install" -> replica.catchUpWith(peer);
            case "view" -> {
                long start = replica.listOffset(ListOffsetsRequest.EARLIEST_TIMESTAMP);
                long end = replica.listOffset(ListOffsetsRequest.LATEST_TIMESTAMP);
                reply.putObject("view").put("start", start).put("end", end).set("messages", JSON.valueToTree(replica.read(start)));
            }
            case "read" -> reply.set("messages", JSON.valueToTree(replica.read(request.get("from").asLong())));
            default -> throw new IllegalArgumentException("unknown request " + request);
        }
    }

    private static void apply(JsonNode op, Replica replica, ObjectNode reply) throws Exception {
        long incarnation = op.get("incarnation").asLong();
        String kind = op.get("kind").asText();
        // A broker refuses a request for a deleted topic before it reaches the log.
        if (incarnation >= replica.incarnation) {
            switch (kind) {
                case "append" -> replica.append(JSON.treeToValue(op.get("messages"), String[].class));
                case "deleteRecords" -> replica.deleteRecords(op.get("offset").asLong());
                case "recreate" -> replica.advanceTo(incarnation);
                case "noop" -> { }
                default -> throw new IllegalArgumentException("unknown op " + op);
            }
        }
        if (kind.equals("deleteRecords")) {
            reply.put("start", replica.listOffset(ListOffsetsRequest.EARLIEST_TIMESTAMP));
        }
    }
}

/** One broker's copy of the partition. It calls the log as Kafka's Partition and replica fetcher do. */
class Replica {
    private static final TopicPartition PARTITION = new TopicPartition("vectors", 0);
    private static final BrokerTopicStats STATS = new BrokerTopicStats();
    private static final int LEADER_EPOCH = 0;
    private static final int UNUSED_MS = 60_000; // ManualScheduler ignores delays and periods.
    private static final LogConfig CONFIG = new LogConfig(Map.of(
        "internal.segment.bytes", 200, // two batches, so that a deletion can end inside a segment or beyond it
        "segment.index.bytes", 96,
        "flush.messages", 1L, // for durable-appends
        "retention.ms", -1L,
        "file.delete.delay.ms", 0L));

    /** Stands for the topic's ID in the cluster metadata. */
    long incarnation;
    private ManualScheduler scheduler;
    private String directory;
    private LogDirFailureChannel failures;
    private LogManager manager;
    private UnifiedLog log;

    void start(String directory, long incarnation) throws Exception {
        this.directory = directory;
        this.incarnation = incarnation;
        scheduler = new ManualScheduler();
        failures = new LogDirFailureChannel(1);
        manager = new LogManager(List.of(new File(directory)), List.of(), resource -> new Properties(), CONFIG,
            new CleanerConfig(false), 1, UNUSED_MS, UNUSED_MS, UNUSED_MS, UNUSED_MS, UNUSED_MS,
            new ProducerStateManagerConfig(UNUSED_MS, false), UNUSED_MS, scheduler, STATS, failures,
            Time.SYSTEM, false, UNUSED_MS, LogCleaner::new);
        // A broker sets aside a log whose topic ID is not in the metadata, as a stray.
        manager.startup(Set.of(PARTITION.topic()), found -> !found.topicId().equals(topicId()));
        openLog();
    }

    boolean isOffline() {
        return manager != null && failures.hasOfflineLogDir(directory);
    }

    void append(String[] payloads) throws IOException {
        var records = new SimpleRecord[payloads.length];
        for (int i = 0; i < records.length; i++) {
            records[i] = new SimpleRecord(Time.SYSTEM.milliseconds(), Utils.utf8(payloads[i]));
        }
        log.appendAsLeader(MemoryRecords.withRecords(Compression.NONE, records), LEADER_EPOCH);
        commitAll();
    }

    /** The meaning of negative offsets belongs to Partition.deleteRecordsOnLeader; the log checks the upper bound. */
    void deleteRecords(long offset) {
        long start = offset == DeleteRecordsRequest.HIGH_WATERMARK ? log.highWatermark() : offset;
        if (start < 0) {
            throw new OffsetOutOfRangeException("offset " + offset + " is negative");
        }
        log.maybeIncrementLogStartOffset(start, LogStartOffsetIncrementReason.ClientRecordDeletion);
    }

    /** Replaces the log with an empty one if the topic has been deleted and created again. */
    void advanceTo(long newIncarnation) throws IOException {
        if (newIncarnation <= incarnation) {
            return;
        }
        incarnation = newIncarnation;
        manager.asyncDelete(PARTITION);
        openLog();
    }

    void checkpoint() {
        log.flush(false);
        scheduler.runTasks();
    }

    /** Kafka has no snapshots. A follower fetches the leader's batches, and adopts its start from each reply. */
    void catchUpWith(Replica leader) throws IOException {
        advanceTo(leader.incarnation);
        long leaderStart = leader.log.logStartOffset();
        if (log.logEndOffset() < leaderStart) {
            restartAt(leaderStart);
        }
        do {
            if (log.logEndOffset() < leader.log.logEndOffset()) {
                appendAsFollower(leader.batchAt(log.logEndOffset()));
            }
            log.maybeIncrementLogStartOffset(leaderStart, LogStartOffsetIncrementReason.LeaderOffsetIncremented);
        } while (log.logEndOffset() < leader.log.logEndOffset());
        checkpoint();
    }

    long listOffset(long timestamp) {
        return log.fetchOffsetByTimestamp(timestamp, Optional.empty()).timestampAndOffsetOpt().orElseThrow().offset;
    }

    /** Reads as a consumer does, which skips the part of a batch that precedes its position. */
    List<String> read(long from) throws IOException {
        var payloads = new ArrayList<String>();
        for (long position = from; position != log.highWatermark(); ) {
            RecordBatch batch = batchAt(position);
            for (var record : batch) {
                if (record.offset() >= position) {
                    payloads.add(Utils.utf8(record.value()));
                }
            }
            position = batch.nextOffset();
        }
        return payloads;
    }

    private RecordBatch batchAt(long offset) throws IOException {
        return log.read(offset, 1, FetchIsolation.HIGH_WATERMARK, true).records.batches().iterator().next();
    }

    private void appendAsFollower(RecordBatch batch) throws IOException {
        if (batch.baseOffset() < log.logEndOffset() && log.logStartOffset() == log.logEndOffset()) {
            restartAt(batch.baseOffset()); // The leader's start lies inside this batch.
        }
        ByteBuffer bytes = ByteBuffer.allocate(batch.sizeInBytes());
        batch.writeTo(bytes);
        log.appendAsFollower(MemoryRecords.readableRecords(bytes.flip()), LEADER_EPOCH);
        commitAll();
    }

    private void restartAt(long offset) {
        manager.truncateFullyAndStartAt(PARTITION, offset, false, Optional.empty());
    }

    private void openLog() throws IOException {
        log = manager.getOrCreateLog(PARTITION, topicId());
        commitAll();
    }

    /** Every op of the vectors is committed, so the high watermark is always the end of the log. */
    private void commitAll() throws IOException {
        log.updateHighWatermark(log.logEndOffset());
    }

    private Optional<Uuid> topicId() {
        return Optional.of(new Uuid(1, incarnation));
    }

    /** Releases the files. LogManager.shutdown is not needed, because nothing reads this directory again. */
    void stop() throws IOException {
        if (manager == null) {
            return;
        }
        manager.allLogs().forEach(UnifiedLog::closeQuietly);
        for (var lock : manager.dirLocks()) {
            lock.destroy();
        }
        // The global registry of metrics would otherwise keep every manager and log in memory.
        var metrics = KafkaYammerMetrics.defaultRegistry();
        List.copyOf(metrics.allMetrics().keySet()).forEach(metrics::removeMetric);
        manager = null;
        log = null;
    }
}

/** Holds Kafka's background tasks until a checkpoint, so that no outcome depends on a timer. */
class ManualScheduler implements Scheduler {
    private final List<Task> tasks = new ArrayList<>();

    @Override
    public synchronized ScheduledFuture<?> schedule(String name, Runnable work, long delayMs, long periodMs) {
        boolean periodic = periodMs > 0;
        var task = new Task(name, work, periodic);
        tasks.add(task);
        return task;
    }

    /** Runs the periodic tasks, which save the offsets and retire segments, and then the work that is queued. */
    void runTasks() {
        tasks.stream().filter(task -> task.periodic).toList().forEach(this::run);
        tasks.stream().filter(task -> !task.periodic).toList().forEach(this::run);
        tasks.removeIf(Task::isDone);
    }

    private void run(Task task) {
        if (task.isCancelled()) {
            return;
        }
        task.work.run();
        if (!task.periodic) {
            task.complete(null);
        }
    }

    @Override
    public void startup() { }

    @Override
    public void shutdown() { }

    @Override
    public void resizeThreadPool(int size) { }

    private static class Task extends CompletableFuture<Void> implements ScheduledFuture<Void> {
        final String name;
        final Runnable work;
        final boolean periodic;

        Task(String name, Runnable work, boolean periodic) {
            this.name = name;
            this.work = work;
            this.periodic = periodic;
        }

        @Override
        public long getDelay(TimeUnit unit) {
            return 0;
        }

        @Override
        public int compareTo(Delayed other) {
            return 0;
        }
    }
}
