package server

import (
	"fmt"
	"net/http"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/host/oshost"
)

// addHealthRoutes serves the probes. current returns nil until the node has started.
func addHealthRoutes(mux *http.ServeMux, serving func() bool, current func() *node.Node) {
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, r *http.Request) {
		report := nodeHealth(current())
		ready := serving() && report.Ready && (!r.URL.Query().Has("strict") || !report.Outage())
		if ready && r.URL.Query().Has("voter") && !report.Voting {
			writeProbe(w, r, false, "voting", report.Problems)
			return
		}
		writeProbe(w, r, ready, "ready", report.Problems)
	})
	mux.HandleFunc("/livez", func(w http.ResponseWriter, r *http.Request) {
		report := nodeHealth(current())
		if report.Live {
			report.Problems = nil
		}
		writeProbe(w, r, report.Live, "live", report.Problems)
	})
}

func nodeHealth(n *node.Node) health.Report {
	if n == nil {
		return health.WithDNS(startup.NotStarted(), oshost.UnresolvedNames())
	}
	return n.Health()
}

// writeProbe writes the verdict, and then a line for each problem. A stranger gets only the causes, because the
// messages name queues, clients and addresses.
func writeProbe(w http.ResponseWriter, r *http.Request, ok bool, verdict string, problems []health.Problem) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
		verdict = "not " + verdict
	}
	for _, p := range problems {
		verdict += "\n" + string(p.Cause)
		if !isStranger(r) {
			verdict += ": " + p.Message
		}
	}
	_, _ = fmt.Fprintln(w, verdict) // it fails only if the client has gone
}
