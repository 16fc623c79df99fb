"""Copies records, as lines of NAME:HEADER, KEY and VALUE between tabs, from standard input or to standard output.

batches.py confluent-kafka|kafka-python write BROKER TOPIC CODEC
batches.py confluent-kafka|kafka-python read BROKER TOPIC COUNT
"""

import itertools
import sys

client, verb, broker, topic, argument = sys.argv[1:]


def records():
    for line in sys.stdin.buffer:
        header, key, value = line.rstrip().split(b"\t")
        name, text = header.split(b":")
        yield {"headers": [(name.decode(), text)], "key": key, "value": value}


def show(headers, key, value):
    [(name, text)] = headers
    print(f"{name}:{text.decode()}", key.decode(), value.decode(), sep="\t")


if client == "confluent-kafka":
    from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

    if verb == "write":
        producer = Producer({"bootstrap.servers": broker, "compression.type": argument, "linger.ms": 30000})
        producer.list_topics(topic)
        for record in records():
            producer.produce(topic, **record, on_delivery=lambda error, _: error and sys.exit(str(error)))
        producer.flush()
    else:
        consumer = Consumer({"bootstrap.servers": broker, "group.id": topic})
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
        for message in consumer.consume(int(argument)):
            show(message.headers(), message.key(), message.value())
else:
    from kafka import KafkaConsumer, KafkaProducer

    if verb == "write":
        codec = None if argument == "none" else argument
        producer = KafkaProducer(bootstrap_servers=broker, compression_type=codec, batch_size=1000000, linger_ms=30000)
        sent = [producer.send(topic, **record) for record in records()]
        producer.flush()
        for future in sent:
            future.get()
    else:
        consumer = KafkaConsumer(topic, bootstrap_servers=broker, auto_offset_reset="earliest")
        for message in itertools.islice(consumer, int(argument)):
            show(message.headers, message.key, message.value)
