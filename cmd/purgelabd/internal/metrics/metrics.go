// Package metrics exports the state of a node to Prometheus. Each metric's help text is its
// documentation.
//
// Requests are counted as they end. Everything else is read from the broker's status during a
// scrape, so the series of a deleted topic disappear with it.
package metrics

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"purgelab/cmd/purgelabd/internal/server"
)

const namespace = "purgelabd"

// maxScrapes limits concurrent Prometheus scrapes, because the memory budget of client requests
// does not cover them.
const maxScrapes = 4

// Config names the sources of the metrics. All fields are required.
type Config struct {
	Status func() server.Status
	// RequestMemory returns the bytes that the requests in progress hold.
	RequestMemory func() int64
	Version       string
}

// Registry holds the metrics of one node, and serves them. It is safe for concurrent use.
type Registry struct {
	http.Handler
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
}

// New returns a registry that also has the metrics of the Go runtime and the process.
func New(c Config) *Registry {
	r := &Registry{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Name: "requests_total", Help: "Client requests that have ended, by their first error or ok.",
		}, []string{"protocol", "operation", "code"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: namespace, Name: "request_duration_seconds", Help: "Time from the arrival of a request until its response is ready.",
			Buckets: prometheus.ExponentialBuckets(0.00025, 2, 18),
		}, []string{"protocol", "operation"}),
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		r.requests, r.latency, statusCollector(c.Status),
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: namespace, Name: "request_memory_bytes", Help: "Memory that the requests in progress hold.",
		}, func() float64 { return float64(c.RequestMemory()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: namespace, Name: "build_info", Help: "Always 1.", ConstLabels: prometheus.Labels{"version": c.Version},
		}, func() float64 { return 1 }),
	)
	r.Handler = promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes})
	return r
}

// Request records the count and latency of a finished client request that started at the time began.
// The string arguments become Prometheus labels, so they must not hold text that a client chose, or
// clients could add series without limit. r may be nil.
func (r *Registry) Request(protocol, operation, code string, began time.Time) {
	if r != nil {
		r.requests.WithLabelValues(protocol, operation, code).Inc()
		r.latency.WithLabelValues(protocol, operation).Observe(time.Since(began).Seconds())
	}
}
