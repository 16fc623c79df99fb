package httpapi

import (
	"net/http"
	"path"
	"strings"
	"time"

	"purgelab/model/op"
)

// live serves the liveness check, which succeeds as long as this node runs. It does not depend on
// other nodes, so that a process supervisor does not restart healthy nodes when others are down.
func (s *Server) live(*call) (response, error) {
	select {
	case <-s.config.Broker.Done():
		return nil, refuse(op.NotReady, "the node has stopped")
	default:
		return success, nil
	}
}

// ready serves the readiness check, which succeeds while the node is part of a majority, knows all
// topics and holds their data. An operator may then replace the next node.
func (s *Server) ready(*call) (response, error) {
	switch status := s.config.Broker.Status(); {
	case status.Ready:
		if err := status.CheckReplicas(); err != nil {
			return nil, refuse(op.NotReady, "%v", err)
		}
		return success, nil
	case status.Cluster == 0:
		return nil, refuse(op.NotReady, "the cluster has not formed: all nodes must meet once")
	case status.Controller == 0:
		return nil, refuse(op.NotReady, "the metadata plane has no leader: this node may not reach a majority")
	}
	return nil, refuse(op.NotReady, "the node is catching up with the metadata plane")
}

// scrape serves the metrics, whose response is the only one that is not JSON.
func (s *Server) scrape(w http.ResponseWriter, r *http.Request) {
	admitted := func(*call) (response, error) { return success, nil }
	if err := s.admit(r, map[string]endpoint{http.MethodGet: admitted, http.MethodHead: admitted}); err != nil {
		respond(w, nil, err)
		return
	}
	s.config.Metrics.ServeHTTP(w, r)
}

// finish counts a request and responds to it.
func (s *Server) finish(w http.ResponseWriter, r *http.Request, began time.Time, resp response, err error) {
	if err != nil {
		resp = classify(err).outcome
	}
	s.config.Metrics.Request("http", operationOf(r, resp.head().status), resp.head().Code, began)
	respond(w, resp, nil)
}

// operationOf returns the metrics label for a request's route. The label never contains text that
// the client chose.
func operationOf(r *http.Request, status int) string {
	kind, err := op.ParseKind(r.PathValue("operation"))
	switch known := r.Method == "GET" || r.Method == "HEAD" || r.Method == "POST" || r.Method == "PUT" || r.Method == "DELETE"; {
	case r.Pattern == "" || r.Pattern == "/" || !known || status == http.StatusMethodNotAllowed:
		return "invalid"
	case path.Base(r.Pattern) != "{operation}":
		return r.Method + " " + strings.TrimPrefix(r.Pattern, "/v1")
	case err != nil:
		return "invalid"
	}
	return kind.String()
}
