"""workload.py confluent-kafka|kafka-python BROKERS TOPIC REPLICAS LIVES

Uses a stock client at its defaults. In each life of a topic it writes, deletes some records and writes again, while
one member of a group reads. Workload.java does the same.
"""

import sys
import threading
import time

client, brokers, topic = sys.argv[1:4]
replicas, lives = map(int, sys.argv[4:])
PARTITIONS = 3

if client == "confluent-kafka":
    from confluent_kafka import Consumer, Producer, TopicPartition
    from confluent_kafka.admin import AdminClient, NewTopic

    admin, producer = AdminClient({"bootstrap.servers": brokers}), Producer({"bootstrap.servers": brokers})
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": topic, "auto.offset.reset": "earliest"})
    create = lambda: admin.create_topics([NewTopic(topic, PARTITIONS, replicas)])[topic].result()
    delete = lambda: admin.delete_topics([topic])[topic].result()
    cut = lambda p, at: [f.result() for f in admin.delete_records([TopicPartition(topic, p, at)]).values()]
    send = lambda p, value: producer.produce(topic, value, partition=p)
    poll = lambda: sum(not m.error() for m in consumer.consume(100, 0.1))
else:
    from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
    from kafka.admin import NewTopic

    admin, producer = KafkaAdminClient(bootstrap_servers=brokers), KafkaProducer(bootstrap_servers=brokers)
    consumer = KafkaConsumer(bootstrap_servers=brokers, group_id=topic, auto_offset_reset="earliest")
    create = lambda: admin.create_topics([NewTopic(topic, PARTITIONS, replicas)])
    delete = lambda: admin.delete_topics([topic])
    cut = lambda p, at: admin.delete_records({TopicPartition(topic, p): at})
    send = lambda p, value: producer.send(topic, value, partition=p)
    poll = lambda: sum(map(len, consumer.poll(100).values()))

reading, done = threading.Event(), threading.Event()


def attempt(call, *args):
    """A client may give up around a deletion. The recorder judges the broker."""
    try:
        return call(*args)
    except Exception as e:
        print("ignored:", repr(e), file=sys.stderr)


def consume():
    consumer.subscribe([topic])
    if client == "kafka-python":
        # Without metadata it assigns itself nothing, and joins again. 3.0.13 ignores the new assignment if a poll times out meanwhile.
        consumer.partitions_for_topic(topic)
    while not done.is_set():
        if attempt(poll):
            reading.set()
    consumer.close()


def write():
    for batch in range(5):
        for i in range(30):
            attempt(send, i % PARTITIONS, b"value %d %d" % (batch, i % 27))  # some are equal
        attempt(producer.flush, 10)


member = threading.Thread(target=consume, daemon=True)
for life in range(lives):
    if life > 0:
        delete()
    attempt(create)  # the consumer or the producer may have created it
    write()
    if life == 0:
        member.start()
        reading.wait(60)
    attempt(cut, 0, 15)
    attempt(cut, 1, -1)
    write()
    time.sleep(1)
done.set()
member.join()
sys.exit(0 if reading.is_set() else "the consumer read nothing")
