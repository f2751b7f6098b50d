package spec

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACopyShowsOneMoment(t *testing.T) {
	const asked, answered = 10, 20
	for _, c := range []struct {
		name               string
		sent, acknowledged Time // of the record that the copy has, and of the one that it lacks
		want               Promise
	}{
		{name: "concurrent records", sent: 12, acknowledged: 15},
		{"a record from before the request is missing", 5, 9, AckedDurable},
		{"a record is from after the answer", 21, 30, NothingMadeUp},
		{"a record is there without an earlier one", 15, 12, AckOrder},
	} {
		var m Moment
		m.Has(1, 1)
		m.Has(2, c.sent)
		m.Lacks(3, 99)
		m.Lacks(4, c.acknowledged)
		var got Promise
		if v := m.Between(asked, answered); v != nil {
			got = v.Promise
		}
		require.Equal(t, c.want, got, c.name)
	}
}
