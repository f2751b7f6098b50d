package node_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/workload"
)

// cachedImage is a volume as read through the page cache.
type cachedImage struct{ *sim.Volume }

func (i cachedImage) Read(path string) ([]byte, error) {
	b, _ := i.LendCurrent(path)
	return b, nil
}

// loseNewestRecord zeroes the ring's block, or deletes the object, that holds the value.
func (r *rig) loseNewestRecord(value string) {
	v := r.m.Volume("wal")
	for _, path := range v.Files() {
		ring, _ := v.LendCurrent(path)
		at := bytes.Index(ring, []byte(value))
		if at >= 0 {
			require.True(r.t, v.Overwrite(path, int64(at/4096*4096), make([]byte, 4096)))
			return
		}
	}
	keys := r.w.Objects()
	i := slices.IndexFunc(keys, func(key string) bool {
		b, _ := r.w.Object(key)
		return bytes.Contains(b, []byte(value))
	})
	require.GreaterOrEqual(r.t, i, 0)
	r.w.DeleteObject(keys[i])
}

func TestALostWALTailIsDetectedOrDeclaredUnverifiable(t *testing.T) {
	for _, objects := range []bool{false, true} {
		for _, c := range []struct {
			name          string
			idle          time.Duration
			fate          sim.Fate
			lose          bool
			verdict, says string
		}{
			{"kill -9", 0, sim.KeepUnsynced, false, "clean:", ""},
			{"kill -9 and loss", 0, sim.KeepUnsynced, true, " finding", "offset range is offline"},
			{"power loss", 0, sim.LoseUnsynced, false, "unverified:", testTopic + "/0@5"},
			{"idle, power loss and loss", 1200 * time.Millisecond, sim.LoseUnsynced, true, " finding", "range is offline"},
		} {
			t.Run(fmt.Sprintf("%s, object WAL %v", c.name, objects), func(t *testing.T) {
				var log bytes.Buffer
				r := newRig(t, sim.Config{Seed: 1, Log: &log})
				r.change = func(c *node.Config) { c.ObjectWAL, c.UploadAge = objects, time.Hour }
				require.NoError(t, r.boot())
				r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
				all := r.produced(nil, 5)
				require.NoError(t, r.w.RunUntil(r.w.Now().Add(c.idle)))
				r.m.KillWith(c.fate)
				if c.lose {
					r.loseNewestRecord(all[4])
				}
				require.Contains(t, r.fsckVerdict(), c.verdict)

				require.NoError(t, r.boot())
				require.Contains(t, log.String(), c.says)
				require.Equal(t, c.verdict == "unverified:", strings.Contains(log.String(), "its end is unverified"))
				require.NotRegexp(t, "(WARN|ERROR).*unverified", log.String())
				if !c.lose {
					r.reads(r.produced(all, 1))
					return
				}
				r.client(func(c *client) error {
					_, err := c.produce(0, "must not get the lost record's offset")
					require.ErrorIs(t, err, codeError(56))
					return nil
				})
			})
		}
	}
}

// fsckVerdict returns the last line that fsck prints on the node's machine.
func (r *rig) fsckVerdict() string {
	o := fsck.Options{Node: cachedImage{r.m.Volume("node")}, Crashed: true}
	require.NoError(r.t, r.w.Do(r.m, func(h host.Host, _ *host.Scope) error {
		o.Boot = host.BootOf(h.Disk())
		return nil
	}))
	r.m.KillWith(sim.KeepUnsynced)
	var out strings.Builder
	report := fsck.Check(cachedImage{r.m.Volume("meta")}, cachedImage{r.m.Volume("wal")}, workload.BucketImage(r.w), o)
	require.NoError(r.t, report.Print(&out))
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	return lines[len(lines)-1]
}
