package cli

import (
	"strconv"

	"github.com/weirmq/weir/internal/units"
)

// ByteSize is a number of bytes that reads and prints like "1GiB".
type ByteSize int64

var byteUnits = []struct {
	name string
	n    ByteSize
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

func (b ByteSize) String() string {
	for _, u := range byteUnits {
		if b >= u.n && b%u.n == 0 {
			return strconv.FormatInt(int64(b/u.n), 10) + u.name
		}
	}
	return strconv.FormatInt(int64(b), 10)
}

// Type names the flag's value in --help.
func (b *ByteSize) Type() string { return "size" }

// Set reads what units.Size does.
func (b *ByteSize) Set(s string) error {
	n, err := units.Size(s)
	if err == nil {
		*b = ByteSize(n)
	}
	return err
}
