package weirtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirmq/weir/weirtest/internal/appcluster"
	"github.com/weirmq/weir/weirtest/internal/bridge"
)

// Machine is a simulated machine on which application code runs. It provides the dialers that client libraries take,
// and a log that goes to the timeline. Its connections behave as TCP connections do: they have deadlines, they block a
// writer whose peer does not read, and they fail with the errors of package net.
type Machine struct {
	run    *appRun
	name   string
	client *bridge.Client
	number int // in the run's list

	isKilled atomic.Bool
	// isKilledBySeed says that the test does not know of the kill, and so cannot allow for what follows from it.
	isKilledBySeed atomic.Bool
}

// newMachine boots a machine. Only the driver may call it.
func (r *appRun) newMachine(name string) *Machine {
	m := &Machine{run: r, name: name, client: r.bridge.NewClient(name, r.recorder.watch)}
	r.machines.add(m)
	return m
}

// IsKilled reports whether the instance on this machine has been killed. A real process would do nothing from then on,
// but Go cannot end goroutines. A fake of anything that outlives an instance, such as a database, must therefore drop
// what a killed instance writes.
func (m *Machine) IsKilled() bool { return m.isKilled.Load() }

// startGrace is how long a dial waits for an instance that the test is about to start.
const startGrace = 100 * time.Millisecond

// DialContext connects to an address of [World.Addrs] or [World.ProtocolAddrs], to one that a broker has advertised, or
// to a listener of [Machine.Listen]. The address ":0" refuses the connection, and any other fails the run.
func (m *Machine) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	if addr == ":0" { // kafka-go dials this while a partition has no leader, and a real machine refuses
		return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	if !strings.HasPrefix(network, "tcp") {
		return nil, m.refuseDial(network, addr)
	}
	conn, err := m.client.Dial(ctx, addr)
	if errors.Is(err, bridge.ErrUnknownAddress) {
		time.Sleep(startGrace)
		conn, err = m.client.Dial(context.WithoutCancel(ctx), addr)
	}
	if errors.Is(err, bridge.ErrUnknownAddress) {
		return nil, m.refuseDial(network, addr)
	}
	if host, _, _ := strings.Cut(addr, ":"); err == nil && m.run.app.TLS && strings.HasSuffix(host, appcluster.Domain) {
		conn = m.serveTLS(conn, host)
	}
	return conn, err
}

func (m *Machine) refuseDial(network, addr string) error {
	err := fmt.Errorf("%s dialed %s %q, which is not in the simulated cluster; use the TCP addresses of World.Addrs and "+
		"World.ProtocolAddrs. For a server of your own, start it first, and dial the name of its instance and the port "+
		"of its Machine.Listen", m.name, network, addr)
	m.run.refuse(err.Error())
	return err
}

// Listen accepts TCP connections on a port of this machine, such as ":8080". Other machines dial the name of its
// instance and that port, such as "payments:8080", or the listener's Addr. The name of the World's machine is "test".
// No fault hits such a connection, except the kill of an instance.
func (m *Machine) Listen(network, addr string) (net.Listener, error) {
	if !strings.HasPrefix(network, "tcp") {
		err := fmt.Errorf("%s listened on %s %q, but only TCP is simulated", m.name, network, addr)
		m.run.refuse(err.Error())
		return nil, err
	}
	return m.client.Listen(addr)
}

// Dial is DialContext without a context.
func (m *Machine) Dial(network, addr string) (net.Conn, error) {
	return m.DialContext(context.Background(), network, addr)
}

// HTTPClient returns a new client that connects through DialContext, for the SDKs of SQS and MNS and for the servers of
// other instances. It trusts the brokers' certificates.
func (m *Machine) HTTPClient() *http.Client {
	transport := &http.Transport{DialContext: m.DialContext}
	if m.run.app.TLS {
		transport.TLSClientConfig = m.TLSConfig()
	}
	m.run.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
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
