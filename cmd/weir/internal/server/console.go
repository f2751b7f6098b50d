package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/console/userapi"
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/httpwire"
)

const (
	consolePolicy = console.Policy

	// consoleLoginPath serves the page without the operator's views, and so without the HTTP token.
	consoleLoginPath = "/login"

	consoleTTL = 1500 * time.Millisecond // between the end of one sample and the start of the next
	// A request waits consoleWait for a new snapshot. It then takes the last one, if that is under ConsoleAgeMax old.
	consoleWait   = 250 * time.Millisecond
	ConsoleAgeMax = 10 * time.Second
)

func addConsole(mux *http.ServeMux, prices cost.Prices, current func() *node.Node) {
	serveConsole(mux, newConsoleCache(prices, func() *console.Sample {
		if n := current(); n != nil {
			return n.ConsoleSample()
		}
		return nil
	}))
}

// addConsoleUsers adds the routes that act as a weir user.
func addConsoleUsers(
	mux *http.ServeMux, addr string, security httpSecuritySettings, log *slog.Logger, current func() *node.Node,
) error {
	schemas, err := security.schemas.open(log)
	if err != nil {
		return err
	}
	mux.Handle(userapi.Prefix, userapi.New(userapi.Config{
		Log: log, Disabled: security.readOnly, HasToken: security.hasToken(), ExposesPasswords: security.exposesPasswords,
		NeedsLogin: security.needsToken(addr), Schemas: schemas,
		Relay: func() userapi.Relay {
			if n := current(); n != nil {
				return node.NewConsoleRelay(n)
			}
			return nil
		},
	}))
	return nil
}

// consoleURL returns an address for a browser. A port on all interfaces goes by the advertised host.
func consoleURL(listen string, port int, security httpSecuritySettings) string {
	host := httpwire.HostOf(listen)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = cmp.Or(security.advertised, "localhost")
	}
	scheme := "http"
	if security.files.Cert != "" {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(port))
}

// isForConsoleUsers reports whether a path, in its escaped form, is served without the HTTP token. That holds for the
// login page, the console's static files, and the routes that check a user's own login.
func isForConsoleUsers(path string) bool {
	if route, found := strings.CutPrefix(path, userapi.Prefix); found {
		return !strings.ContainsAny(route, "/.%")
	}
	if name, found := strings.CutPrefix(path, "/console/"); found {
		_, err := fs.Stat(console.Assets, "assets/"+name)
		return err == nil
	}
	return path == consoleLoginPath
}

func serveConsole(mux *http.ServeMux, cache *consoleCache) {
	handle := func(path string, handler http.HandlerFunc) {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Security-Policy", consolePolicy)
			w.Header().Set("X-Content-Type-Options", "nosniff")
			w.Header().Set("Referrer-Policy", "no-referrer")
			w.Header().Set("Cache-Control", "no-store")
			handler(w, r)
		})
	}
	files, _ := fs.ReadDir(console.Assets, "assets") // the directory is embedded
	for _, f := range files {
		paths := []string{"/console/" + f.Name()}
		if f.Name() == "index.html" {
			paths = []string{"/{$}", consoleLoginPath}
		}
		for _, path := range paths {
			handle(path, func(w http.ResponseWriter, r *http.Request) {
				http.ServeFileFS(w, r, console.Assets, "assets/"+f.Name())
			})
		}
	}
	type snapshot = console.Snapshot
	for name, route := range map[string]consoleRoute{
		"summary":    consoleSummary,
		"nodes":      consoleTable(func(s *snapshot) []console.Node { return s.Nodes }),
		"listeners":  consoleTable(func(s *snapshot) []console.Listener { return s.Listeners }),
		"topics":     consoleTable(func(s *snapshot) []console.Topic { return s.Topics }),
		"partitions": consoleTable(func(s *snapshot) []console.Partition { return s.Partitions }),
		"configs":    consoleTable(func(s *snapshot) []console.Config { return s.Configs }),
		"groups":     consoleTable(func(s *snapshot) []console.GroupRow { return s.Groups }),
		"members":    consoleTable(func(s *snapshot) []console.Member { return s.Members }),
		"offsets":    consoleTable(func(s *snapshot) []console.Offset { return s.Offsets }),
		"moves":      consoleTable(func(s *snapshot) []console.Move { return s.Moves }),
		"scaling":    consoleTable(func(s *snapshot) []console.Scaling { return s.Scaling }),
		"tenants":    consoleTable(func(s *snapshot) []console.Tenant { return s.Tenants }),
		"costs":      consoleTable(func(s *snapshot) []console.TopicCost { return s.Costs }),
	} {
		handle("/console/api/"+name, func(w http.ResponseWriter, r *http.Request) {
			if s, err := cache.get(r.Context()); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			} else {
				route(w, r, s)
			}
		})
	}
}

type consoleRoute func(http.ResponseWriter, *http.Request, cachedSnapshot)

func consoleSummary(w http.ResponseWriter, _ *http.Request, s cachedSnapshot) {
	summary := s.Summary
	summary.AgeMs = time.Since(s.taken).Milliseconds()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(summary) // it fails only if the client has gone
}

func consoleTable[Row any](rows func(*console.Snapshot) []Row) consoleRoute {
	return func(w http.ResponseWriter, r *http.Request, s cachedSnapshot) {
		page, err := console.Select(rows(s.Snapshot), r.URL.Query())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(page) // it fails only if the client has gone
	}
}

// consoleCache samples the cluster on demand, once for all requests.
type consoleCache struct {
	sample  func() *console.Sample // returns nil while the node starts
	tracker *console.Tracker       // used by the one refresh in progress
	ttl     time.Duration

	mu         sync.Mutex
	last       cachedSnapshot
	refreshing chan struct{} // closed when the refresh in progress ends; nil without one
}

type cachedSnapshot struct {
	*console.Snapshot
	taken time.Time
}

func newConsoleCache(prices cost.Prices, sample func() *console.Sample) *consoleCache {
	return &consoleCache{sample: sample, tracker: console.NewTracker(prices), ttl: consoleTTL}
}

func (c *consoleCache) get(ctx context.Context) (cachedSnapshot, error) {
	c.mu.Lock()
	last, age := c.last, time.Since(c.last.taken)
	if age >= c.ttl && c.refreshing == nil {
		c.refreshing = make(chan struct{})
		go c.refresh()
	}
	done := c.refreshing
	c.mu.Unlock()
	if done == nil {
		return last, nil
	}
	var giveUp <-chan time.Time
	if age < ConsoleAgeMax {
		giveUp = time.After(consoleWait)
	}
	select {
	case <-giveUp:
		return last, nil
	case <-ctx.Done():
		return last, ctx.Err()
	case <-done:
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last.Snapshot == nil {
		problems := startup.NotStarted().Problems
		return c.last, errors.New("the node is starting: " + problems[len(problems)-1].Message)
	}
	return c.last, nil
}

func (c *consoleCache) refresh() {
	var next cachedSnapshot
	if s := c.sample(); s != nil {
		next.Snapshot = c.tracker.Add(s)
		next.taken = time.Now()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.refreshing)
	c.last, c.refreshing = next, nil
}
