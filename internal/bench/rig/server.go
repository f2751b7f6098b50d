package rig

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/internal/harness/launch"
)

const (
	startTimeout  = 2 * time.Minute
	scrapeTimeout = 10 * time.Second
)

// Sizes returns the size flags of a single server in the benchmarks that compare it with something.
func Sizes() []string { return []string{"--memory", "2GiB", "--wal-size", "1GiB"} }

// Spec says which server to start.
type Spec struct {
	Binary  string
	Dir     string // in which the server gets a directory; default: the system's for temporary files
	Latency mems3.Latency
	Zonal   mems3.Latency // of three zonal stores in front of the store; the zero value starts none
	Flags   []string      // they follow Sizes and --wal object, and so can override them
}

// Server is a standalone weir server and its store.
type Server struct {
	launch.Server
	Store *mems3.Store
	Zonal []*mems3.Store
	Kafka string // the address for Kafka clients

	dir, http string
	command   []string
}

// Start returns a server that is ready, on an empty store.
func Start(spec Spec) (*Server, error) {
	dir, err := os.MkdirTemp(spec.Dir, "weir-bench-")
	if err != nil {
		return nil, err
	}
	s := &Server{dir: dir, Store: mems3.Start(spec.Latency)}
	if err := s.configureAndStart(spec); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Server) configureAndStart(spec Spec) error {
	config := filepath.Join(s.dir, "store.yaml")
	kafka, kafkaErr := launch.FreeAddr()
	web, webErr := launch.FreeAddr()
	configErr := os.WriteFile(config, []byte(mems3.Config(s.Store.Addr())), 0o600)
	if err := errors.Join(kafkaErr, webErr, configErr); err != nil {
		return err
	}
	s.http = web
	var zonalFlags []string
	if spec.Zonal != (mems3.Latency{}) {
		var err error
		if zonalFlags, err = s.startZonalStores(spec.Zonal); err != nil {
			return err
		}
	}
	s.command = slices.Concat([]string{
		spec.Binary, "server", "--listen", kafka, "--http", web, "--data", filepath.Join(s.dir, "data"),
		"--objstore-config", config, "--wal", "object",
	}, Sizes(), zonalFlags, spec.Flags)
	if err := s.Restart(); err != nil || len(s.Zonal) == 0 {
		return err
	}
	return s.awaitZonalStores()
}

// Restart starts the server on the same data and addresses, once its process has ended.
func (s *Server) Restart() (err error) {
	s.Kafka, err = s.Start(exec.Command(s.command[0], s.command[1:]...), launch.WeirReady, startTimeout)
	return err
}

// Close kills the server and discards its data.
func (s *Server) Close() {
	s.Kill()
	s.Store.Close()
	for _, store := range s.Zonal {
		store.Close()
	}
	_ = os.RemoveAll(s.dir) // it only frees space
}

// Addr returns where the server listens for a protocol such as "mqtt", or "" if Spec.Flags gave it no listener.
func (s *Server) Addr(protocol string) string {
	if protocol == "kafka" {
		return s.Kafka
	}
	line := regexp.MustCompile(`weir listening: ` + protocol + ` (\S+)`).FindStringSubmatch(s.Output.Current())
	if line == nil {
		return ""
	}
	return line[1]
}

// Metric returns the value of a metric without labels. It is 0 if the server does not have that metric.
func (s *Server) Metric(name string) (float64, error) { return Metric(s.http, name) }

// Metric is Server.Metric for any node, given its HTTP address.
func Metric(addr, name string) (float64, error) {
	resp, err := (&http.Client{Timeout: scrapeTimeout}).Get("http://" + addr + "/metrics")
	if err != nil {
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("read the server's metrics: %s", resp.Status)
	}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if value, found := strings.CutPrefix(lines.Text(), name+" "); found {
			return strconv.ParseFloat(value, 64)
		}
	}
	return 0, lines.Err()
}

// SavedPuts returns the tokens that the server has saved from its WAL budget. It is 0 without a budget.
func (s *Server) SavedPuts() (float64, error) { return s.Metric("weir_wal_budget_tokens") }
