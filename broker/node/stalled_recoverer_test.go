package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// troubleRecoverers applies decide to the requests for the lost WAL, and returns the brokers that have sent any.
func (x *takeover) troubleRecoverers(decide func(q request, isFirst bool) mishap) *[]*peer {
	var recoverers []*peer
	x.decide = func(q request) mishap {
		if !x.isForLostWAL(q) {
			return mishap{}
		}
		if !slices.Contains(recoverers, q.from) {
			recoverers = append(recoverers, q.from)
		}
		return decide(q, q.from == recoverers[0])
	}
	return &recoverers
}

func TestARecovererThatCannotUseTheStoreIsReplacedInSeconds(t *testing.T) {
	for name, c := range map[string]struct {
		kind, op string
		mishap
	}{
		"no response":                {"object", "", hungRequest},
		"a WAL store that refuses":   {"separate", "", refusedRequest},
		"zonal stores, but no write": {"zonal", "PUT", refusedRequest},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTakeover(t, c.kind, 5)
			recoverers := x.troubleRecoverers(func(q request, isFirst bool) mishap {
				if isFirst && strings.HasPrefix(q.op, c.op) {
					return c.mishap
				}
				return mishap{}
			})
			served := x.failover().served
			t.Logf("served after %v", served)
			require.Less(t, served, 12*time.Second)
			require.Len(t, *recoverers, 2)
		})
	}
}

func isUpload(q request) bool { return q.op == "PUT" && strings.HasPrefix(q.task, "stream.") }

func TestARecovererThatCannotUploadIsReplacedInSeconds(t *testing.T) {
	for name, c := range map[string]struct {
		kind string
		mishap
		replaced bool
	}{
		"no response":              {"volume", hungRequest, true},
		"a refusal":                {"object", refusedRequest, true},
		"a refusal after the body": {"volume", mishap{refused: true, sending: time.Millisecond}, true},
		"a slow link":              {"object", mishap{sending: 40 * time.Second}, false},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTakeover(t, c.kind, 5, func(nodes *crowd) {
				for _, p := range nodes.list {
					p.stores = stores{} // which would put off all uploads
					p.cfg.UploadAge = 10 * time.Second
				}
			})
			x.kill(x.lost)
			x.decide = func(q request) mishap { return refusedRequest.onlyIf(isUpload(q)) } // until the recoverer is known
			var first metadata.WAL
			x.await("the WAL has a recoverer", func() bool {
				first, _ = x.lostWAL()
				return first.Held && first.Holder != x.lost.id
			})
			x.decide = func(q request) mishap { return c.onlyIf(q.from.id == first.Holder && isUpload(q)) }
			took := x.measure(func() bool {
				x.produce(x.other, 0, "load")
				x.produce(x.other, 2, "load")
				x.pass(time.Second)
				return x.released()
			})
			require.Less(t, took.served, 2*time.Second)
			last, _ := x.lostWAL()
			require.Equal(t, c.replaced, last.Generation > first.Generation)
			require.Equal(t, c.replaced, took.finished < 30*time.Second, "released after %v", took.finished)
		})
	}
}

func TestASlowRecovererKeepsTheWAL(t *testing.T) {
	x := newTakeover(t, "object", 200)
	recoverers := x.troubleRecoverers(func(request, bool) mishap { return mishap{delay: 3 * time.Second} })
	require.Greater(t, x.failover().served, 25*time.Second)
	require.Len(t, *recoverers, 1)
}

func TestARecoveryEndsSoonAfterAnOutageForAllBrokers(t *testing.T) {
	const outage = 45 * time.Second
	x := newTakeover(t, "object", 5)
	end := x.w.Now().Add(outage)
	x.troubleRecoverers(func(request, bool) mishap { return mishap{refused: x.w.Now() < end} })
	served := x.failover().served
	require.Greater(t, served, outage)
	require.Less(t, served, outage+3*time.Second)
}

// volumeTrouble affects the first broker that opens a volume once it is armed.
type volumeTrouble struct {
	attach, read time.Duration // added to each
	err          error         // of each attach

	armed      bool
	recoverers []*peer
}

type troubledDiskHost struct {
	troubledHost
	trouble *volumeTrouble
}

func (h troubledDiskHost) Disk() host.Disk { return troubledDisk{h.Host.Disk(), h} }

type troubledDisk struct {
	host.Disk
	h troubledDiskHost
}

func (d troubledDisk) Volume(sc *host.Scope, name string) (host.Volume, error) {
	trouble := d.h.trouble
	vol, err := d.Disk.Volume(sc, name)
	if err != nil || !trouble.armed || sc.TaskName() != "broker.recover.wal" {
		return vol, err
	}
	trouble.recoverers = slices.Compact(append(trouble.recoverers, d.h.p))
	if d.h.p != trouble.recoverers[0] {
		return vol, nil
	}
	if err := d.h.Sleep(sc, trouble.attach); err != nil {
		return nil, err
	}
	return slowVolume{vol, d.h}, trouble.err
}

type slowVolume struct {
	host.Volume
	h troubledDiskHost
}

func (v slowVolume) Open(path string, flag host.Flag) (host.File, error) {
	file, err := v.Volume.Open(path, flag)
	if err != nil || strings.HasSuffix(path, ".fence") {
		return file, err
	}
	return slowFile{file, v.h}, nil
}

type slowFile struct {
	host.File
	h troubledDiskHost
}

func (f slowFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.h.Sleep(nil, f.h.trouble.read); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}

func TestTheRecovererOfAVolumeIsReplacedOnlyIfItGetsNowhere(t *testing.T) {
	for name, c := range map[string]struct {
		trouble  volumeTrouble
		replaced bool
	}{
		"each attach fails":    {volumeTrouble{err: sim.ErrZone}, true},
		"a read hangs":         {volumeTrouble{read: time.Hour}, true},
		"an attach takes 30 s": {volumeTrouble{attach: 30 * time.Second}, false},
		"each read takes 1.5s": {volumeTrouble{read: 1500 * time.Millisecond}, false},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTakeover(t, "volume", 2, func(nodes *crowd) {
				wrap := nodes.wrapHost
				nodes.wrapHost = func(p *peer, h host.Host) host.Host {
					return troubledDiskHost{wrap(p, h).(troubledHost), &c.trouble}
				}
			})
			c.trouble.armed = true
			served := x.failover().served
			require.Equal(t, c.replaced, len(c.trouble.recoverers) > 1)
			require.Equal(t, c.replaced, served < 12*time.Second, "served after %v", served)
			require.NoError(t, x.w.RunUntil(x.w.Now().Add(10*time.Second)))
			require.LessOrEqual(t, len(c.trouble.recoverers), 2, "a replaced recoverer has attached the volume again")
		})
	}
}
