package main

import (
	"fmt"
	"net/http"

	"github.com/weirmq/weir/node"
)

func addHealthRoutes(mux *http.ServeMux, started func() bool, _ func() *node.Node) {
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if !started() {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ready")
	})
}
