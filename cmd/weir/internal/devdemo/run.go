package devdemo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/weirmq/weir/cmd/weir/localcluster"
)

const (
	fixedNodes         = 1
	fleetMin, fleetMax = 1, 5

	pollEvery = 100 * time.Millisecond
	// finishMax is how long the consumer may take to verify the last records.
	finishMax = 20 * time.Second
)

// Config describes a demo.
type Config struct {
	Binary    string
	Dir       string        // a new directory that keeps the data and logs; "" for a temporary one
	Duration  time.Duration // 0 for no end
	LossEvery time.Duration
	Out       io.Writer
}

const introduction = `One fixed node and %d to %d spot brokers keep their records in %s.
The traffic rises and falls every %.0f minutes, and a spot broker is lost every %v. Ctrl-C stops the demo.

Console: http://%s/
Kafka:   %s

PAUSE is the longest that a record has waited for its acknowledgement since the line before. VERIFIED counts the
records that a consumer has read back unchanged, once and in order.

`

// Run runs the demo until ctx ends. It returns an error if a record was lost or the clients did not resume.
func Run(ctx context.Context, cfg Config) (err error) {
	if cfg.Dir == "" {
		if cfg.Dir, err = os.MkdirTemp("", "weir-demo-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(cfg.Dir)) }()
	} else if entries, _ := os.ReadDir(cfg.Dir); len(entries) > 0 {
		return fmt.Errorf("--dir %s is not empty; the demo needs a new cluster, so name a new directory", cfg.Dir)
	}
	cluster, err := newCluster(cfg)
	if err != nil {
		return err
	}
	control, err := localcluster.Serve(cluster, cfg.Dir) // the autoscaler launches brokers through it
	if err != nil {
		cluster.Down()
		return err
	}
	defer func() {
		cluster.Down()
		err = errors.Join(err, control.Close())
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-control.Ordered(): // by weir dev down
			cancel()
		case <-ctx.Done():
		}
	}()
	return runOn(ctx, cluster, cfg)
}

func runOn(ctx context.Context, cluster *localcluster.Cluster, cfg Config) (err error) {
	var t *traffic
	if err = cluster.StartAll(ctx); err == nil {
		t, err = startTraffic(ctx, cluster.Bootstrap())
	}
	if ctx.Err() != nil && t == nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the cluster has not started, and its logs stay only with --dir: %w", err)
	}
	defer t.close()
	printf(cfg.Out, introduction, fleetMin, fleetMax, cfg.Dir, wavePeriod.Minutes(), cfg.LossEvery,
		cluster.Nodes()[0].HTTP, cluster.Bootstrap()[0])
	if err := narrate(ctx, cfg, newNarrator(cfg.Out, cluster, t)); err != nil {
		return err
	}
	return conclude(context.WithoutCancel(ctx), cfg.Out, t)
}

func newCluster(cfg Config) (*localcluster.Cluster, error) {
	spec := localcluster.Spec{
		Binary: cfg.Binary, Dir: cfg.Dir, Controllers: fixedNodes, Brokers: fixedNodes,
		FleetMin: fleetMin, FleetMax: fleetMax, NoGossip: true, EndsWithOwner: true,
		Set: map[string]string{"wal": "object", "wal-budget": "10"}, // the budget of a bucket, which a directory lacks
	}
	return localcluster.New(spec, func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); strings.Contains(text, "unexpectedly") {
			printf(cfg.Out, "%s\n", text)
		}
	})
}

// narrate loses brokers, with and without notice in turn, until the demo ends.
func narrate(ctx context.Context, cfg Config, n *narrator) error {
	if cfg.Duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cfg.Duration)
		defer cancel()
	}
	nextLoss := time.Now().Add(cfg.LossEvery)
	withNotice := false
	for n.traffic.err() == nil {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pollEvery):
		}
		n.followFleet()
		now := time.Now()
		if now.Before(nextLoss) {
			continue
		}
		lost, err := n.loseBroker(ctx, withNotice)
		if err != nil && ctx.Err() == nil {
			return err
		}
		if lost {
			nextLoss = now.Add(cfg.LossEvery)
			withNotice = !withNotice
		}
	}
	return n.traffic.err()
}

func conclude(ctx context.Context, out io.Writer, t *traffic) error {
	ctx, cancel := context.WithTimeout(ctx, finishMax)
	defer cancel()
	if err := t.finish(ctx); err != nil {
		return err
	}
	verified, _ := t.totals()
	printf(out, "\nAll %d records were read back unchanged, once and in order. Stopping the cluster.\n", verified)
	return nil
}
