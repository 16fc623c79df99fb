package metrics

import (
	"math"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"purgelab/cmd/purgelabd/internal/server"
)

// metric is a Prometheus metric whose value is read from a status of type T.
type metric[T any] struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(T) float64
}

func node(kind prometheus.ValueType, name, help string, value func(server.Status) float64) metric[server.Status] {
	return metric[server.Status]{prometheus.NewDesc(namespace+"_"+name, help, nil, nil), kind, value}
}

// replica is the status of a partition's local replica, with the ID of this node.
type replica struct {
	server.Partition
	node int
}

func partition(kind prometheus.ValueType, name, help string, value func(replica) float64) metric[replica] {
	return metric[replica]{prometheus.NewDesc(namespace+"_partition_"+name, help, []string{"topic", "partition"}, nil), kind, value}
}

const gauge, counter = prometheus.GaugeValue, prometheus.CounterValue

var nodeMetrics = []metric[server.Status]{
	node(gauge, "ready", "1 if the node is part of a majority, knows all topics and holds their data, as for /readyz.",
		func(s server.Status) float64 { return oneIf(s.Ready && s.CheckReplicas() == nil) }),
	node(gauge, "is_controller", "1 if the node leads the metadata plane.",
		func(s server.Status) float64 { return oneIf(s.Controller == s.ID) }),
	node(gauge, "connected_nodes", "Nodes that this node reaches, itself included.", func(s server.Status) (n float64) {
		for _, other := range s.Nodes {
			n += oneIf(other.Connected)
		}
		return n
	}),
	node(counter, "replica_restarts_total", "Replicas that were restarted after a failure.",
		func(s server.Status) float64 { return float64(s.Restarts) }),
	node(counter, "transfers_total", "State transfers that were installed.",
		func(s server.Status) float64 { return float64(s.SnapshotsInstalled) }),
	node(counter, "transfer_failures_total", "Refused messages of state transfers, and abandoned transfers.",
		func(s server.Status) float64 { return float64(s.TransferFailures) }),
	node(gauge, "removal_pending_bytes", "An estimate of what is deleted and not removed yet, deleted topics included.",
		func(s server.Status) float64 { return float64(s.Removal.Bytes) }),
	node(gauge, "removal_failing", "1 if the last attempt of some removal failed, deleted topics included.",
		func(s server.Status) float64 { return oneIf(s.Removal.Err != nil) }),
	node(gauge, "disk_spare_bytes", "Free space beyond the reserve; negative if the disk counts as full.", func(s server.Status) float64 {
		if s.Space.Reserve == 0 {
			return math.NaN()
		}
		return float64(s.Space.Spare)
	}),
}

var partitionMetrics = []metric[replica]{
	partition(gauge, "is_leader", "1 if this node leads the partition.",
		func(r replica) float64 { return oneIf(r.Leader == r.node) }),
	partition(gauge, "has_leader", "1 if this node knows a leader of the partition.",
		func(r replica) float64 { return oneIf(r.Leader != 0) }),
	partition(gauge, "failed", "1 if the replica is down after a failure, or cannot write to its storage engine.",
		func(r replica) float64 { return oneIf(r.Error != "" || r.Outage != "") }),
	partition(gauge, "committed_op", "The last op that the replica knows to be committed.",
		func(r replica) float64 { return float64(r.Committed) }),
	partition(gauge, "applied_op", "The last op that the replica has applied.",
		func(r replica) float64 { return float64(r.Applied) }),
	partition(gauge, "start_offset", "The first offset that is not deleted.",
		func(r replica) float64 { return float64(r.Start) }),
	partition(gauge, "end_offset", "The offset of the next message.",
		func(r replica) float64 { return float64(r.End) }),
	partition(gauge, "removal_pending_bytes", "An estimate of what is deleted and not removed yet.",
		func(r replica) float64 { return float64(r.Removal.Bytes) }),
	partition(counter, "removal_failures_total", "Failed attempts of removal since the replica started.",
		func(r replica) float64 { return float64(r.Removal.Failures) }),
}

var partitionState = prometheus.NewDesc(namespace+"_partition_state", "1 for the state that the replica is in, and 0 for the others.",
	[]string{"topic", "partition", "state"}, nil)

// statusCollector is a Prometheus collector that reads all its metrics from one snapshot of the
// broker's status.
type statusCollector func() server.Status

func (statusCollector) Describe(out chan<- *prometheus.Desc) {
	for _, m := range nodeMetrics {
		out <- m.desc
	}
	for _, m := range partitionMetrics {
		out <- m.desc
	}
	out <- partitionState
}

func (read statusCollector) Collect(out chan<- prometheus.Metric) {
	status := read()
	for _, m := range nodeMetrics {
		out <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(status))
	}
	for _, t := range status.Topics {
		for _, p := range t.Partitions {
			for _, m := range partitionMetrics {
				out <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(replica{p, status.ID}), t.Name, strconv.Itoa(p.Index))
			}
			for _, state := range server.ReplicaStates {
				out <- prometheus.MustNewConstMetric(partitionState, gauge, oneIf(p.State == state), t.Name, strconv.Itoa(p.Index), state)
			}
		}
	}
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
