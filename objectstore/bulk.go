package objectstore

// IsBulk reports whether body has a method `Bulk() bool` that returns true. A bulk body holds new records, and its
// writer retries later when the store is full. A store of limited size refuses bulk bodies first, so that the small
// writes which lead to freeing space still succeed. A wrapper around a Body needs a method `Unwrap() Body`.
func IsBulk(body Body) bool {
	b, ok := bodyAs[interface{ Bulk() bool }](body)
	return ok && b.Bulk()
}

// IsReplacement reports whether body has a method `Replaces() bool` that returns true. Such a body holds records whose
// older copy will be deleted soon after, and its writer can wait for that. A store of limited size refuses it rather
// than give it the room of bulk bodies.
func IsReplacement(body Body) bool {
	b, ok := bodyAs[interface{ Replaces() bool }](body)
	return ok && b.Replaces()
}

// CanWait reports whether body has a method `CanWait() bool` that returns true. Nothing is held up by the put of such a
// body, so a store may slow it down in favour of other writes. The answer can change during the put.
func CanWait(body Body) bool {
	b, ok := bodyAs[interface{ CanWait() bool }](body)
	return ok && b.CanWait()
}

// bodyAs finds the first T among body and the bodies it wraps.
func bodyAs[T any](body Body) (T, bool) {
	found, ok := body.(T)
	if wrapper, wraps := body.(interface{ Unwrap() Body }); !ok && wraps {
		return bodyAs[T](wrapper.Unwrap())
	}
	return found, ok
}
