package sim

// EndSlowSyncs removes the tail from the latency of every disk's syncs. World.Calm leaves it, because it belongs to the
// world's configuration and not to its faults.
func EndSlowSyncs(w *World) { w.cfg.Disk.Sync.Tail = 0 }
