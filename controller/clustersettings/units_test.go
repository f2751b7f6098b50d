package clustersettings

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEverySettingReadsWhatItWrites(t *testing.T) {
	for id := range count {
		s := Table[id]
		for _, want := range []int64{s.Min, s.Default, s.Max} {
			got, ok := s.ParseText(s.Text(want))
			require.True(t, ok, "%s=%s", s.Name, s.Text(want))
			require.Equal(t, want, got, s.Name)
			got, err := s.ParseFlag(s.Format(want))
			require.NoError(t, err, s.Flag)
			require.Equal(t, want, got, s.Flag)
		}
	}
}

func TestTheFinestDynamicUnitWinsOverTheFlags(t *testing.T) {
	flags := Defaults()
	flags[Retention] = 7
	dynamic := Dynamic{
		{Key: "log.retention.ms", Value: "5"}, {Key: "log.retention.minutes", Value: "-1"},
		{Key: "log.retention.hours", Value: "2"},
	}
	for i, want := range []int64{5, Unlimited, 2 * hour, 7} {
		require.Equal(t, want, Derive(flags, dynamic[i:]).Values[Retention])
	}
}

func FuzzParse(f *testing.F) {
	for id := range count {
		f.Add(uint8(id), "1")
	}
	f.Fuzz(func(t *testing.T, id uint8, text string) {
		s := Table[ID(id)%count]
		if value, ok := s.ParseText(text); ok {
			require.True(t, s.Min <= value && value <= s.Max, "%s=%d", s.Name, value)
		}
		if value, err := s.ParseFlag(text); err == nil {
			require.True(t, s.Min <= value && value <= s.Max, "--%s=%d", s.Flag, value)
		}
	})
}
