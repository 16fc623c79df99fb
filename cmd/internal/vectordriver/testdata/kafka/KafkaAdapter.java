import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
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
 * purgelab vectors run DIR --suite delete-records --waive durable-removal,atomic-removal -- java -cp 'jars/*' KafkaAdapter.java
 * </pre>
 *
 * Kafka's log has no seam for file calls, so the adapter has neither power losses nor I/O errors. Its crash points lie
 * before each call of the log, before each background task, and wherever the log schedules such a task. Kafka keeps
 * committed offsets in another topic, so there are no bookmarks.
 */
public class KafkaAdapter {
    private static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] args) throws IOException {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "error");
        Path root = Files.createTempDirectory("kafka-vectors");
        List<Replica> replicas = List.of(new Replica(new Disk(root)), new Replica(new Disk(root)));
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            JsonNode request = JSON.readTree(line);
            int index = request.path("replica").asInt();
            System.out.println(answer(request, replicas.get(index), replicas.get(1 - index)));
        }
        Utils.delete(root.toFile());
    }

    /** Serves a request under its fault, and turns an exception into a result. */
    private static ObjectNode answer(JsonNode request, Replica replica, Replica peer) {
        ObjectNode reply = JSON.createObjectNode().put("result", "ok");
        replica.disk.crashAt(request.path("fault").path("call").asInt(-1));
        try {
            serve(request, replica, peer, reply);
        } catch (OffsetOutOfRangeException e) {
            reply.put("result", request.has("from") ? "refused" : "invalid").put("why", e.getMessage());
        } catch (Exception e) {
            e.printStackTrace();
            reply.put("result", "error").put("why", e.toString());
        }
        replica.disk.reachedCall().ifPresent(call -> reply.put("reached", true).put("call", call));
        return reply;
    }

    private static void serve(JsonNode request, Replica replica, Replica peer, ObjectNode reply) throws Exception {
        switch (request.get("do").asText()) {
            case "hello" -> {
                reply.putArray("suites").add("delete-records");
                reply.putArray("features").add("snapshots").add("recreate").add("durable-appends").add("crash-points");
            }
            case "create" -> replica.create();
            case "apply" -> apply(request.get("op"), replica, reply);
            case "checkpoint" -> replica.checkpoint();
            case "install" -> replica.catchUpWith(peer);
            case "crash" -> replica.crash();
            case "recover" -> replica.start();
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

    final Disk disk;
    /** Stands for the topic's ID in the cluster metadata, and so survives a crash. */
    long incarnation;
    private ManualScheduler scheduler;
    private LogManager manager;
    private UnifiedLog log;

    Replica(Disk disk) {
        this.disk = disk;
    }

    void create() throws Exception {
        stop();
        disk.format();
        incarnation = 1;
        start();
    }

    void start() throws Exception {
        scheduler = new ManualScheduler(disk);
        manager = new LogManager(List.of(disk.directory().toFile()), List.of(), resource -> new Properties(), CONFIG,
            new CleanerConfig(false), 1, UNUSED_MS, UNUSED_MS, UNUSED_MS, UNUSED_MS, UNUSED_MS,
            new ProducerStateManagerConfig(UNUSED_MS, false), UNUSED_MS, scheduler, STATS, new LogDirFailureChannel(1),
            Time.SYSTEM, false, UNUSED_MS, LogCleaner::new);
        // A broker sets aside a log whose topic ID is not in the metadata, as a stray.
        manager.startup(Set.of(PARTITION.topic()), found -> !found.topicId().equals(topicId()));
        openLog();
    }

    void crash() throws IOException {
        disk.freeze();
        stop();
        disk.reboot();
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
        disk.crashPoint("raise start");
        log.maybeIncrementLogStartOffset(start, LogStartOffsetIncrementReason.ClientRecordDeletion);
    }

    /** Replaces the log with an empty one if the topic has been deleted and created again. */
    void advanceTo(long newIncarnation) throws IOException {
        if (newIncarnation <= incarnation) {
            return;
        }
        incarnation = newIncarnation;
        disk.crashPoint("delete log");
        manager.asyncDelete(PARTITION);
        openLog();
    }

    void checkpoint() {
        disk.crashPoint("flush");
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
            disk.crashPoint("raise start");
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
        disk.crashPoint("append as follower");
        log.appendAsFollower(MemoryRecords.readableRecords(bytes.flip()), LEADER_EPOCH);
        commitAll();
    }

    private void restartAt(long offset) {
        disk.crashPoint("truncate fully");
        manager.truncateFullyAndStartAt(PARTITION, offset, false, Optional.empty());
    }

    private void openLog() throws IOException {
        disk.crashPoint("open log");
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
    private void stop() throws IOException {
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

/**
 * A replica's log directory. A crash copies it, and the replica restarts from that copy. The copy is what SIGKILL would
 * have left, whatever the old log does afterwards, so a crash point need not interrupt the log.
 */
class Disk {
    private final Path root;
    private Path directory;
    private Path frozen; // the copy, or null before a crash
    private int callsLeft = -1; // until the crash; negative if none is due
    private String reachedCall;

    Disk(Path root) {
        this.root = root;
    }

    Path directory() {
        return directory;
    }

    /** Starts a request, which crashes at the given call unless that is negative. */
    synchronized void crashAt(int call) {
        callsLeft = call;
        reachedCall = null;
    }

    synchronized Optional<String> reachedCall() {
        return Optional.ofNullable(reachedCall);
    }

    synchronized void crashPoint(String call) {
        if (callsLeft >= 0 && callsLeft-- == 0) {
            reachedCall = call;
            freeze();
        }
    }

    /** Copies the directory, unless a crash point has done so. */
    synchronized void freeze() {
        if (frozen != null) {
            return;
        }
        try (var files = Files.walk(directory)) {
            frozen = Files.createTempDirectory(root, "disk");
            for (Path file : files.skip(1).toList()) {
                Files.copy(file, frozen.resolve(directory.relativize(file)));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void reboot() throws IOException {
        switchTo(frozen);
    }

    void format() throws IOException {
        discard(frozen);
        switchTo(Files.createTempDirectory(root, "disk"));
    }

    private synchronized void switchTo(Path next) throws IOException {
        discard(directory);
        directory = next;
        frozen = null;
    }

    private static void discard(Path tree) throws IOException {
        if (tree != null) {
            Utils.delete(tree.toFile());
        }
    }
}

/** Holds Kafka's background tasks until a checkpoint, so that no outcome depends on a timer. */
class ManualScheduler implements Scheduler {
    private final Disk disk;
    private final List<Task> tasks = new ArrayList<>();

    ManualScheduler(Disk disk) {
        this.disk = disk;
    }

    @Override
    public synchronized ScheduledFuture<?> schedule(String name, Runnable work, long delayMs, long periodMs) {
        boolean periodic = periodMs > 0;
        if (!periodic) {
            disk.crashPoint("schedule " + name);
        }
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
        disk.crashPoint("run " + task.name);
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
