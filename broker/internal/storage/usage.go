package storage

// WALUsage returns the bytes that the broker's WAL holds and the bytes at which it is full.
//
// An object WAL has no fixed size. It is full when its pending records reach the limit of backpressure, or when it has
// as many objects as it may, so its capacity is the smaller of that limit and that many objects of the current size.
func (own *Storage) WALUsage() (used, capacity int64) {
	objects, ok := own.Log.(*objectLog)
	if !ok {
		s := own.Log.Stats()
		return s.Used, s.Capacity
	}
	u := objects.Usage()
	capacity = own.maxPendingBytes()
	if u.Objects > 0 {
		capacity = min(capacity, u.Bytes*int64(u.MaxObjects)/int64(u.Objects))
	}
	return u.Bytes, max(capacity, u.Bytes)
}

// maxPendingBytes is stream.Config.MaxPendingBytes for the broker's object WAL.
func (own *Storage) maxPendingBytes() int64 {
	return int64(own.cfg.Slabs.Slabs()) * int64(own.cfg.Slabs.SlabBytes()) / 4 * 3
}

// ReadBackBytes returns the memory that holds objects of the broker's own object WAL and of those that it recovers.
func (own *Storage) ReadBackBytes() int64 { return own.readBack.Load() }
