package objectstore

// IsBulk reports whether body has a method `Bulk() bool` that returns true. A bulk body holds new records, and its
// writer retries later when the store is full. A store of limited size refuses bulk bodies first, so that the small
// writes which lead to freeing space still succeed. A wrapper around a Body needs a method `Unwrap() Body`.
func IsBulk(body Body) bool {
	b, ok := bodyAs[interface{ Bulk() bool }](body)
	return ok && b.Bulk()
}

// bodyAs finds the first T among body and the bodies it wraps.
func bodyAs[T any](body Body) (T, bool) {
	found, ok := body.(T)
	if wrapper, wraps := body.(interface{ Unwrap() Body }); !ok && wraps {
		return bodyAs[T](wrapper.Unwrap())
	}
	return found, ok
}
