package main

import (
	"errors"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/units"
)

const unlimited = "unlimited"

func retentionFlags(f *pflag.FlagSet, r *broker.Retention) {
	f.Var((*retentionAge)(&r.Age), "retention",
		"how long to keep records, such as 12h or 7d, in all topics that do not set retention.ms")
	f.Var((*retentionSize)(&r.Bytes), "retention-bytes",
		"how much to keep per partition, such as 10GiB, in all topics that do not set retention.bytes")
}

// retentionAge is a positive duration that may begin with a number of days. Its zero value is unlimited.
type retentionAge time.Duration

func (a *retentionAge) Type() string { return "duration" }

func (a *retentionAge) String() string {
	if *a == 0 {
		return unlimited
	}
	return time.Duration(*a).String()
}

func (a *retentionAge) Set(s string) error {
	if s == unlimited || s == "-1" {
		*a = 0
		return nil
	}
	d, err := units.Duration(s)
	if err != nil || d < time.Millisecond {
		return errors.New("expected a duration from 1ms to 100000d, such as 12h, 7d or 1d12h, or unlimited")
	}
	*a = retentionAge(d)
	return nil
}

// retentionSize is a positive number of bytes. Its zero value is unlimited.
type retentionSize int64

func (b *retentionSize) Type() string { return "size" }

func (b *retentionSize) String() string {
	if *b == 0 {
		return unlimited
	}
	return byteSize(*b).String()
}

func (b *retentionSize) Set(s string) error {
	var size byteSize
	if s != unlimited && s != "-1" && (size.Set(s) != nil || size == 0) {
		return errors.New("expected a size above 0, such as 512MiB or 10GiB, or unlimited")
	}
	*b = retentionSize(size)
	return nil
}
