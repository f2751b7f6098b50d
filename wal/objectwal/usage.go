package objectwal

// Usage is what a log has in the store above its trim position.
type Usage struct {
	Bytes      int64
	Objects    int
	MaxObjects int // see Config.Objects
}

// Usage returns the size of the durable objects that are not trimmed. Unlike Stats, it counts their real bytes.
func (l *Log) Usage() Usage {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := Usage{Objects: len(l.objects), MaxObjects: l.cfg.Objects}
	for i := range l.objects {
		u.Bytes += int64(l.objects[i].length)
	}
	return u
}
