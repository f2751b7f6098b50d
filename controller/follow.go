package controller

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// following asks the raft task for entries.
type following struct {
	after, max uint64
	future     host.Future[[]*raftpb.Entry] // nil: the log begins later …
	base       uint64                       // … and a snapshot should include this index
}

const (
	followBytes = 1 << 20
	followMax   = 16 << 20
	partBytes   = 1 << 20
)

// serveFollow answers with what is applied behind an index, as soon as there is something.
func (c *Controller) serveFollow(sc *host.Scope, req []byte) ([]byte, error) {
	q, err := api.DecodeFollow(req)
	if err != nil {
		return nil, err
	}
	if q.Offset > 0 {
		return c.servePart(sc, q.Snapshot, q.Offset, 0)
	}
	applied, err := c.Wait(sc, q.After, c.h.Now().Add(q.Wait)+1)
	if errors.Is(err, host.ErrTimeout) && sc.Err() == nil {
		return api.FollowAnswer{Applied: c.Status().Applied}.Encode(), nil
	}
	if err != nil {
		return nil, err
	}
	most := min(max(uint64(q.MaxBytes), 1), followMax)
	if q.MaxBytes == 0 {
		most = followBytes
	}
	f := &following{after: q.After, max: most}
	f.future.Init(c.h)
	if err := c.queue.Push(sc, event{follow: f}); err != nil {
		return nil, c.gone(err)
	}
	list, err := f.future.Wait(sc, 0)
	if err != nil {
		return nil, err
	}
	if list == nil {
		probe.Hit(probe.ControllerFollowSnapshot)
		return c.servePart(sc, 0, 0, f.base)
	}
	return api.FollowAnswer{Applied: applied, Entries: exportEntries(list)}.Encode(), nil
}

// exportEntries strips what only Raft and the proposer need.
func exportEntries(list []*raftpb.Entry) []api.Entry {
	var entries []api.Entry
	for _, e := range list {
		x := api.Entry{Index: e.GetIndex(), Term: e.GetTerm()}
		switch {
		case e.GetType() != raftpb.EntryNormal:
			x.Kind = api.EntryMembers
		case len(e.GetData()) > 0:
			x.Kind, x.Command = api.EntryCommand, e.GetData()[proposalHeader:]
		}
		entries = append(entries, x)
	}
	return entries
}

// entries gives f what is applied behind f.after.
func (c *Controller) entries(f *following) {
	if f.after < c.st.base {
		f.base = c.disk.snapIndex
		f.future.Complete(nil, nil)
		return
	}
	list, err := []*raftpb.Entry{}, error(nil)
	if f.after < c.applied {
		list, err = c.st.Entries(f.after+1, c.applied+1, f.max)
	}
	f.future.Complete(list, err)
}

// part is a piece of a snapshot of what was applied: of the one at index if it is still there, else of another one from
// its beginning. The last one is kept for those who ask for the rest, and for whoever comes while the log still has
// what follows it, which is from base on: to encode metadata takes long. The caller holds c.encoding.
func (c *Controller) part(index, offset, base uint64) []byte {
	c.mu.Lock()
	p, newest := c.kept, c.newest
	c.mu.Unlock()
	if index == 0 || index != p.Index || offset > p.Total {
		offset = 0
		if p.Index == 0 || p.Index < base {
			p = newest
		}
		if p.Index == 0 || p.Index < base {
			state := c.cloneState()
			p.Index, _ = state.Index()
			p.Data = state.Snapshot()
			p.Total = uint64(len(p.Data))
		}
	}
	c.mu.Lock()
	c.kept = p
	at, _ := c.state.Index()
	c.mu.Unlock()
	p.Offset = offset
	p.Data = p.Data[offset:min(p.Total, offset+partBytes)]
	return api.FollowAnswer{Applied: at, Part: p}.Encode()
}

// servePart calls part for one broker at a time, so that brokers that start together share one encoding.
func (c *Controller) servePart(sc *host.Scope, index, offset, base uint64) ([]byte, error) {
	if err := c.encoding.Acquire(sc, 1); err != nil {
		return nil, err
	}
	defer c.encoding.Release(1)
	return c.part(index, offset, base), nil
}
