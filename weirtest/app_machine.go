package weirtest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/weirmq/weir/weirtest/internal/bridge"
)

// Machine is a simulated machine on which application code runs. It provides the dialers that client libraries take,
// and a log that goes to the timeline. Its connections behave as TCP connections do: they have deadlines, they block a
// writer whose peer does not read, and they fail with the errors of package net.
type Machine struct {
	run    *appRun
	name   string
	client *bridge.Client

	isUnreachable, isKilled atomic.Bool
}

// DialContext connects to an address of [World.Addrs] or [World.ProtocolAddrs], or to one that a broker has advertised.
// The address ":0" refuses the connection, and any other fails the run.
func (m *Machine) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	host, _, _ := strings.Cut(addr, ":")
	if addr == ":0" { // kafka-go dials this while a partition has no leader, and a real machine refuses
		return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	if !strings.HasPrefix(network, "tcp") || !slices.Contains(m.run.cluster.Hosts(), host) {
		err := fmt.Errorf("%s dialed %s %q, which is not in the simulated cluster; "+
			"use the TCP addresses of World.Addrs and World.ProtocolAddrs", m.name, network, addr)
		m.run.refuse(err.Error())
		return nil, err
	}
	return m.client.Dial(ctx, addr)
}

// Dial is DialContext without a context.
func (m *Machine) Dial(network, addr string) (net.Conn, error) {
	return m.DialContext(context.Background(), network, addr)
}

// HTTPClient returns a new client that connects through DialContext, for the SDKs of SQS and MNS.
func (m *Machine) HTTPClient() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: m.DialContext}}
}

// Logf adds a line to the timeline, under the machine's name. The lines of t.Log and of the default loggers of the
// packages log and log/slog are there too.
func (m *Machine) Logf(format string, args ...any) {
	if !m.isKilled.Load() {
		m.run.log(m.name, fmt.Sprintf(format, args...))
	}
}

// Logger returns a logger that writes through Logf, at every level.
func (m *Machine) Logger() *slog.Logger {
	withoutTime := func(groups []string, a slog.Attr) slog.Attr { // the timeline has its own
		if len(groups) == 0 && a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	lines := lineWriter(func(line string) { m.Logf("%s", line) })
	return slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: withoutTime}))
}

func (m *Machine) note(text string) { m.run.note(m.name, text) }

// lineWriter passes on the records of a logger, which writes each in one call.
type lineWriter func(line string)

// Write implements io.Writer.
func (w lineWriter) Write(p []byte) (int, error) {
	w(strings.TrimSuffix(string(p), "\n"))
	return len(p), nil
}
