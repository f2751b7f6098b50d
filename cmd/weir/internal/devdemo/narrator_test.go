package devdemo

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestABrokerWithAnEarlierIDIsAnnouncedAsNew(t *testing.T) {
	n := narrator{spot: map[int]bool{1000: true}, former: map[int]bool{}}
	n.leave(1000)
	for _, c := range []struct {
		id, lost int
		want     string
	}{
		{1001, 0, "the autoscaler has added spot broker 1001"},
		{1001, 1000, "spot broker 1001 has replaced 1000"},
		{1000, 0, "the autoscaler has added a new spot broker, which takes the free id 1000"},
		{1000, 1000, "a new spot broker has replaced 1000, and takes the free id 1000"},
	} {
		require.Equal(t, c.want, describeJoin(c.id, c.lost, n.former[c.id]))
	}
}
