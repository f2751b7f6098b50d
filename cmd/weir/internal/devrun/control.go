package devrun

import (
	"context"
	"crypto/rand"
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
	// The path makes the URL unique to this run, so that it can mark the command's processes.
	path := "/" + rand.Text()
	mux := http.NewServeMux()
	for name, action := range map[string]func(context.Context) error{"/heal": faults.heal, "/resume": faults.resume} {
		mux.HandleFunc("POST "+path+name, func(w http.ResponseWriter, r *http.Request) {
			if err := action(r.Context()); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			}
		})
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	return "http://" + listener.Addr().String() + path, func() { _ = server.Close() }, nil
}
