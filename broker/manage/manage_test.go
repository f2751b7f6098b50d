package manage

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMergedPagesHaveEachRowOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		var want, got []Queue
		for i := range rng.IntN(60) {
			want = append(want, Queue{Queue: fmt.Sprintf("Q%02d", i)})
		}
		for r := (&Request{Limit: 1 + rng.IntN(9), Search: "q"}); ; {
			brokers := []*Pager[Queue]{NewPager[Queue](r), NewPager[Queue](r), NewPager[Queue](r)}
			used := 1 + rng.IntN(len(brokers))
			for _, i := range rng.Perm(len(want)) {
				brokers[rng.IntN(used)].Add(want[i], want[i].Queue)
			}
			all := NewPager[Queue](r)
			for _, b := range brokers {
				b.Add(Queue{Queue: "other"}, "other")
				all.Merge(b.Page())
			}
			page := all.Page()
			require.Equal(t, len(want), page.Total)
			require.Len(t, page.Rows, min(r.Limit, len(want)-len(got)))
			got = append(got, page.Rows...)
			require.Equal(t, len(got) == len(want), page.Next == "")
			if page.Next == "" {
				break
			}
			r.After = page.Next
		}
		require.Equal(t, want, got)
	}
}

func FuzzManageMessages(f *testing.F) {
	f.Add([]byte(`{"op":"redrive","name":"dead","limit":3,"ends":[7]}`))
	f.Add([]byte(`{"error":{"code":"denied","text":"no"},"result":{"rows":[{"client":"a"}]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = DecodeResponse[Page[Session]](data) // it must not panic
		r, err := DecodeRequest(data)
		if err != nil || len(r.Encode()) > RequestBytesMax {
			return
		}
		again, err := DecodeRequest(r.Encode())
		require.NoError(t, err)
		require.Equal(t, r.Encode(), again.Encode())
	})
}
