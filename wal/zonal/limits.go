package zonal

import (
	"errors"
	"math"
)

// Limits say which objects go to the zonal stores, and how much of the request budget they use. A token of that budget
// is the price of one PUT to the bucket. The zero value means DefaultLimits.
type Limits struct {
	MaxObjectBytes int     // larger objects go to the bucket
	CommitTokens   float64 // the price of the two PUT requests of one object
	TokensPerMiB   float64 // the price of uploading a MiB twice
}

// DefaultLimits follow the list prices of S3 and S3 Express One Zone. An object of 448 KiB costs the same in both.
func DefaultLimits() Limits {
	return Limits{MaxObjectBytes: 448 << 10, CommitTokens: 0.45, TokensPerMiB: 1.25}
}

// maxLimitBytes bounds Limits.MaxObjectBytes. The writer copies each zonal object in flight, and reads it back whole.
const maxLimitBytes = 4 << 20

// Validate returns an error that names the limit that is out of range.
func (l Limits) Validate() error {
	price := func(tokens float64) bool { return tokens >= 0 && !math.IsInf(tokens, 0) }
	switch {
	case l == Limits{}:
		return nil
	case l.MaxObjectBytes < 1 || l.MaxObjectBytes > maxLimitBytes:
		return errors.New("the size of the largest zonal object must be between 1 byte and 4 MiB")
	case !price(l.CommitTokens) || !price(l.TokensPerMiB):
		return errors.New("the prices of zonal commits must be numbers that are not negative")
	}
	return nil
}

func (l Limits) orDefault() Limits {
	if l == (Limits{}) {
		return DefaultLimits()
	}
	return l
}

func (l Limits) tokens(size int) float64 {
	return l.CommitTokens + l.TokensPerMiB*float64(size)/(1<<20)
}
