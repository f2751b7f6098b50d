package weirtest

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/fault/appfault/rebalance"
	"github.com/weirmq/weir/fault/appfault/traffic"
	"github.com/weirmq/weir/weirtest/internal/appcluster"
	"github.com/weirmq/weir/weirtest/internal/bridge"
	"github.com/weirmq/weir/weirtest/internal/trial"
)

func (r *appRun) beginFaults() {
	r.faults = r.cluster.Inject(appcluster.Faults{
		Kinds: r.app.kinds(), Numbers: r.spec.Faults, LongestOutage: r.app.LongestOutage,
		StableAddresses: r.app.StableAddresses, WithoutSilence: r.app.WithoutSilence,
		Instances: r.exposedInstances, StrikeGroup: r.strikeGroup, OnFault: r.noteFault,
	})
}

func (r *appRun) noteFault(f appfault.Fault, text string) {
	r.hasFired = true
	if f.Kind&appfault.InstanceKinds != 0 {
		r.summary.InstanceFaults++
	}
	r.reporter.Note(trial.Entry{
		At: time.Since(r.began), Source: fmt.Sprint("FAULT ", f.Number), Text: text, Fault: f.Number, Request: f.Request,
	})
}

// endFaults prevents further faults. The Timeout begins again when those that have happened are over.
func (r *appRun) endFaults() {
	if r.faults.IsStopped() {
		return
	}
	remaining := r.faults.Stop()
	if r.hasFired {
		r.deadline = time.Now().Add(remaining + r.app.Timeout)
	}
}

// strikeGroup runs on the application's side of the bridge, because it is a client of the brokers.
func (r *appRun) strikeGroup(f appfault.Fault, m appfault.Member, report func(text string), end func()) {
	operator := rebalance.Operator{Brokers: r.addrs(appcluster.AdminPort), Dial: r.admin.Dial}
	go func() {
		defer r.bridge.Post(end)
		operator.Strike(r.t.Context(), f, m, func(text string) { r.bridge.Post(func() { report(text) }) })
	}()
}

// linkWatcher counts the bytes of one connection toward the faults. It also follows those of Setup, because Run may
// go on with that connection.
type linkWatcher struct {
	run     *appRun
	link    *bridge.Link
	traffic *traffic.Conn
}

func (r *appRun) watch(link *bridge.Link) bridge.Watcher {
	if strings.HasSuffix(link.Addr(), ":"+appcluster.RemotingPort) { // its first bytes look like Kafka's
		return linkWatcher{r, link, traffic.Unreadable()}
	}
	return linkWatcher{r, link, &traffic.Conn{}}
}

// Request implements bridge.Watcher.
func (w linkWatcher) Request(data []byte) {
	r := w.run
	r.checkSecurity(w.link, data)
	moments := w.traffic.Request(data)
	switch {
	case r.faults == nil:
		r.summary.SetupRequests++
		return
	case !r.faults.IsStopped():
		r.summary.ExposedRequests++
		r.faults.Count(w.link, moments, w.traffic.Member())
	}
	r.summary.Requests++
}

// Response implements bridge.Watcher.
func (w linkWatcher) Response(data []byte) {
	faults := w.run.faults
	if moments := w.traffic.Response(data); moments != 0 && faults != nil && !faults.IsStopped() {
		faults.Count(w.link, moments, appfault.Member{})
	}
}
