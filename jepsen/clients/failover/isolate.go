package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Each run is a process with network and process namespaces of its own. It can therefore drop packets, and the kernel
// ends its servers and clients when it exits.
const (
	outerNetworkVariable = "FAILOVER_OUTER_NETWORK" // tells that process the network namespace of its parent
	networkLink          = "/proc/self/ns/net"
)

func isRunProcess() bool { return os.Getenv(outerNetworkVariable) != "" }

// runIsolated carries out a plan in a new process, and hands each line that it prints to progress.
func runIsolated(ctx context.Context, p plan, progress func(string)) (*result, error) {
	self, selfErr := os.Executable()
	network, networkErr := os.Readlink(networkLink)
	input, inputErr := json.Marshal(p)
	if err := errors.Join(selfErr, networkErr, inputErr, os.RemoveAll(p.Dir), os.MkdirAll(p.Dir, 0o755)); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, p.Wait+4*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child", self)
	cmd.Env = append(os.Environ(), outerNetworkVariable+"="+network)
	cmd.Stdin = bytes.NewReader(input)
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	var timeline []byte
	for lines := bufio.NewScanner(output); lines.Scan(); {
		timeline = fmt.Appendln(timeline, time.Now().Format("15:04:05.000"), lines.Text())
		progress(lines.Text())
	}
	err = errors.Join(cmd.Wait(), os.WriteFile(filepath.Join(p.Dir, "run.log"), timeline, 0o644), removeData(p.Dir))
	if err != nil {
		return nil, err
	}
	return loadResult(p.Dir)
}

// removeData deletes the servers' directories, and keeps the logs and configuration files beside them.
func removeData(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if entry.IsDir() {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, entry.Name())))
		}
	}
	return err
}

// serveRun is the body of the process that runIsolated starts.
func serveRun() error {
	network, err := claimNetwork()
	if err != nil {
		return err
	}
	var p plan
	if err := json.NewDecoder(os.Stdin).Decode(&p); err != nil {
		return fmt.Errorf("read the plan: %w", err)
	}
	r, err := carryOut(p, network)
	if err != nil {
		return err
	}
	return r.save()
}

// privateNetwork is a network namespace that nothing else uses. Only claimNetwork makes one.
type privateNetwork struct{}

func claimNetwork() (*privateNetwork, error) {
	own, ownErr := os.Readlink(networkLink)
	interfaces, interfacesErr := net.Interfaces()
	if err := errors.Join(ownErr, interfacesErr); err != nil {
		return nil, err
	}
	if err := checkUnused(own, os.Getenv(outerNetworkVariable), interfaces); err != nil {
		return nil, fmt.Errorf("a run drops packets, so it needs a new network namespace, but %w; do not set %s yourself",
			err, outerNetworkVariable)
	}
	_, err := tool("ip", "link", "set", "lo", "up")
	return &privateNetwork{}, err
}

// checkUnused accepts only a new namespace, in which even the loopback interface is still down.
func checkUnused(own, outer string, interfaces []net.Interface) error {
	if own == outer {
		return errors.New("it has its parent's")
	}
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			return fmt.Errorf("the interface %s is in use", i.Name)
		}
	}
	return nil
}

// listeners returns the TCP and UDP addresses on which a process listens.
func (*privateNetwork) listeners(pid int) ([]string, error) {
	sockets, err := tool("ss", "--no-header", "--listening", "--tcp", "--udp", "--numeric", "--processes")
	if err != nil {
		return nil, err
	}
	const localAddress = 4 // the column
	var addrs []string
	for line := range strings.Lines(sockets) {
		if strings.Contains(line, fmt.Sprintf("pid=%d,", pid)) {
			addrs = append(addrs, strings.Fields(line)[localAddress])
		}
	}
	if len(addrs) == 0 {
		return nil, fmt.Errorf("ss shows no listener of process %d", pid)
	}
	return addrs, nil
}

// drop discards all packets from and to the ports of some addresses. It does so on arrival, so senders get no error.
func (*privateNetwork) drop(addrs []string) error {
	var ports []string
	for _, addr := range addrs {
		ports = append(ports, addr[strings.LastIndex(addr, ":")+1:])
	}
	const rules = "table inet failover { chain lost { type filter hook input priority 0; " +
		"meta l4proto {tcp, udp} th dport {%[1]s} drop; meta l4proto {tcp, udp} th sport {%[1]s} drop; }; }"
	_, err := tool("nft", fmt.Sprintf(rules, strings.Join(ports, ",")))
	return err
}

func tool(name string, args ...string) (string, error) {
	output, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s, which .ci/packages verify installs: %w: %s", name, err, output)
	}
	return string(output), nil
}
