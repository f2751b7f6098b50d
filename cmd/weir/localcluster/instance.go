package localcluster

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
)

// instanceLogsMax is how many logs of exited instances are kept.
const instanceLogsMax = 50

var (
	instanceLog = regexp.MustCompile(`^(fleet-[0-9a-f]{8})\.log$`)
	readyLine   = regexp.MustCompile(`(?m)^weir ready: .*, node (\d+),`)
)

// fleetDefaults let a laptop's load start and drain brokers within seconds. Spec.Set overrides them.
var fleetDefaults = map[string]string{
	"capacity": "1MiB", "load-interval": "1s", "scale-lead": "5s", "scale-cooldown": "15s",
}

// fleetSettings are those that the plan decides in a cluster with a fleet.
var fleetSettings = []string{"fleet", "fleet-dir", "scale", "instance-id", "spot"}

func (s *Spec) hasFleet() bool { return s.FleetMax > 0 }

func (s *Spec) checkFleet() error {
	room := nodesMax - s.Controllers - s.Brokers
	switch {
	case s.FleetMin == 0 && s.FleetMax == 0:
		return nil
	case s.FleetMin < 0 || s.FleetMin > s.FleetMax || s.FleetMax > room:
		return fmt.Errorf("scale %d..%d: the minimum must be between 0 and the maximum, and the maximum at most %d "+
			"(a local cluster has at most %d nodes)", s.FleetMin, s.FleetMax, room, nodesMax)
	case s.FleetMin == 0 && s.Brokers == 0:
		return fmt.Errorf("scale 0..%d: without a broker no load can start one; use 1..%[1]d, or add fixed brokers",
			s.FleetMax)
	}
	for _, name := range fleetSettings {
		if _, set := s.Set[name]; set {
			return fmt.Errorf("the setting %s follows from the scale range and cannot be overridden", name)
		}
	}
	return nil
}

// addFleetSettings adds what a node of a cluster with a fleet needs to its settings.
func (s *Spec) addFleetSettings(set map[string]string, n *Node) {
	for name, value := range fleetDefaults {
		set[name] = cmp.Or(set[name], value)
	}
	if n.Controller {
		set["fleet"], set["fleet-dir"] = "local", filepath.Dir(n.Data)
		set["scale"] = fmt.Sprintf("%d..%d", s.FleetMin, s.FleetMax)
	}
	if n.instance != "" {
		set["instance-id"], set["spot"] = n.instance, strconv.FormatBool(n.spot)
		delete(set, "node-id") // the cluster assigns it
	}
}

// newInstance plans a fleet broker that joins nodes, on any free ports and without proxies, and writes its files.
func (s *Spec) newInstance(nodes []*Node, pool fleet.Key) (*Node, error) {
	held := reservations{anyFree: true}
	free, err := (&Spec{}).addresses(&held, 1, nil)
	listeners, listenErr := fleetListeners(nodes[0], &held)
	held.release()
	if err := errors.Join(err, listenErr); err != nil {
		return nil, err
	}
	dir, id := filepath.Dir(nodes[0].Data), fmt.Sprintf("fleet-%08x", rand.Uint32())
	base, addrs := filepath.Join(dir, id), free[0]
	n := &Node{
		Broker: true, instance: id, spot: pool.Market == fleet.Spot, Zone: pool.Zone,
		Kafka: addrs[0], kafkaBehind: addrs[0], Cluster: addrs[1], clusterBehind: addrs[1],
		HTTP: addrs[2], store: s.StoreAddr, Listeners: listeners,
		Data: base, Config: base + ".yaml", Log: base + ".log", NoticeFile: base + ".notice",
	}
	if !s.NoGossip {
		n.gossip = loopback + ":0"
	}
	if err := s.planRouting(n, nodes); err != nil {
		return nil, err
	}
	if err := errors.Join(pruneInstanceLogs(dir), s.writeNode(n, nodes)); err != nil {
		return nil, errors.Join(err, removeInstance(base))
	}
	return n, nil
}

// removeInstance removes the files of the instance with this data directory, except its log. Its WAL is not among
// them: that lies in the shared volumes directory until a broker has uploaded its records.
func removeInstance(data string) (err error) {
	for _, suffix := range []string{"", ".yaml", ".store.yaml", ".notice"} {
		err = errors.Join(err, os.RemoveAll(data+suffix))
	}
	return err
}

// removeEarlierInstances removes what the instances of a supervisor that was killed have left in dir.
func removeEarlierInstances(dir string) (err error) {
	state, stateErr := ReadState(dir)
	if stateErr != nil {
		return nil // no earlier cluster is known
	}
	for _, n := range state.Nodes {
		if instanceLog.MatchString(n.Instance+".log") && !runs(n) {
			err = errors.Join(err, removeInstance(filepath.Join(dir, n.Instance)))
		}
	}
	return err
}

// pruneInstanceLogs removes the oldest logs of exited instances beyond instanceLogsMax.
func pruneInstanceLogs(dir string) error {
	entries, err := os.ReadDir(dir)
	var logs []os.FileInfo
	for _, entry := range entries {
		name := instanceLog.FindStringSubmatch(entry.Name())
		if name == nil {
			continue
		}
		_, configErr := os.Stat(filepath.Join(dir, name[1]+".yaml"))
		if info, infoErr := entry.Info(); infoErr == nil && errors.Is(configErr, os.ErrNotExist) {
			logs = append(logs, info)
		}
	}
	slices.SortFunc(logs, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, log := range logs[min(len(logs), instanceLogsMax):] {
		err = errors.Join(err, os.Remove(filepath.Join(dir, log.Name())))
	}
	return err
}

// awaitID waits for the ready line, which has the node id that the cluster assigned. It reports false if the process
// exits first.
func (i *instance) awaitID() bool {
	for {
		select {
		case <-i.exited:
			return false
		case <-time.After(pollEvery):
		}
		output, _ := os.ReadFile(i.node.Log) // an unreadable log has no ready line
		if match := readyLine.FindSubmatch(output); match != nil {
			id, err := strconv.ParseInt(string(match[1]), 10, 32)
			i.assigned.Store(int32(id))
			return err == nil
		}
	}
}
