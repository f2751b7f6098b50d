package objectstore

// IsBulk reports whether body has a method `Bulk() bool` that returns true. A bulk body holds new records, and its
// writer retries later when the store is full. A store of limited size refuses bulk bodies first, so that the small
// writes which lead to freeing space still succeed. A wrapper around a Body must forward the method.
func IsBulk(body Body) bool {
	b, ok := body.(interface{ Bulk() bool })
	return ok && b.Bulk()
}
