package server

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/host"
)

// A standalone server has no cluster port, and whoever can scrape its HTTP port must not be able to give up data. So it
// takes the requests of weir recover on a loopback port, from those who can read a token in its data directory.

// recoveryFile is the file in the data directory that holds the recoveryEndpoint. It is valid only while a server has
// the directory locked.
const recoveryFile = "recover.json"

type recoveryEndpoint struct {
	Port  int    `json:"port"`
	Token string `json:"token"`
}

type recoveryResponse struct {
	Output string `json:"output"`
	Error  string `json:"error"`
}

// serveRecovery serves weir recover for a standalone server until stop is called. If it cannot listen, it logs a
// warning and the server runs without it.
func serveRecovery(h host.Host, n *node.Node, data string) (stop func()) {
	if !n.Standalone() {
		return func() {}
	}
	path, token := filepath.Join(data, recoveryFile), rand.Text()
	l, err := listenForRecovery(path, token)
	if err != nil {
		h.Log().Warn("weir recover will work only while this server is stopped", "error", err)
		return func() {}
	}
	server := &http.Server{Handler: recoveryHandler(h, n, token), ReadTimeout: 5 * time.Second, MaxHeaderBytes: 4 << 10}
	go func() { _ = server.Serve(l) }() // it ends with Close
	return func() {
		_ = server.Close()
		_ = os.Remove(path) // a stale file is harmless
	}
}

func listenForRecovery(path, token string) (net.Listener, error) {
	_ = os.Remove(path) // an old file may have other permissions
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	raw, err := json.Marshal(recoveryEndpoint{l.Addr().(*net.TCPAddr).Port, token})
	if err == nil {
		err = os.WriteFile(path, raw, 0o600)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func recoveryHandler(h host.Host, n *node.Node, token string) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if subtle.ConstantTimeCompare([]byte(req.Header.Get("Authorization")), []byte("Bearer "+token)) != 1 {
			http.Error(w, "this port is for weir recover", http.StatusUnauthorized)
			return
		}
		var out bytes.Buffer
		r := &recovery{h: h, operator: node.Operator{Meta: n.Metadata()}, out: &out, where: runningServer}
		_, err := cli.OnHost(h, func(sc *host.Scope) (struct{}, error) {
			if err := json.NewDecoder(io.LimitReader(req.Body, 64<<10)).Decode(&r.recoverRequest); err != nil {
				return struct{}{}, fmt.Errorf("decode the request: %w", err)
			}
			sc, cancel := sc.Child(h.Now().Add(recoverPatience))
			defer cancel()
			r.unrecorded = n.Broker().UnrecordedLosses()
			return struct{}{}, r.run(sc)
		})
		response := recoveryResponse{Output: out.String()}
		if err != nil {
			response.Error = err.Error()
		}
		_ = json.NewEncoder(w).Encode(response) // it fails only if the client has gone
	}
}

// askRunningServer sends a request to the server that has locked a data directory. inUse is the error that reported the
// lock, and is wrapped if the server cannot be asked.
func askRunningServer(data string, request recoverRequest, out io.Writer, inUse error) error {
	var endpoint recoveryEndpoint
	raw, err := os.ReadFile(filepath.Join(data, recoveryFile))
	if err == nil {
		err = json.Unmarshal(raw, &endpoint)
	}
	var response recoveryResponse
	if err == nil {
		response, err = endpoint.call(request)
	}
	if err != nil {
		return fmt.Errorf("%w, which cannot be asked (%w); for a cluster use --cluster, and otherwise run this command as "+
			"the server's user on its machine once it is ready, or stop it", inUse, err)
	}
	if _, err := io.WriteString(out, response.Output); err != nil || response.Error == "" {
		return err
	}
	return errors.New(response.Error)
}

func (e recoveryEndpoint) call(request recoverRequest) (response recoveryResponse, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*recoverPatience)
	defer cancel()
	body, err := json.Marshal(request)
	if err != nil {
		return response, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://127.0.0.1:%d/", e.Port),
		bytes.NewReader(body))
	if err != nil {
		return response, err
	}
	req.Header.Set("Authorization", "Bearer "+e.Token)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req) // no proxy, and no redirect
	if err != nil {
		return response, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return response, errors.New(resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&response)
	return response, err
}
