package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
)

// serverTimeout bounds a start and a graceful stop.
const serverTimeout = 10 * time.Minute

// server is a child process that is measured.
type server struct {
	launch.Server
	name string
	addr string

	peers []*server // the other nodes of its cluster
}

// nodes returns s and its peers.
func (s *server) nodes() []*server { return append([]*server{s}, s.peers...) }

// killNodes kills s and its peers.
func (s *server) killNodes() {
	for _, node := range s.nodes() {
		node.Kill()
	}
}

// build compiles package pkg of this module into dir. WEIR_BIN names a weir binary to measure instead.
func build(dir, pkg string) (string, error) {
	if binary := os.Getenv("WEIR_BIN"); binary != "" && pkg == "./cmd/weir" {
		return binary, nil
	}
	out := filepath.Join(dir, "bin", filepath.Base(pkg))
	if err := launch.Build("", pkg, out); err != nil {
		return "", fmt.Errorf("run this from the root of the repository: %w", err)
	}
	return out, nil
}

// start runs a server and waits for its ready line, which has the address behind the marker.
func start(name, marker string, argv ...string) (s *server, err error) {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stderr = os.Stderr
	s = &server{name: name}
	s.addr, err = s.Start(cmd, marker, serverTimeout)
	return s, err
}

// pause stops the process; resume lets it go on.
func (s *server) pause() error  { return s.Signal(syscall.SIGSTOP) }
func (s *server) resume() error { return s.Signal(syscall.SIGCONT) }

// ticksPerSecond is USER_HZ, which is 100 on every Linux that Go runs on.
const ticksPerSecond = 100

// cpu returns the processor time that the process and its peers have used.
func (s *server) cpu() (total time.Duration, err error) {
	for _, node := range s.nodes() {
		used, err := cpuTime(fmt.Sprintf("/proc/%d/stat", node.PID()))
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}

// cpuTime returns the processor time in the stat file of a process or a thread.
func cpuTime(stat string) (time.Duration, error) {
	raw, err := os.ReadFile(stat)
	if err != nil {
		return 0, err
	}
	_, rest, ok := strings.Cut(string(raw), ") ") // behind the name, which may hold anything but this
	fields := strings.Fields(rest)
	if !ok || len(fields) < 13 {
		return 0, fmt.Errorf("%s is not understood", stat)
	}
	var ticks int64
	for _, f := range fields[11:13] { // utime, stime
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return 0, err
		}
		ticks += n
	}
	return time.Duration(ticks) * time.Second / ticksPerSecond, nil
}
