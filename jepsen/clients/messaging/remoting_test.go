//go:build integration && kafka

package messaging

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

// Each node in turn leads every partition and is killed, and then likewise cut off. So every client loses its broker.
func TestJavaRemotingUnderKillsAndCuts(t *testing.T) {
	files := tlstest.NewCA(t, "ca").Issue("weir")
	f, stop := newFlows(t, startClusterWith(t, 3, 3, map[string]string{
		"wal": "object", "lease": "3s", "balance": "false",
		"remoting-listen": "127.0.0.1:0?protocol=SSL&cert=" + files.Cert + "&key=" + files.Key,
	}))
	f.startRemoting("remoting4", "RemotingFlow.java", "LZ4", "concurrent", "orderly", "transactional")
	f.startRemoting("remoting5", "RemotingFlow.java", "ZSTD", "concurrent", "orderly", "transactional")
	f.startRemoting("spring", "SpringFlow.java", "ZLIB", "concurrent")
	for _, n := range f.Nodes() {
		f.moveAllTo(n.ID)
		check(t, f.Kill(n.ID))
		check(t, f.Gone(t.Context(), n.ID))
		f.awaitDeliveries(fmt.Sprint("the kill of node ", n.ID))
		check(t, f.Start(t.Context(), n.ID))
	}
	for _, n := range f.Nodes() {
		f.moveAllTo(n.ID)
		for _, other := range []int{n.ID%3 + 1, (n.ID+1)%3 + 1} {
			f.Cut(fmt.Sprint(n.ID), fmt.Sprint(other), false)
			time.Sleep(4 * time.Second) // more than a lease
		}
		f.awaitDeliveries(fmt.Sprint("the cuts of node ", n.ID))
		f.Net.Heal()
	}
	stop()
}

// awaitDeliveries waits until each flow has received a message that is confirmed from now on.
func (f *flows) awaitDeliveries(after string) {
	f.t.Helper()
	began := time.Now()
	for name, l := range f.ledgers {
		before, _ := l.count()
		await(f.t, name+" delivers after "+after, func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return slices.ContainsFunc(l.confirmed[before:], func(m string) bool { return l.received[m] })
		})
	}
	f.t.Logf("all flows deliver %v after %s", time.Since(began).Round(time.Second), after)
}

// startRemoting runs a program with the jars of one client. It has a topic for each kind of flow.
func (f *flows) startRemoting(client, source, codec string, kinds ...string) {
	events := map[string]func(string){"wrong": func(what string) { f.t.Errorf("%s got %s", client, what) }}
	for _, kind := range kinds {
		topic, l := client+"-"+kind, newLedger(f.t, false, kind == "orderly")
		f.ledgers[topic], events[topic+":confirmed"], events[topic+":received"] = l, l.confirm, l.receive
	}
	var nameServers []string
	for _, n := range f.Nodes() {
		nameServers = append(nameServers, n.Remoting)
	}
	hostname, err := os.Hostname()
	check(f.t, err)
	hosts := writeConfig(f.t, "127.0.0.1 localhost "+hostname) // so that the client asks no DNS server
	f.follow(exec.CommandContext(f.receiving, "java", append(launch.SmallJVM(),
		"-Duser.home="+f.t.TempDir(), "-Djdk.net.hosts.file="+hosts, "-Dtls.enable=true",
		"-Drocketmq.namesrv.addr="+strings.Join(nameServers, ";"), "-Drocketmq.message.compressType="+codec,
		"-cp", binDir+"/rocketmq-"+client+"/*", "testdata/"+source, client)...), events)
	f.awaitDeliveries("the start of " + client) // JVMs that start together miss their own timeouts
}
