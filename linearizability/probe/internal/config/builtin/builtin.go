// Package builtin registers the adapters of all brokers with package config.
package builtin

import (
	"purgelab/linearizability/probe/internal/adapter/external"
	"purgelab/linearizability/probe/internal/adapter/iggy"
	"purgelab/linearizability/probe/internal/adapter/kafka"
	"purgelab/linearizability/probe/internal/adapter/nats"
	"purgelab/linearizability/probe/internal/adapter/pulsar"
	"purgelab/linearizability/probe/internal/adapter/purgelabd"
	"purgelab/linearizability/probe/internal/adapter/rabbitmq"
	"purgelab/linearizability/probe/internal/config"
)

func init() {
	config.Register(nats.Target, kafka.Target, iggy.Target, rabbitmq.Target, pulsar.Target, purgelabd.Target, external.Target)
}
