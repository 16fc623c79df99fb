package httpapi

import (
	"fmt"
	"time"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
)

type node struct {
	ID        int    `json:"id"`
	HTTP      string `json:"http,omitzero"`
	Kafka     string `json:"kafka,omitzero"`
	Connected bool   `json:"connected"`
}

type disk struct {
	Full    bool  `json:"full"`
	Free    int64 `json:"free_bytes"` // includes the disk reserve
	Reserve int64 `json:"reserve_bytes"`
}

// describeDisk converts a node's disk space to its form in the status response. It returns the zero
// value if the size of the file system is unknown.
func describeDisk(s replica.Space) disk {
	if s.Reserve == 0 {
		return disk{}
	}
	return disk{Full: s.Spare < 0, Free: max(s.Spare+s.Reserve, 0), Reserve: s.Reserve}
}

type removal struct {
	Bytes    int64  `json:"pending_bytes"`
	Failures uint64 `json:"failures"`
	Error    string `json:"error,omitzero"`
}

func describeRemoval(r engine.Removal) removal {
	out := removal{Bytes: r.Bytes, Failures: r.Failures}
	if r.Err != nil {
		out.Error = r.Err.Error()
	}
	return out
}

// status serves this node's own view of the cluster. It needs no majority, so it also works in an
// outage.
func (s *Server) status(*call) (response, error) {
	status := s.config.Broker.Status()
	var nodes []node
	for _, n := range status.Nodes {
		nodes = append(nodes, node{n.ID, n.HTTPAddr, n.KafkaAddr, n.Connected})
	}
	return struct {
		outcome
		Version    string    `json:"version"`
		ID         int       `json:"id"`
		Started    time.Time `json:"started"`
		Cluster    string    `json:"cluster"`
		Ready      bool      `json:"ready"`
		CaughtUp   bool      `json:"caught_up"`
		Controller int       `json:"controller"`
		Transfers  uint64    `json:"state_transfers"`
		Restarts   uint64    `json:"replica_restarts"`
		Memory     int64     `json:"request_memory"`
		Disk       disk      `json:"disk,omitzero"`
		Removal    removal   `json:"removal"`
		Nodes      []node    `json:"nodes"`
		Topics     []topic   `json:"topics"`
	}{
		success, s.config.Version, status.ID, s.started.UTC(), fmt.Sprintf("%016x", status.Cluster),
		status.Ready, status.CaughtUp, status.Controller, status.SnapshotsInstalled, status.Restarts, s.config.Budget.Used(),
		describeDisk(status.Space), describeRemoval(status.Removal), nodes, describeAll(status.Topics),
	}, nil
}
