package zone

// Split divides a quantity by where the other end of a connection is: in the node's own zone or in another. It is
// unknown if either end has no zone.
type Split[T any] struct {
	Same    T `json:"same"`
	Other   T `json:"other"`
	Unknown T `json:"unknown"`
}

// Between returns the part for a connection between two zones.
func (s *Split[T]) Between(own, peer string) *T {
	switch {
	case own == "" || peer == "":
		return &s.Unknown
	case own == peer:
		return &s.Same
	}
	return &s.Other
}

// All yields the parts with their names.
func (s *Split[T]) All(yield func(string, T) bool) {
	_ = yield("same", s.Same) && yield("other", s.Other) && yield("unknown", s.Unknown)
}

// Clients counts a broker's clients of all protocols. Bytes exclude the overhead of TLS and TCP.
type Clients struct {
	Connections int64 `json:"connections"` // open now
	In          int64 `json:"in"`          // bytes from them, since the start of the broker's epoch
	Out         int64 `json:"out"`
}
