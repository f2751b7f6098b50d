package stamp_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/internal/stamp"
)

const epoch, day = 1_800_000_000_000, 86_400_000

func TestOneWrongClockNeverMakesAStampOlderThanItsEvent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var clock stamp.Clock
		var seen stamp.Seen
		wallIsWrong := rapid.Bool().Draw(t, "wall is wrong")
		age, steady := int64(0), int64(0)
		for range 50 {
			pause := rapid.Int64Range(0, 5000).Draw(t, "pause")
			age += pause
			steady += pause
			wall := epoch + age
			if wallIsWrong {
				wall += rapid.SampledFrom([]int64{0, 0, 300, -300, day, -day}).Draw(t, "error")
			} else {
				steady += rapid.Int64Range(-pause, pause).Draw(t, "drift")
			}
			require.LessOrEqual(t, wall-clock.Read(wall, steady).Correct(2*epoch, &seen), age)
		}
	})
}

func TestAStampFromAClockThatWasAheadAgesFromItsFirstSight(t *testing.T) {
	for _, every := range []int64{7, 5000} {
		var clock stamp.Clock
		var wrong, right stamp.Seen
		for age := int64(0); age < 100_000; age += every {
			wall := epoch + age
			if age < 50_000 {
				wall += day
			}
			now := clock.Read(wall, age)
			require.InDelta(t, age, wall-now.Correct(epoch+day, &wrong), float64(every))
			if age >= 50_000 {
				require.EqualValues(t, epoch, now.Correct(epoch, &right))
			}
		}
	}
}

func TestAWatchStartsAgainWithANewStamp(t *testing.T) {
	var clock stamp.Clock
	var w stamp.Watch
	require.EqualValues(t, epoch, w.Correct(clock.Read(epoch, 0), epoch+day))
	later := clock.Read(epoch+9000, 9000)
	require.EqualValues(t, epoch, w.Correct(later, epoch+day))
	require.EqualValues(t, epoch+9000, w.Correct(later, epoch+day+1))
}
