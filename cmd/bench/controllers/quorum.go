package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
)

// lease is long, so that a busy machine fences no broker. Heartbeats and Raft ticks are those of the default lease.
const lease = 30 * time.Second

// controller is one controller-only server, across its restarts.
type controller struct {
	launch.Server
	addr    string
	argv    []string
	running bool
	earlier usage // of the processes that were killed
}

type usage struct {
	cpu     time.Duration
	peakRSS int64
}

type quorum []*controller

// startQuorum prepares three controllers, and starts the first.
func startQuorum(dir string, o options) (q quorum, err error) {
	store := filepath.Join(dir, "store.yaml")
	config := fmt.Sprintf("type: FILESYSTEM\nconfig:\n  directory: %q\n", filepath.Join(dir, "store"))
	if err := os.WriteFile(store, []byte(config), 0o600); err != nil {
		return nil, err
	}
	for range 3 {
		c := &controller{}
		if c.addr, err = launch.FreeAddr(); err != nil {
			return nil, err
		}
		q = append(q, c)
	}
	for i, c := range q {
		id := strconv.Itoa(i + 1)
		c.argv = []string{
			o.binary, "server", "--roles", "controller", "--node-id", id, "--data", filepath.Join(dir, id),
			"--cluster-listen", c.addr, "--join", strings.Join(q.addrs(), ","), "--http", "", "--lease", lease.String(),
			"--objstore-config", store, "--form=" + strconv.FormatBool(i == 0),
		}
		c.argv = append(c.argv, strings.Fields(o.flags)...)
	}
	return q, q[0].start()
}

func (c *controller) start() error {
	_, err := c.Start(exec.Command(c.argv[0], c.argv[1:]...), launch.WeirReady, phaseTimeout)
	c.running = err == nil
	return err
}

func (c *controller) stop() (err error) {
	c.earlier, err = c.usage()
	c.Kill()
	c.running = false
	return err
}

// tick is the unit of CPU time in /proc, on every Linux that Go runs on.
const tick = 10 * time.Millisecond

func (c *controller) usage() (usage, error) {
	if !c.running {
		return c.earlier, nil
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", c.PID()))
	if err != nil {
		return usage{}, err
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.PID()))
	if err != nil {
		return usage{}, err
	}
	_, afterName, _ := strings.Cut(string(stat), ") ")
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	fields := strings.Fields(afterName)
	var user, system, peakKiB int64
	if len(fields) < 13 {
		return usage{}, fmt.Errorf("unexpected /proc stat: %s", stat)
	}
	if _, err := fmt.Sscan(fields[11]+" "+fields[12]+" "+peak, &user, &system, &peakKiB); err != nil {
		return usage{}, fmt.Errorf("reading /proc: %w", err)
	}
	return usage{c.earlier.cpu + time.Duration(user+system)*tick, max(c.earlier.peakRSS, peakKiB<<10)}, nil
}

func (q quorum) usage() ([]usage, error) {
	all := make([]usage, len(q))
	for i, c := range q {
		var err error
		if all[i], err = c.usage(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (q quorum) addrs() (addrs []string) {
	for _, c := range q {
		addrs = append(addrs, c.addr)
	}
	return addrs
}

// exited returns an error if a controller has exited by itself.
func (q quorum) exited() error {
	for _, c := range q {
		if c.running && !c.Running() {
			return fmt.Errorf("the controller at %s exited", c.addr)
		}
	}
	return nil
}

func (q quorum) output() (all string) {
	for _, c := range q {
		all += c.Output.All()
	}
	return all
}

func (q quorum) kill() {
	for _, c := range q {
		if c.running {
			c.Kill()
		}
	}
}
