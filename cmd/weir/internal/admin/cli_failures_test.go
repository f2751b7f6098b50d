package admin

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestConsumeExitInANewGroupStartsAtThePosition(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	c.Write("old\n", "produce", "t", "--timestamp", "1000")
	c.Write("a\nb\n", "produce", "t")
	for from, want := range map[string]string{"2h": "a\nb\n", "2": "b\n", "-2": "a\nb\n", "99": "", "end": ""} {
		require.Equal(t, want, c.Run("consume t -e -g g"+from+" --from "+from), from)
	}
}

// hookedWriter calls first before its first write.
type hookedWriter struct {
	strings.Builder
	once  sync.Once
	first func()
}

func (w *hookedWriter) Write(p []byte) (int, error) {
	w.once.Do(w.first)
	return w.Builder.Write(p)
}

func TestConsumeExitFailsIfUnreadRecordsAreDeleted(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	newCLI(t, "-b", addr).Write(strings.Repeat(strings.Repeat("x", 900<<10)+"\n", 6), "produce", "t")
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	defer client.Close()
	cmd := rootCommand()
	cmd.SetOut(&hookedWriter{first: func() {
		var before kadm.Offsets
		before.AddOffset("t", 0, 5, -1)
		deleted, err := kadm.NewClient(client).DeleteRecords(t.Context(), before)
		require.NoError(t, err)
		require.NoError(t, deleted.Error())
	}})
	cmd.SetArgs([]string{"consume", "t", "-e", "-b", addr})
	require.ErrorContains(t, cmd.Execute(), "records were deleted before they were read")
}

func TestConsumeExitGetsPartitionsFromAnotherMember(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	c.Run("topic create t -p 2")
	c.Write("x\n", "produce", "t", "-p", "0")
	c.Write("x\n", "produce", "t", "-p", "1")
	assigned := make(chan struct{})
	joined := sync.OnceFunc(func() { close(assigned) })
	other, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"),
		kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()), kgo.HeartbeatInterval(100*time.Millisecond),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { joined() }))
	require.NoError(t, err)
	defer other.Close()
	<-assigned
	require.Equal(t, "x\n", c.Run("consume t -e -g g"))
}

// produceDropper loses the Produce requests that are written to it.
type produceDropper struct{ net.Conn }

func (c produceDropper) Write(p []byte) (int, error) {
	if binary.BigEndian.Uint16(p[4:]) == uint16(kmsg.Produce) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestProduceFailsIfASentRecordGetsNoResponse(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return produceDropper{conn}, err
		}))
	require.NoError(t, err)
	defer client.Close()
	var cmd cobra.Command
	cmd.SetIn(strings.NewReader("x\n"))
	err = produceLines(t.Context(), &cmd, client, &recordTemplate{topic: "t", batchMax: 1000}, time.Second)
	require.ErrorContains(t, err, "line 1 was not acknowledged within 1s")
}

func TestProduceEndsWhileItWaitsForALine(t *testing.T) {
	client, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:1"))
	require.NoError(t, err)
	defer client.Close()
	terminal, typed := io.Pipe()
	defer func() { _ = typed.Close() }()
	cmd := &cobra.Command{}
	cmd.SetIn(terminal)
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- produceLines(ctx, cmd, client, &recordTemplate{topic: "t"}, time.Minute) }()
	interrupt()
	select {
	case err := <-ended:
		t.Log("it ended with:", err)
	case <-time.After(time.Minute):
		t.Fatal("it waits for the next line")
	}
}
