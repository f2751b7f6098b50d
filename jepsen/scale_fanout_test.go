//go:build integration

package jepsen

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// stayConnected runs an MQTT client that connects again whenever use returns, until ctx ends.
func stayConnected(ctx context.Context, addr string, id int, use func(net.Conn)) {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			continue
		}
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
		connect := mqttconn.Connect{ClientID: fmt.Sprintf("%04d", id)} // weir moves no subscriber of a clean session
		_, _ = conn.Write(connect.Encode(mqttconn.V311))               // use meets any error too
		use(conn)
		stop()
		_ = conn.Close()
	}
}

// acknowledgeAll reads until the connection ends, in whatever way.
func acknowledgeAll(conn net.Conn) {
	for {
		packet, err := mqttconn.V311.Read(conn)
		if err != nil {
			return
		}
		if packet.Type == mqttconn.TypePublish {
			_, _ = conn.Write(mqttconn.Ack(mqttconn.TypePuback, packet.ID)) // the next read meets any error too
		}
	}
}

// awaitSpread waits until so many brokers share the connections, and each is within a range of utilisation.
func awaitSpread(t *testing.T, cluster string, brokers, connections int, least, most float64) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, err := exec.Command(program, "cluster", "explain", "--json", "--cluster", cluster).Output()
		require.NoError(c, err)
		var e struct {
			Balancer struct {
				Brokers []struct{ Utilization, Connections float64 }
			}
		}
		require.NoError(c, json.Unmarshal(out, &e))
		require.Len(c, e.Balancer.Brokers, brokers)
		open := 0
		for _, b := range e.Balancer.Brokers {
			require.True(c, least <= b.Utilization && b.Utilization <= most, "%+v", e)
			open += int(b.Connections)
		}
		require.Equal(c, connections, open)
	}, scaleWait, time.Second)
}

// TestScaleUnderFanOut runs `weir dev up --scale` with MQTT clients alone. They publish 4% of a broker's capacity, and
// receive twice that capacity.
func TestScaleUnderFanOut(t *testing.T) {
	const subscribers = 50
	dir := filepath.Join(t.TempDir(), "cluster")
	weir(t, "dev", "--dir", dir, "up", "--detach", "--base-port", "0", "--controllers", "1", "--scale", "1..4",
		"--mqtt-listen", "127.0.0.1:0", "--set", "capacity=250KiB", "--set", "scale-cooldown=5s")
	t.Cleanup(func() {
		_ = exec.Command(program, "dev", "--dir", dir, "down").Run()
		log, _ := os.ReadFile(filepath.Join(dir, "dev.log"))
		t.Logf("weir dev up:\n%s", log)
	})
	report, err := localcluster.Ask(t.Context(), dir)
	require.NoError(t, err)
	first := report.Nodes[0]
	var connects atomic.Int64
	for id := range subscribers {
		go stayConnected(t.Context(), first.MQTT, id, func(conn net.Conn) {
			connects.Add(1)
			_, _ = conn.Write(mqttconn.Subscribe{ID: 1, Filter: "t", QoS: 1}.Encode(mqttconn.V311))
			acknowledgeAll(conn)
		})
	}
	awaitSpread(t, first.Cluster, 1, subscribers, 0, 0.1)

	publishing, stop := context.WithCancel(t.Context())
	defer stop()
	publish := mqttconn.Publish{ID: 1, QoS: 1, Topic: "t", Payload: bytes.Repeat([]byte("x"), 995)}.Encode(mqttconn.V311)
	go stayConnected(publishing, first.MQTT, subscribers, func(conn net.Conn) {
		go acknowledgeAll(conn) // it only reads the broker's acknowledgements
		for range time.Tick(100 * time.Millisecond) {
			if _, err := conn.Write(publish); err != nil {
				return
			}
		}
	})
	awaitSpread(t, first.Cluster, 3, subscribers+1, 0.2, 0.9)
	require.Less(t, connects.Load(), int64(4*subscribers))
	stop()
	awaitSpread(t, first.Cluster, 1, subscribers, 0, 0.1)
}
