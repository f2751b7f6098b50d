//go:build integration && kafka

package messaging

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

var (
	seeds     = flag.Uint64("seeds", 8, "how many seeds each history runs")
	peersOnly = flag.Bool("peers-only", false, "compare each peer with itself instead of weir")
	patience  = flag.Duration("patience", 30*time.Second, "how long a delivery may take before it counts as missing")
)

var walKinds = []string{"volume", "object"}

const randomSteps = 80

// history is one run of a seed on one server. It notes only what the service's guarantees fix, and its choices depend
// only on the seed and on what it has noted.
type history struct {
	*rand.Rand
	t         *testing.T
	addr      string
	name      string   // unique on the server
	got, want []string // want is nil in the peer's first run
}

// compareHistories runs each seed of each script on the peer, and then requires the same notes of weir.
func compareHistories(t *testing.T, protocol string, peer server, scripts map[string]func(*history)) {
	subjects := map[string]string{}
	if *peersOnly {
		subjects["again"] = peer.addr
	} else {
		for _, wal := range walKinds {
			s := standalone.Start(t, weirBinary, "--memory", "1GiB", "--wal", wal,
				"--"+protocol+"-listen", "127.0.0.1:0")
			subjects[wal] = s.Addr(protocol)
		}
	}
	for name, script := range scripts {
		for seed := range *seeds {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				t.Parallel()
				want := play(t, peer.addr, seed, script, nil)
				for subject, addr := range subjects {
					t.Run(subject, func(t *testing.T) { play(t, addr, seed, script, want) })
				}
			})
		}
	}
}

func play(t *testing.T, addr string, seed uint64, script func(*history), want []string) []string {
	_, name, _ := strings.Cut(t.Name(), "/")
	h := &history{
		Rand: rand.New(rand.NewPCG(seed, 0)), t: t, addr: addr, name: strings.ReplaceAll(name, "/", "-"), want: want,
	}
	defer func() {
		if t.Failed() || (want == nil && testing.Verbose()) {
			t.Logf("the history so far:\n%s", strings.Join(h.got, "\n"))
		}
	}()
	script(h)
	h.notef("end")
	return h.got
}

func (h *history) agrees(note string) bool { return h.want == nil || h.want[len(h.got)] == note }

// notef ends the history at its first difference from the peer's.
func (h *history) notef(format string, args ...any) {
	note := fmt.Sprintf(format, args...)
	if !h.agrees(note) {
		h.t.Fatalf("note %d differs:\n got: %s\npeer: %s", len(h.got), note, h.want[len(h.got)])
	}
	h.got = append(h.got, note)
}

// noteEventually is for what a server may show late.
func (h *history) noteEventually(observe func() string) {
	var note string
	eventually(func() bool {
		note = observe()
		return h.agrees(note)
	})
	h.notef("%s", note)
}

func eventually(done func() bool) bool {
	deadline := time.Now().Add(*patience)
	for pause := 2 * time.Millisecond; !done(); pause += pause / 2 {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}
