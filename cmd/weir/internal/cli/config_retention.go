package cli

import (
	"errors"
	"time"

	"github.com/weirmq/weir/internal/units"
)

const unlimited = "unlimited"

// RetentionAge is a positive duration that may begin with a number of days. Its zero value is unlimited.
type RetentionAge time.Duration

func (a *RetentionAge) Type() string { return "duration" }

func (a *RetentionAge) String() string {
	if *a == 0 {
		return unlimited
	}
	return time.Duration(*a).String()
}

func (a *RetentionAge) Set(s string) error {
	if s == unlimited || s == "-1" {
		*a = 0
		return nil
	}
	d, err := units.Duration(s)
	if err != nil || d < time.Millisecond {
		return errors.New("expected a duration from 1ms to 100000d, such as 12h, 7d or 1d12h, or unlimited")
	}
	*a = RetentionAge(d)
	return nil
}
