package wal

import "github.com/weirmq/weir/internal/host"

// CheckIdentity returns the error with which Open would refuse the file called name for its superblocks: it is missing,
// blank, corrupt, another WAL or an old copy. It writes nothing, so it can precede a step that cannot be undone.
func CheckIdentity(sc *host.Scope, h host.Host, vol host.Volume, name string, want Expect) error {
	l := &Log{h: h}
	err := l.openFiles(vol, name)
	if l.ring.w != nil {
		defer func() { _ = l.ring.close() }() // nothing was written
	}
	if err != nil {
		return err
	}
	found, err := l.readSlots(sc, name)
	if err != nil {
		return err
	}
	return checkIdentity(name, &found.newest, &want)
}
