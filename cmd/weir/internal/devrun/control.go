package devrun

import (
	"net"
	"net/http"
	"time"
)

// serveControl lets the command end the faults before its assertions, and resume them for its next test.
func serveControl(faults *injector) (url string, stop func(), _ error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /heal", func(w http.ResponseWriter, r *http.Request) {
		if err := faults.heal(r.Context()); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("POST /resume", func(http.ResponseWriter, *http.Request) { faults.resume() })
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	return "http://" + listener.Addr().String(), func() { _ = server.Close() }, nil
}
