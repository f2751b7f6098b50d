package devrun

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	lanes "github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/apppage"
	"github.com/weirmq/weir/sim/timeline/recording"
)

// How often the recorder looks at the processes, the leaders and the WALs.
const (
	processPoll = 25 * time.Millisecond
	leaderPoll  = 250 * time.Millisecond
	walPoll     = 500 * time.Millisecond
)

// pageRecorder keeps what the page of a failed command shows. Any goroutine may use it.
type pageRecorder struct {
	faults  *injector
	began   time.Time
	tap     *apppage.Tap
	mu      sync.Mutex
	cluster recording.Cluster
	isUp    map[int]bool
	pending map[int][]lanes.Point // by broker, in bytes
}

// recordForPage watches the command's connections in front of the injector, and the cluster until the injector closes.
func recordForPage(in *injector) *pageRecorder {
	r := &pageRecorder{faults: in, began: time.Now(), isUp: map[int]bool{}, pending: map[int][]lanes.Point{}}
	r.tap = apppage.NewTap(r.now)
	in.cluster.Net.WatchConnections(func(first localcluster.Request) localcluster.Watcher {
		if in.mover.hasDialed(first.From) {
			return in.watch(first)
		}
		return r.tap.Watch("the command", "broker "+first.Link.To, true, in.watch(first))
	})
	r.poll(processPoll, r.lookAtProcesses)
	if in.mover.isAdmitted() {
		r.poll(leaderPoll, r.lookAtLeaders)
	}
	for _, node := range in.cluster.Nodes() {
		r.poll(walPoll, func(ctx context.Context) { r.lookAtWAL(ctx, node) })
	}
	return r
}

func (r *pageRecorder) now() time.Duration { return time.Since(r.began) }

func brokerName(id int) string { return fmt.Sprint("broker ", id) }

// poll gives each kind of look a goroutine of its own, because a paused broker holds one up.
func (r *pageRecorder) poll(interval time.Duration, look func(context.Context)) {
	r.faults.running.Go(func() {
		for isOn := true; isOn; isOn = sleep(r.faults.ctx, interval) {
			ctx, cancel := context.WithTimeout(r.faults.ctx, time.Second)
			look(ctx)
			cancel()
		}
	})
}

func (r *pageRecorder) lookAtProcesses(context.Context) {
	running := r.faults.cluster.Running()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, node := range r.faults.cluster.Nodes() {
		if isUp := slices.Contains(running, node.ID); isUp != r.isUp[node.ID] {
			r.isUp[node.ID] = isUp
			r.cluster.NoteLife(r.now(), brokerName(node.ID), isUp)
		}
	}
}

func (r *pageRecorder) lookAtLeaders(ctx context.Context) {
	partitions, _, _ := r.faults.mover.partitions(ctx) // a broker that does not answer tells of none
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range partitions {
		leader := ""
		if p.Leader >= 0 {
			leader = brokerName(int(p.Leader))
		}
		r.cluster.NoteLeader(r.now(), fmt.Sprintf("%s/%d", p.Topic, p.Partition), leader, p.LeaderEpoch)
	}
}

func (r *pageRecorder) lookAtWAL(ctx context.Context, node *localcluster.Node) {
	if bytes, ok := pendingBytes(ctx, node.HTTP); ok {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.pending[node.ID] = append(r.pending[node.ID], lanes.Point{At: r.now(), Value: bytes})
	}
}

// pendingBytes reports false for a broker that is down, or whose metrics need TLS or a login.
func pendingBytes(ctx context.Context, addr string) (bytes int64, ok bool) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		return 0, false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, false
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if text, isPending := strings.CutPrefix(lines.Text(), "weir_upload_pending_bytes "); isPending {
			value, err := strconv.ParseFloat(text, 64)
			return int64(value), err == nil
		}
	}
	return 0, false
}

// write writes the page of a command that has failed, and returns a line that names it. The injector must be closed.
func (r *pageRecorder) write(cfg Config, seed uint64, status int) string {
	page := apppage.Draw("real time", r.tap, &r.cluster, nil)
	for id, points := range r.pending {
		level := &lanes.Level{Style: lanes.Pending, Unit: "bytes pending upload", Points: points}
		recording.WALLane(page.Chart, brokerName(id)).Level = level
	}
	page.Limits = append(page.Limits, fmt.Sprintf("Real brokers are only sampled: their leaders every %v, and their WALs "+
		"every %v, unless they need TLS or a login. So a record's way through the WAL to its object is not shown.",
		leaderPoll, walPoll))
	run := apppage.Run{
		Title: fmt.Sprint("dev run, seed ", seed), Facts: []string{shellLine(cfg.Command)}, FailedAt: r.now(),
		Message: fmt.Sprintf("the command has exited with status %d\n\nThe terminal has its output.", status),
		Replay:  shellLine(cfg.Repeat(seed)),
	}
	events := r.faults.events
	events.mu.Lock()
	defer events.mu.Unlock()
	for _, e := range events.events {
		event := apppage.Event{At: max(0, e.at.Sub(r.began)), Source: e.source, Text: e.text}
		if e.source != "" {
			event.Kind = apppage.Fault
		}
		run.Events = append(run.Events, event)
	}
	if events.omitted > 0 {
		page.Limits = append(page.Limits, fmt.Sprintf("The first %d faults and events are left out.", events.omitted))
	}
	return apppage.Explain(page, run).WriteTemp()
}
