package access

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/internal/host"
)

// Right is an operation on a resource.
type Right struct {
	Operation acl.Operation
	Type      acl.ResourceType
	Name      string
}

// ReadTopic returns the right to read a topic resource.
func ReadTopic(name string) Right { return Right{acl.Read, acl.Topic, name} }

// WriteTopic returns the right to write to a topic resource.
func WriteTopic(name string) Right { return Right{acl.Write, acl.Topic, name} }

// ReadGroup returns the right to be a member of a group.
func ReadGroup(name string) Right { return Right{acl.Read, acl.Group, name} }

// Recheck is Authorize for work that has waited, or whose request has ended. It also fails if the client's user, access
// key or tenant has been deleted since.
func (c *Client) Recheck(request string, rights ...Right) error {
	if err := c.CheckStanding(); err != nil {
		return err
	}
	for _, r := range rights {
		if err := c.Authorize(request, r.Operation, r.Type, r.Name); err != nil {
			return err
		}
	}
	return nil
}

// Watch calls revoke once, as soon as Recheck fails. It is for what a client holds without further requests, such as
// its place in a group. revoke runs in a task of its own, so the caller may hold any lock. If the watch was revoked
// just before stop, revoke may still run after stop has returned. stop may be called more than once.
func (c *Client) Watch(request string, revoke func(*host.Scope, error), rights ...Right) (stop func()) {
	all := &c.control.watches
	w := &watch{client: c, request: request, rights: rights, revoke: revoke}
	all.add(w)
	all.check(w) // after add, so that a concurrent change is seen either here or by follow
	return func() { all.remove(w) }
}

type watch struct {
	number  uint64 // in the order of arrival
	client  *Client
	request string
	rights  []Right
	revoke  func(*host.Scope, error)
}

// rightsVersion changes with the ACLs, tenants, users and access keys.
type rightsVersion struct{ acls, users uint64 }

// watches is the open calls of Client.Watch on one broker. Any task adds and removes them, and the task that follows
// the metadata checks all after each change of rights, so they cost no time in between. Only the task that removes a
// watch may revoke it. No other lock is taken under mu.
type watches struct {
	sup     *supervisor.Supervisor
	checked rightsVersion // used by follow only

	mu    host.Mutex // guards the fields below
	open  map[uint64]*watch
	added uint64
}

func (ws *watches) init(sup *supervisor.Supervisor) {
	ws.sup = sup
	ws.open = map[uint64]*watch{}
	ws.mu.Init(sup.Host)
}

func (ws *watches) add(w *watch) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.added++
	w.number = ws.added
	ws.open[w.number] = w
}

func (ws *watches) remove(w *watch) (wasOpen bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	_, wasOpen = ws.open[w.number]
	delete(ws.open, w.number)
	return wasOpen
}

func (ws *watches) list() []*watch {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return slices.SortedFunc(maps.Values(ws.open), func(a, b *watch) int { return cmp.Compare(a.number, b.number) })
}

func (ws *watches) check(w *watch) {
	denial := w.client.Recheck(w.request, w.rights...)
	if denial != nil && ws.remove(w) {
		ws.sup.Host.Go(ws.sup.Root, "broker.revoke", func(sc *host.Scope) { w.revoke(sc, denial) })
	}
}

// follow checks every watch if rights have changed since its last call.
func (ws *watches) follow(now rightsVersion) {
	if now == ws.checked {
		return
	}
	ws.checked = now
	for _, w := range ws.list() {
		ws.check(w)
	}
}
