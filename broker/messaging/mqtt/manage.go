package mqtt

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// listedFiltersMax is how many of a session's filters a listing shows, which bounds the size of a row.
const listedFiltersMax = 3

// SessionResource returns the name of the ACL group resource that controls access to a client identifier's session.
func SessionResource(n tenant.Namespace, clientID string) string {
	return string(n) + acl.MQTTPrefix + clientID
}

// Sessions lists and deletes stored sessions for operators. The caller checks permissions.
type Sessions struct{ s *Server }

// Sessions returns the operator's view.
func (s *Server) Sessions() Sessions { return Sessions{s} }

// Partitions returns how many partitions the cluster stores sessions in.
func (v Sessions) Partitions() int {
	if t := v.s.owner.router.Topic(); t != nil {
		return len(t.Partitions)
	}
	return 0
}

// List returns a page of the sessions in the partitions that this broker leads, and how many partitions it has read. It
// leaves out the sessions for which visible returns false. visible runs under a partition's lock, so it must not block.
func (v Sessions) List(
	r *manage.Request, visible func(n tenant.Namespace, clientID string) bool,
) (_ manage.Page[manage.Session], partitions int) {
	pager := manage.NewPager[manage.Session](r)
	matches := func(sub mqttsession.Subscription) bool { return pager.Matches(sub.Filter) }
	add := func(n tenant.Namespace, clientID string, s *mqttsession.Session) {
		row := manage.Session{Client: clientID, Tenant: n.Name()}
		// The first two cases skip a session that the request excludes or the caller may not see. The third lists it if the
		// search matches its client identifier or one of its filters.
		switch {
		case r.Tenant != "" && r.Tenant != row.Tenant, r.Name != "" && r.Name != clientID:
		case r.State != "" && r.State != stateOf(s), !visible(n, clientID):
		case pager.Matches(clientID) || slices.ContainsFunc(s.Subscriptions, matches):
			pager.AddLazily(row.Key(), func() manage.Session { return describeSession(row, s) })
		}
	}
	for _, p := range v.s.owner.router.Open() {
		if p.Do(func() { p.store.Each(add) }) == nil {
			partitions++
		}
	}
	return pager.Page(), partitions
}

func stateOf(s *mqttsession.Session) manage.State {
	if s.Holder == (mqttsession.Holder{}) {
		return manage.Disconnected
	}
	return manage.Connected
}

func describeSession(row manage.Session, s *mqttsession.Session) manage.Session {
	row.State = stateOf(s)
	row.Subscriptions = len(s.Subscriptions)
	row.InFlight = len(s.Progress.Flights)
	row.Filters = make([]string, min(len(s.Subscriptions), listedFiltersMax))
	for i := range row.Filters {
		row.Filters[i] = fmt.Sprintf("%.100s", s.Subscriptions[i].Filter)
	}
	if row.State == manage.Connected {
		row.Broker = new(s.Holder.ID)
	} else {
		row.Since = new(s.OfflineAt)
		row.Expires = new(s.OfflineAt + 1000*int64(s.Expiry)) // Expiry is in seconds, and the times in milliseconds
	}
	return row
}

var errSessionContended = errors.New("a client keeps taking the session; deny it with an ACL first")

// Delete ends a session and closes its connection. It acts like a client that connects with a clean start and
// disconnects at once, and tries again while a real client takes the session in between.
func (v Sessions) Delete(sc *host.Scope, n tenant.Namespace, clientID string) error {
	for delays := retryDelays(); ; {
		err := v.tryDelete(sc, mqttsession.Key(n, clientID))
		if !errors.Is(err, errSessionContended) || delays.Wait(sc, v.s.h) != nil {
			return err
		}
	}
}

// tryDelete takes the session under a made-up connection, the holder, with the commands that a real one sends:
//
//	Prepare     gets a ticket, which permits one Connect, and names the current connection, which is then closed
//	Connect     replaces the session with an empty one, unless another client has got a newer ticket
//	Disconnect  ends that empty session; see release
func (v Sessions) tryDelete(sc *host.Scope, key string) error {
	s, member := v.s, v.s.deps.Member
	self := mqttsession.Broker{ID: member.NodeID, Epoch: member.Epoch}
	holder := mqttsession.Holder{Broker: self, Conn: s.lastConn.Add(1)}
	prepared, err := s.owner.call(sc, &mqttsession.Command{Kind: mqttsession.Prepare, Client: key, Holder: holder})
	if err != nil {
		return err
	}
	if s.evict(sc, key, prepared.Previous) != nil {
		s.evictLater(key, prepared.Previous)
	}
	taken, err := s.owner.call(sc, &mqttsession.Command{
		Kind: mqttsession.Connect, Client: key, Holder: holder, Sequence: prepared.Ticket, Clean: true,
	})
	s.evictLater(key, taken.Previous)
	// NoTicket means that a client has prepared its own Connect since. The verdict Full counts as success: the old session
	// is then gone already, because only a new session is refused for lack of room.
	if taken.Verdict == mqttsession.NoTicket {
		err = errSessionContended
	}
	return cmp.Or(err, v.release(sc, key, holder)) // even after an error, because the Connect may have been logged
}

// release disconnects the holder that tryDelete has made up, which ends its empty session. After an error it keeps
// trying in the background for evictTimeout, because a session that has a holder never expires.
func (v Sessions) release(sc *host.Scope, key string, holder mqttsession.Holder) error {
	disconnect := func(sc *host.Scope) error {
		_, err := v.s.owner.call(sc, &mqttsession.Command{Kind: mqttsession.Disconnect, Client: key, Holder: holder})
		return err
	}
	err := disconnect(sc)
	if err != nil {
		v.s.spawn("broker.mqtt.release", func(sc *host.Scope) {
			sc, cancel := sc.Child(v.s.h.Now().Add(evictTimeout))
			defer cancel()
			for delays := retryDelays(); disconnect(sc) != nil; {
				if delays.Wait(sc, v.s.h) != nil {
					return
				}
			}
		})
	}
	return err
}
