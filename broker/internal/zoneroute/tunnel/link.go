package tunnel

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	// silenceMax is how long a link survives without a successful call. It is far below the time after which a client
	// retries a request elsewhere, and above the time that rpc needs to get round a failed connection.
	silenceMax = 4 * time.Second
	pingEvery  = time.Second
	// deliverMax bounds one batch, which may wait behind other large calls while pings succeed.
	deliverMax = 10 * time.Second
	batchBytes = 4 << 20
	// batchStatuses keeps a batch below messageBytesMax even if each status has a long certificate name.
	batchStatuses = 256
)

var (
	errSilent   = fmt.Errorf("the other broker has not responded for %v", silenceMax)
	errReplaced = errors.New("a newer route has replaced it")
)

// Link is one end of the connection between an entry and a target for one route, and carries a Stream for each client.
// One task sends its batches, with one call in flight, and another pings it while it is quiet. Mux.mu guards it.
//
// A link ends when silenceMax has passed since it sent its last successful call, and it never resumes. Every delivery
// checks that first, through alive. Otherwise an entry that was paused could deliver an old Produce request long after
// the client had retried elsewhere, and into its next transaction (rule 100). Ending a link resets all its streams.
type Link struct {
	m          *Mux
	id         linkID
	peer       Broker
	zone       string // of the entry
	generation uint64
	cancel     func()

	err        error     // why it has ended
	heardAt    host.Time // when the latest call that succeeded was sent
	streams    map[uint64]*Stream
	lastStream uint64

	work        host.Cond  // signaled when changed or queue grows
	changed     []*Stream  // streams with a status to send; in order, so that they open in the order of their ids
	queue       []outgoing // segments to send directly
	sending     bool       // a batch is in flight
	unconfirmed int64      // bytes that the peer has not confirmed, of all streams, closed ones included

	relaying []*peerRange // parts of relay objects with segments of this link that are neither confirmed nor resent
	hurried  bool         // it is about to end, so everything goes directly
	breaker  breaker
	scarceAt host.Time // when records last went directly for lack of memory
}

// Open begins a stream for a client. If the link has ended, the stream's first use fails.
func (l *Link) Open(client host.Peer) *Stream {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	s := l.addStream(l.lastStream+1, client)
	s.opening = true
	s.sendStatus()
	return s
}

// Wait returns why the link has ended, or the error of sc.
func (l *Link) Wait(sc *host.Scope) error {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	for l.err == nil {
		if err := l.m.linkEnded.Wait(sc, 0); err != nil {
			return err
		}
	}
	return l.err
}

// Close ends the link once its streams have closed and their bytes have arrived, or after drainMax.
func (l *Link) Close(sc *host.Scope) {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	l.drain(sc)
	l.end(host.ErrClosed)
}

// drain waits up to drainMax for the streams to finish. After half that time it sends a direct copy of the bytes that
// are still in relay objects, because the normal fallback for a late object would come after drainMax.
func (l *Link) drain(sc *host.Scope) {
	began := l.m.h.Now()
	l.awaitIdle(sc, began.Add(drainMax/2))
	l.hurried = true
	l.resendRelayed()
	l.awaitIdle(sc, began.Add(drainMax))
}

// resendRelayed sends a direct copy of what is in unconfirmed relay objects.
func (l *Link) resendRelayed() {
	for _, part := range l.relaying {
		for _, out := range part.segments[l] {
			out.from.hold(int64(len(out.data))) // each copy is released by itself
		}
		l.sendDirectly(part.segments[l]...)
	}
	l.relaying = nil
}

func (l *Link) awaitIdle(sc *host.Scope, until host.Time) {
	for l.err == nil && (len(l.streams)+len(l.changed) > 0 || l.unconfirmed > 0 || l.sending) {
		if l.m.progress.Wait(sc, until) != nil {
			return
		}
	}
}

// isEntry reports whether this broker is the link's entry, and not its target.
func (l *Link) isEntry() bool { return l.id.entryEpoch != l.peer.Epoch }

func (l *Link) addStream(id uint64, client host.Peer) *Stream {
	s := &Stream{m: l.m, link: l, id: id, client: client}
	s.readable.Init(l.m.h, &l.m.mu)
	s.writable.Init(l.m.h, &l.m.mu)
	s.in.grant(BaseWindow)
	l.streams[id], l.lastStream = s, id
	return s
}

// alive reports whether the link is usable, and ends it if it has been silent for too long. It cannot leave that to the
// keep-alive task, because after a pause of the process any task may run first. Mux.mu is held.
func (l *Link) alive() bool {
	if l.err == nil && l.m.h.Now().Sub(l.heardAt) >= silenceMax {
		l.end(errSilent)
	}
	return l.err == nil
}

func (l *Link) end(reason error) {
	if l.err != nil {
		return
	}
	l.err = reason
	l.cancel()
	for _, id := range slices.Sorted(maps.Keys(l.streams)) {
		s := l.streams[id]
		s.wake()
		s.detach()
		if s.onReset != nil {
			s.onReset()
		}
	}
	release(l.queue)
	l.queue, l.changed = nil, nil
	l.m.links = slices.DeleteFunc(l.m.links, func(other *Link) bool { return other == l })
	l.m.linkEnded.Broadcast()
	l.m.progress.Broadcast()
}

// receive applies a message, and returns the streams that it has opened.
func (l *Link) receive(m message) (opened []*Stream) {
	for _, st := range m.statuses {
		if st.client != nil && st.stream > l.lastStream && !l.isEntry() {
			s := l.addStream(st.stream, *st.client)
			if !l.m.cfg.RequiresLogin {
				s.flags |= loggedIn
			}
			s.sendStatus()
			opened = append(opened, s)
		}
		if s := l.streams[st.stream]; s != nil {
			s.applyStatus(st)
		}
	}
	for _, seg := range m.segments {
		if s := l.streams[seg.stream]; s != nil {
			if err := s.in.insert(seg); err != nil {
				l.end(err)
			}
			s.readable.Broadcast()
		}
	}
	return opened
}

func (l *Link) sendDirectly(segments ...outgoing) {
	if l.err != nil {
		release(segments)
		return
	}
	l.queue = append(l.queue, segments...)
	for _, out := range segments {
		out.from.sendStatus() // the batch can carry the stream's latest credit at no extra cost
	}
}

// sendBatches has one call in flight, and batches what is written meanwhile.
func (l *Link) sendBatches(sc *host.Scope) {
	for {
		statuses, segments, err := l.awaitBatch(sc)
		if err == nil {
			m, size := messageOf(l.id, segments)
			m.statuses = statuses
			l.m.cfg.Counters.DirectBytes.Add(size)
			buf := make([]byte, 0, int(size)+(1+len(segments)+len(statuses))*segmentOverhead)
			err = l.callWithRetry(sc, l.m.h.Now().Add(deliverMax), methodDeliver, encode(buf, []message{m}, codeMessages))
		}
		if !l.finishBatch(segments, err) {
			return
		}
	}
}

func (l *Link) awaitBatch(sc *host.Scope) (statuses []status, segments []outgoing, _ error) {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	for l.alive() && len(l.changed)+len(l.queue) == 0 {
		if err := l.work.Wait(sc, 0); err != nil {
			return nil, nil, err
		}
	}
	for _, s := range l.changed[:min(len(l.changed), batchStatuses)] {
		statuses = append(statuses, s.takeStatus())
	}
	l.changed = slices.Delete(l.changed, 0, len(statuses))
	for size := 0; len(segments) < len(l.queue) && size < batchBytes; {
		out := l.queue[len(segments)]
		segments = append(segments, out)
		size += len(out.data) + segmentOverhead
	}
	l.queue = slices.Delete(l.queue, 0, len(segments))
	l.sending = true
	return statuses, segments, l.err
}

func (l *Link) finishBatch(segments []outgoing, err error) (alive bool) {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	l.sending = false
	release(segments)
	l.m.progress.Broadcast()
	if err != nil {
		l.end(err)
	}
	return l.err == nil
}

// keepAlive pings a quiet link, and tests the store for a link whose relay objects have failed.
func (l *Link) keepAlive(sc *host.Scope) {
	var err error
	for err == nil && l.m.h.Sleep(sc, pingEvery) == nil {
		l.m.mu.Lock()
		heardAt := l.heardAt
		if l.breaker.wantsTest(l.m.h.Now()) {
			l.m.relay.add(l)
		}
		l.m.mu.Unlock()
		if l.m.h.Now().Sub(heardAt) >= pingEvery/2 {
			err = l.callWithRetry(sc, heardAt.Add(silenceMax), methodPing, encode(nil, []message{{link: l.id}}, codeMessages))
		}
	}
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	l.end(cmp.Or(err, sc.Err()))
}

func (l *Link) callWithRetry(sc *host.Scope, until host.Time, method rpc.Method, request []byte) error {
	sentAt, err := l.m.callWithRetry(sc, until, l.peer.ID, method, request)
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	if err == nil && l.alive() {
		l.heardAt = max(l.heardAt, sentAt)
	}
	return err
}
