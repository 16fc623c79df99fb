package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
)

const recordFormat = "%s:%s\t%s\t%s\n"

func copyBatches(ctx context.Context, client, verb, broker, topic, argument string) error {
	count, err := strconv.Atoi(argument)
	switch {
	case verb == "write" && client == "sarama":
		return writeWithSarama(broker, topic, argument)
	case verb == "write":
		return writeWithKafkaGo(ctx, broker, topic, argument)
	case err != nil:
		return err
	case client == "sarama":
		return readWithSarama(broker, topic, count)
	}
	return readWithKafkaGo(ctx, broker, topic, count)
}

func scanRecords(visit func(name, header, key, value []byte)) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fields := bytes.Split(bytes.Clone(lines.Bytes()), []byte("\t"))
		name, header, _ := bytes.Cut(fields[0], []byte(":"))
		visit(name, header, fields[1], fields[2])
	}
}

func writeWithSarama(broker, topic, codec string) error {
	config := sarama.NewConfig()
	config.Producer.Return.Successes, config.Producer.Flush.Frequency = true, time.Second
	if err := config.Producer.Compression.UnmarshalText([]byte(codec)); err != nil {
		return err
	}
	producer, err := sarama.NewSyncProducer([]string{broker}, config)
	if err != nil {
		return err
	}
	var messages []*sarama.ProducerMessage
	scanRecords(func(name, header, key, value []byte) {
		messages = append(messages, &sarama.ProducerMessage{
			Topic: topic, Headers: []sarama.RecordHeader{{Key: name, Value: header}}, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value),
		})
	})
	return errors.Join(producer.SendMessages(messages), producer.Close())
}

func readWithSarama(broker, topic string, count int) error {
	consumer, err := sarama.NewConsumer([]string{broker}, sarama.NewConfig())
	if err != nil {
		return err
	}
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	if err != nil {
		return err
	}
	for range count {
		m := <-partition.Messages()
		fmt.Printf(recordFormat, m.Headers[0].Key, m.Headers[0].Value, m.Key, m.Value)
	}
	return nil
}

func writeWithKafkaGo(ctx context.Context, broker, topic, codec string) error {
	writer := &kafka.Writer{Addr: kafka.TCP(broker), Topic: topic, BatchSize: 5000, RequiredAcks: kafka.RequireAll}
	if err := writer.Compression.UnmarshalText([]byte(codec)); err != nil {
		return err
	}
	var messages []kafka.Message
	scanRecords(func(name, header, key, value []byte) {
		messages = append(messages, kafka.Message{Headers: []kafka.Header{{Key: string(name), Value: header}}, Key: key, Value: value})
	})
	return errors.Join(writer.WriteMessages(ctx, messages...), writer.Close())
}

func readWithKafkaGo(ctx context.Context, broker, topic string, count int) error {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{broker}, Topic: topic})
	for range count {
		m, err := reader.ReadMessage(ctx)
		if err != nil {
			return err
		}
		fmt.Printf(recordFormat, m.Headers[0].Key, m.Headers[0].Value, m.Key, m.Value)
	}
	return nil
}
