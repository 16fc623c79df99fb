import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** Workload classic|consumer BROKERS TOPIC REPLICAS LIVES does what workload.py does, with that protocol of groups. */
public class Workload {
    static final int PARTITIONS = 3;
    static volatile boolean done;

    public static void main(String[] args) throws Exception {
        String topic = args[2];
        Map<String, Object> brokers = Map.of("bootstrap.servers", args[1]);
        Map<String, Object> group = Map.of("bootstrap.servers", args[1], "group.id", topic, "group.protocol", args[0], "auto.offset.reset", "earliest");
        var admin = Admin.create(brokers);
        var producer = new KafkaProducer<>(brokers, new StringSerializer(), new StringSerializer());
        var reading = new CountDownLatch(1);
        var member = new Thread(() -> {
            try (var consumer = new KafkaConsumer<>(group, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(topic));
                while (!done) {
                    attempt(() -> {
                        if (!consumer.poll(Duration.ofMillis(100)).isEmpty()) reading.countDown();
                        return null;
                    });
                }
            }
        });
        member.setDaemon(true);
        for (int life = 0; life < Integer.parseInt(args[4]); life++) {
            if (life > 0) admin.deleteTopics(List.of(topic)).all().get();
            attempt(() -> admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, Short.parseShort(args[3])))).all().get());
            write(producer, topic);
            if (life == 0) {
                member.start();
                reading.await(60, TimeUnit.SECONDS);
            }
            var cuts = Map.of(new TopicPartition(topic, 0), RecordsToDelete.beforeOffset(15), new TopicPartition(topic, 1), RecordsToDelete.beforeOffset(-1));
            attempt(() -> admin.deleteRecords(cuts).all().get());
            write(producer, topic);
            Thread.sleep(1000);
        }
        done = true;
        member.join();
        System.exit((int) reading.getCount());
    }

    static void write(Producer<String, String> producer, String topic) {
        for (int round = 0; round < 5; round++) {
            var sent = new ArrayList<Future<RecordMetadata>>();
            for (int i = 0; i < 30; i++) sent.add(producer.send(new ProducerRecord<>(topic, i % PARTITIONS, null, "value " + round + " " + i % 27)));
            attempt(() -> sent.get(sent.size() - 1).get(10, TimeUnit.SECONDS));
        }
    }

    static void attempt(Callable<?> call) {
        try {
            call.call();
        } catch (Exception e) {
            System.err.println("ignored: " + e);
        }
    }
}
