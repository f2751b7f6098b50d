package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/units"
)

func brokerCommand() *cobra.Command {
	var target cli.AdminTarget
	var drainWait, fenceWait time.Duration
	cmd := &cobra.Command{Use: "broker", Short: "List, drain, fence and forget the brokers of a cluster"}
	list := &cobra.Command{
		Use: "list", Short: "List brokers, their partitions and pending uploads",
		Long: `List every broker in the cluster metadata, or a standalone server.

PARTITIONS      partitions that the broker leads
PENDING UPLOAD  bytes that are still only in its WAL, or "unknown" if the broker does not tell; then the
                ranges and records that it has yet to upload for partitions that it no longer leads
RECOVERING      WALs of failed brokers that it is recovering`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withCluster(target, func(sc *host.Scope, c *clusterClient) error {
				rows := c.brokers()
				if err := c.askPendingBytes(sc, rows); err != nil {
					return err
				}
				return cli.PrintResult(cmd, brokersJSON(rows), func(w io.Writer) error { return printBrokers(w, rows) })
			})
		},
	}
	drain := &cobra.Command{
		Use: "drain ID", Short: "Move all partitions off a broker",
		Long: `Move a broker's partitions to other brokers, a few at a time, and wait until it leads none and has
uploaded all its records. The broker receives no new partitions until it restarts. If no other broker
can take the partitions, they stay in place.

A server drains automatically on SIGTERM or a termination notice (--notice-file).`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withBroker(target, args[0], func(sc *host.Scope, c *clusterClient, id int32) error {
				return c.drain(sc, cmd.OutOrStdout(), id, drainWait)
			})
		},
	}
	drain.Flags().DurationVar(&drainWait, "timeout", 10*time.Minute,
		"how long to wait; the drain continues after a timeout")
	fence := &cobra.Command{
		Use: "fence ID", Short: "Fence an unreachable broker and fail over its partitions",
		Long: `Stop renewing a broker's lease. When the lease expires, the controller fences the broker and other
brokers recover its WAL from its volume. The broker exits as soon as it learns that it was fenced.
If the broker is still reachable, drain or stop it instead.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withBroker(target, args[0], func(sc *host.Scope, c *clusterClient, id int32) error {
				return c.fence(sc, cmd.OutOrStdout(), id, fenceWait)
			})
		},
	}
	fence.Flags().DurationVar(&fenceWait, "timeout", time.Minute, "how long to wait")
	cmd.AddCommand(cli.WithJSON(list), drain, fence, brokerForgetCommand(&target))
	target.Flags(cmd.PersistentFlags(), cli.DefaultClusterAddr)
	serveStandalone(cmd, standaloneBroker)
	return cmd
}

// clusterClient adds the operations on brokers to a cli.ClusterClient.
type clusterClient struct{ *cli.ClusterClient }

func withCluster(target cli.AdminTarget, fn func(*host.Scope, *clusterClient) error) error {
	return cli.WithCluster(target, func(sc *host.Scope, c *cli.ClusterClient) error { return fn(sc, &clusterClient{c}) })
}

// withBroker is withCluster for a broker that lives.
func withBroker(target cli.AdminTarget, arg string, fn func(*host.Scope, *clusterClient, int32) error) error {
	id, err := strconv.ParseInt(arg, 10, 32)
	if err != nil {
		return fmt.Errorf("invalid broker id %q: expected a number; see `weir broker list`", arg)
	}
	return withCluster(target, func(sc *host.Scope, c *clusterClient) error {
		for _, b := range c.brokers() {
			if b.id == int32(id) && b.state != "fenced" && b.state != "left" {
				return fn(sc, c, b.id)
			}
		}
		return fmt.Errorf("no live broker with id %d; see `weir broker list`", id)
	})
}

// brokerRow is one broker as metadata knows it.
type brokerRow struct {
	id                 int32
	epoch              int64
	state, rack, kafka string
	partitions         int
	owed               int   // ranges …
	records            int64 // … and what is in them
	recovers           int
	pendingBytes       *int64 // nil unless the broker has told
}

func (c *clusterClient) brokers() (rows []brokerRow) {
	c.Meta.Read(func(s *metadata.State) { rows = brokerRows(s) })
	return rows
}

// askPendingBytes completes the rows of the running brokers. One that does not respond is still listed.
func (c *clusterClient) askPendingBytes(sc *host.Scope, rows []brokerRow) error {
	return fanout.Each(sc, c.Host, len(rows), healthCallsMax, func(sc *host.Scope, i int) error {
		var b metadata.Broker
		c.Meta.Read(func(s *metadata.State) { b, _ = s.Broker(rows[i].id) })
		if !b.Live {
			return nil
		}
		var uploads health.Uploads
		response, err := c.Pool.Call(sc, b.Address, health.Method, []byte(health.UploadsRequest), cli.ClusterAsk)
		if err == nil && json.Unmarshal(response, &uploads) == nil {
			rows[i].pendingBytes = uploads.PendingBytes
		}
		return nil
	})
}

func brokerRows(s *metadata.State) []brokerRow {
	var rows []brokerRow
	for _, b := range cli.Brokers(s) {
		rows = append(rows, brokerRowOf(b))
	}
	return rows
}

func brokerRowOf(b cli.BrokerStatus) brokerRow {
	return brokerRow{
		id: b.ID, epoch: b.Epoch, state: b.State, rack: b.Rack, kafka: b.Kafka,
		partitions: b.Partitions, owed: b.PendingRanges, records: b.PendingRecords, recovers: b.RecoveringWALs,
		pendingBytes: b.PendingBytes,
	}
}

func brokersJSON(rows []brokerRow) []cli.BrokerStatus {
	list := []cli.BrokerStatus{}
	for _, r := range rows {
		list = append(list, cli.BrokerStatus{
			ID: r.id, Epoch: r.epoch, State: r.state, Rack: r.rack, Kafka: r.kafka,
			Partitions: r.partitions, PendingRanges: r.owed, PendingRecords: r.records, RecoveringWALs: r.recovers,
			PendingBytes: r.pendingBytes,
		})
	}
	return list
}

func printBrokers(w io.Writer, rows []brokerRow) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(out, "BROKER\tEPOCH\tSTATE\tRACK\tKAFKA\tPARTITIONS\tPENDING UPLOAD\tRECOVERING")
	for _, r := range rows {
		fmt.Fprintf(out, "%d\t%d\t%s\t%s\t%s\t%d\t%s\t%d\n", r.id, r.epoch, r.state, dash(r.rack), dash(r.kafka),
			r.partitions, r.owes(), r.recovers)
	}
	return out.Flush()
}

func (r *brokerRow) owes() string {
	var parts []string
	switch {
	case r.pendingBytes == nil && r.partitions > 0:
		parts = append(parts, "unknown")
	case r.pendingBytes != nil && *r.pendingBytes > 0:
		parts = append(parts, units.FormatSize(float64(*r.pendingBytes)))
	}
	if r.owed > 0 {
		parts = append(parts, cli.Count(r.owed, "range", "ranges")+", "+cli.Count(r.records, "record", "records"))
	}
	return dash(strings.Join(parts, "; "))
}

var (
	errDrainSlow = errors.New("timed out; the drain continues, see `weir broker list`")
	errNowhere   = errors.New("no other broker can take the partitions, so they stay in place and this broker receives " +
		"no new ones; start another broker, or stop this one")
)

// drain drains a broker and says how far it is until it is done.
func (c *clusterClient) drain(sc *host.Scope, w io.Writer, id int32, wait time.Duration) error {
	var epoch int64
	c.Meta.Read(func(s *metadata.State) {
		b, _ := s.Broker(id)
		epoch = b.Epoch
	})
	res, err := c.Meta.Propose(sc, metadata.NewCommand(&metadatapb.Drain{Broker: id, Epoch: epoch}))
	if err != nil {
		return fmt.Errorf("drain broker %d: %w", id, err)
	}
	if res.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE {
		return fmt.Errorf("drain broker %d: %s", id, res.GetDetail())
	}
	said := ""
	return c.until(sc, wait, func(s *metadata.State) (bool, error) {
		line, done, err := drained(s, id, epoch)
		if line != said {
			fmt.Fprintln(w, line)
			said = line
		}
		return done, err
	}, errDrainSlow)
}

// drained tells how far the drain of a broker epoch is.
func drained(s *metadata.State, id int32, epoch int64) (line string, done bool, err error) {
	if !s.Live(id, epoch) {
		// A fenced broker has not finished its drain, and removing its machine now could lose the WAL.
		unrecovered := func(w metadata.WAL) bool {
			return w.Broker == id && w.State == metadatapb.WalState_WAL_STATE_RECOVERING && !w.Lost
		}
		if slices.ContainsFunc(s.WALs(), unrecovered) {
			return fmt.Sprintf("broker %d was fenced before it had drained; waiting for its WAL to be recovered", id), false, nil
		}
		return fmt.Sprintf("broker %d has left the cluster", id), true, nil
	}
	for _, r := range brokerRows(s) {
		if r.id != id {
			continue
		}
		if r.partitions == 0 && r.owed == 0 && r.recovers == 0 {
			return fmt.Sprintf("broker %d is drained: it leads no partitions and has no pending uploads", id), true, nil
		}
		line = fmt.Sprintf("broker %d: %s to move, %s with %s to upload, %s to recover", id,
			cli.Count(r.partitions, "partition", "partitions"), cli.Count(r.owed, "range", "ranges"),
			cli.Count(r.records, "record", "records"), cli.Count(r.recovers, "WAL", "WALs"))
		if r.partitions > 0 && len(s.Seats()) == 0 {
			err = errNowhere
		}
	}
	return line, false, err
}

// fence ends a broker, and waits until it is fenced.
func (c *clusterClient) fence(sc *host.Scope, w io.Writer, id int32, wait time.Duration) error {
	var epoch int64
	c.Meta.Read(func(s *metadata.State) {
		b, _ := s.Broker(id)
		epoch = b.Epoch
	})
	// A broker that finds itself drained does not register again after the fence.
	if _, err := c.Meta.Propose(sc, metadata.NewCommand(&metadatapb.Drain{Broker: id, Epoch: epoch})); err != nil {
		return fmt.Errorf("take broker %d out of service: %w", id, err)
	}
	status, err := cli.AskStatus(sc, c.Pool, c.Addr)
	if err != nil {
		return err
	}
	leader := status.Leader.Addr
	if status.Leads {
		leader = c.Addr
	}
	_, err = c.Pool.Call(sc, leader, api.Suspect, api.SuspectRequest{Broker: id, Epoch: epoch}.Encode(), cli.ClusterAsk)
	if err != nil {
		return fmt.Errorf("ask the controller leader to fence broker %d: %w", id, err)
	}
	fmt.Fprintf(w, "stopped renewing the lease of broker %d\n", id)
	err = c.until(sc, wait, func(s *metadata.State) (bool, error) { return !s.Live(id, epoch), nil },
		errors.New("timed out waiting for fencing; the controller leader may have changed, run the command again"))
	if err == nil {
		fmt.Fprintf(w, "broker %d is fenced\n", id)
	}
	return err
}

// until looks at the metadata, whenever they change, until done or late.
func (c *clusterClient) until(
	sc *host.Scope, wait time.Duration, look func(*metadata.State) (bool, error), late error,
) error {
	limit := c.Host.Now().Add(wait)
	for {
		var index uint64
		var done bool
		var err error
		c.Meta.Read(func(s *metadata.State) {
			index, _ = s.Index()
			done, err = look(s)
		})
		if done || err != nil {
			return err
		}
		if _, err := c.Meta.Wait(sc, index, limit); errors.Is(err, host.ErrTimeout) {
			return late
		} else if err != nil {
			return err
		}
	}
}
