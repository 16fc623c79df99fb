// Command clients runs the Go clients of Kafka with their default settings. It is a module of
// its own, so that purgelab does not depend on them.
//
//	clients sarama|kafka-go BROKERS TOPIC earliest|latest   print values until SIGTERM
//	clients sarama-topics BROKERS                           list topics and their partitions
//	clients batches sarama|kafka-go write|read ...          copy records in full batches, as batches.py does
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var err error
	switch brokers := strings.Split(os.Args[2], ","); os.Args[1] {
	case "sarama":
		err = consumeWithSarama(ctx, brokers, os.Args[3], os.Args[4] == "earliest")
	case "kafka-go":
		err = consumeWithKafkaGo(ctx, brokers, os.Args[3], os.Args[4] == "earliest")
	case "batches":
		err = copyBatches(ctx, os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6])
	default:
		err = listTopics(brokers)
	}
	if err != nil {
		log.Fatal(err)
	}
}

type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		fmt.Printf("%s\n", m.Value)
		session.MarkMessage(m, "")
	}
	return nil
}

func consumeWithSarama(ctx context.Context, brokers []string, topic string, earliest bool) error {
	config := sarama.NewConfig()
	if earliest {
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
	}
	group, err := sarama.NewConsumerGroup(brokers, topic, config)
	if err != nil {
		return err
	}
	for ctx.Err() == nil { // each call lasts for one generation
		if err := group.Consume(ctx, []string{topic}, printer{}); err != nil {
			log.Print(err)
			time.Sleep(time.Second)
		}
	}
	return group.Close()
}

func consumeWithKafkaGo(ctx context.Context, brokers []string, topic string, earliest bool) error {
	config := kafka.ReaderConfig{Brokers: brokers, GroupID: topic, Topic: topic, StartOffset: kafka.LastOffset}
	if earliest {
		config.StartOffset = kafka.FirstOffset
	}
	reader := kafka.NewReader(config)
	for ctx.Err() == nil {
		m, err := reader.FetchMessage(ctx)
		if err == nil {
			fmt.Printf("%s\n", m.Value)
			err = reader.CommitMessages(ctx, m)
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			log.Print(err)
		}
	}
	return reader.Close()
}

func listTopics(brokers []string) error {
	admin, err := sarama.NewClusterAdmin(brokers, sarama.NewConfig())
	if err != nil {
		return err
	}
	topics, err := admin.ListTopics()
	for name, t := range topics {
		fmt.Println(name, t.NumPartitions)
	}
	return errors.Join(err, admin.Close())
}
