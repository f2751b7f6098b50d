package node_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/controller/health"
)

// sameSize returns an offset below end whose object is as large as that of an earlier offset, and both objects.
func (r lossRig) sameSize(end int) (offset int, own, other []byte) {
	bySize := map[int][]byte{}
	for offset := range end {
		own, _ := r.w.Object(r.keysWith("0" + lossValue(offset))[0])
		if other := bySize[len(own)]; other != nil {
			return offset, slices.Clone(own), other
		}
		bySize[len(own)] = own
	}
	require.FailNow(r.t, "all objects differ in size", "%v", slices.Sorted(maps.Keys(bySize)))
	return 0, nil, nil
}

func TestAnObjectWithAnothersContentIsALossWhoeverNoticesIt(t *testing.T) {
	const footerSize = 80
	for name, c := range map[string]struct {
		kept  int // bytes at the end that stay
		scrub bool
	}{
		"the scrub":                      {0, true},
		"a consumer":                     {0, false},
		"the scrub, with its own footer": {footerSize, true},
		"a consumer, with its footer":    {footerSize, false},
	} {
		for _, accept := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", accept ", accept), func(t *testing.T) {
				r := lossRig{newTableRig(t, 1, 1, false, broker.Merge{})}
				if c.scrub {
					r = newLossRig(r.tableRig)
				}
				r.upload(6)
				offset, own, other := r.sameSize(6)
				key := r.keysWith("0" + lossValue(offset))[0]
				r.w.PutObject(key, slices.Concat(other[:len(other)-c.kept], own[len(own)-c.kept:]))
				r.crash()
				if !c.scrub {
					r.retry(0, "fetch", func(k *client) error {
						_, err := k.do(fetchRequest(0, int64(offset)))
						return err
					})
				}
				r.await(health.DataLoss)
				var want []int64
				if accept {
					require.NotEmpty(t, r.accept().Accepted)
					want = []int64{int64(offset)}
				} else {
					r.w.PutObject(key, own)
				}
				r.pass(10 * time.Second)
				require.Equal(t, want, r.missing(0))
				r.pass(40 * time.Second)
				require.Empty(t, r.lost())
				r.requireConsistent()
			})
		}
	}
}
