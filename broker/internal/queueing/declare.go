package queueing

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/metadata"
)

// adminTimeout bounds a change of metadata.
const adminTimeout = 20 * time.Second

// ttlMax keeps every expiry far from an overflow.
const ttlMax = 100 * 365 * 24 * time.Hour

// plainQueue is the settings of a topic that has none.
var plainQueue = configOf(DefaultSettings())

// TopicName returns the topic of a queue. A name that no topic may have is shortened, and gets a hash. It stays in the
// namespace of its tenant.
func TopicName(queue string) string {
	if queue == "" || admin.CheckTopicName(queue) == nil {
		return queue
	}
	const kept = 200
	prefix := tenant.Of(queue)
	legal := []byte(queue[len(prefix):min(len(queue), kept)])
	for i, c := range legal {
		if admin.CheckTopicName(string(rune(c))) != nil {
			legal[i] = '-'
		}
	}
	sum := sha256.Sum256([]byte(queue))
	return fmt.Sprintf("%s%s-%x", prefix, legal, sum[:16])
}

// Namespace returns that of a stored name. A name may look like a tenant's while no such tenant exists.
func (s *Service) Namespace(stored string) tenant.Namespace {
	names, exists := tenant.Of(stored), false
	if names != "" {
		s.deps.Member.Meta.Read(func(state *metadata.State) {
			exists = state.Entities().Get(tenant.EntityKind, names.Name()) != nil
		})
	}
	if !exists {
		return ""
	}
	return names
}

func checkName(kind, name string) error {
	if name == "" || len(name) > NameMax || !utf8.ValidString(name) {
		return invalid("the name of the %s must be 1 to %d bytes of UTF-8", kind, NameMax)
	}
	return nil
}

// queueOf returns the queue settings of a topic.
func queueOf(t *replica.Topic) *topicconfig.Queue { return cmp.Or(t.Config().Queue, plainQueue) }

// find returns the topic of a queue. Another broker may have created it a moment ago, so it reports ErrNotFound only
// after catching up with the controllers.
func (s *Service) find(sc *host.Scope, name string) (*replica.Topic, error) {
	topic := TopicName(name)
	t := s.deps.Topics.Live(topic)
	if t == nil {
		if err := s.catchUp(sc); err != nil {
			return nil, err
		}
		s.awaitCreation(sc, topic)
		t = s.deps.Topics.Live(topic)
	}
	switch {
	case t == nil:
		if _, pending := s.deps.Topics.PendingID(topic); pending {
			return nil, replica.Explain(forward.ErrUnavailable, "the queue is still being created")
		}
		return nil, notFound("queue", name)
	case t.Internal:
		return nil, invalid("%s is an internal topic, not a queue", t.Name)
	}
	s.recordName(t, name)
	return t, nil
}

// awaitCreation waits for a topic that another client is creating at this moment, which catchUp does not cover.
func (s *Service) awaitCreation(sc *host.Scope, topic string) {
	if _, pending := s.deps.Topics.PendingID(topic); pending {
		sc, cancel := sc.Child(s.h.Now().Add(session.CatchUpMax))
		defer cancel()
		s.deps.Topics.Refresh(sc)
	}
}

func (s *Service) catchUp(sc *host.Scope) error {
	if s.deps.Topics.CatchUp(sc) != nil {
		return replica.Explain(forward.ErrUnavailable, "waiting for controller quorum")
	}
	return nil
}

// exists reports whether a topic is in this broker's metadata, and not being deleted.
func (s *Service) exists(id metadata.UUID) (exists bool) {
	if t := s.deps.Topics.ByID(id); t != nil {
		return !t.Deleting
	}
	s.deps.Member.Meta.Read(func(state *metadata.State) { exists = state.TopicName(id) != "" })
	return exists
}

func configOf(set Settings) *topicconfig.Queue {
	return &topicconfig.Queue{
		Lease: set.Lease.Milliseconds(), Wait: set.Wait.Milliseconds(), Delay: set.Delay.Milliseconds(),
		TTL: set.TTL.Milliseconds(), MaxBytes: set.MaxBytes, FIFO: set.FIFO, Attributes: set.Attributes,
		DeadLetter: set.DeadLetter.Queue, MaxReceives: set.DeadLetter.MaxReceives, MoveExpired: set.DeadLetter.Expired,
		DeadRoute: set.DeadRoute, Lifetime: set.Lifetime, Discipline: set.Discipline,
	}
}

// infoOf has no Tags, and shares the Attributes of q.
func infoOf(topic string, id metadata.UUID, q *topicconfig.Queue) Info {
	ms := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	return Info{
		Name: cmp.Or(q.Name, topic), ID: id, Plain: !q.Declared(), Created: q.Created, Modified: q.Modified,
		Settings: Settings{
			Lease: ms(q.Lease), Wait: ms(q.Wait), Delay: ms(q.Delay), TTL: ms(q.TTL), MaxBytes: q.MaxBytes, FIFO: q.FIFO,
			DeadLetter: DeadLetter{q.DeadLetter, q.MaxReceives, q.MoveExpired}, Attributes: q.Attributes,
			DeadRoute: q.DeadRoute, Lifetime: q.Lifetime, Discipline: q.Discipline,
		},
	}
}

// describe returns everything about a topic, in maps of its own.
func describe(topic string, id metadata.UUID, configs topicconfig.Overrides) Info {
	info := infoOf(topic, id, cmp.Or(configs.Queue(), plainQueue))
	info.Tags = configs.QueueTags()
	if info.Attributes == nil {
		info.Attributes = map[string]string{}
	}
	return info
}

func checkDuration(what string, d, most time.Duration) error {
	if d < 0 || d > most {
		return invalid("the %s is %v; it must be from 0 to %v", what, d, most)
	}
	return nil
}

func (set *Settings) check(name string) error {
	dead := set.DeadLetter
	switch {
	case set.MaxBytes < 1 || set.MaxBytes > BodyMax && (set.MaxBytes != AMQPBodyMax || set.Attributes[AMQPType] == ""):
		return invalid("the size limit of messages is %d; it must be from 1 to %d bytes", set.MaxBytes, BodyMax)
	case set.TTL > 0 && set.TTL < time.Millisecond:
		return invalid("a TTL must be at least a millisecond")
	case dead.MaxReceives < 0:
		return invalid("the number of receives before a dead letter must not be negative")
	case dead.Queue == "" && dead != DeadLetter{}:
		return invalid("dead letters need a queue")
	case dead.Queue != "" && set.DeadRoute.Enabled:
		return invalid("the queue has a dead-letter exchange, so it cannot have a dead-letter queue")
	case !utf8.ValidString(set.DeadRoute.Exchange) || !utf8.ValidString(set.DeadRoute.Key):
		return invalid("the dead-letter exchange and its routing key must be UTF-8")
	case set.Lifetime.Expires < 0 || set.Lifetime.Expires > ttlMax.Milliseconds():
		return invalid("a queue expires after at most %v", ttlMax)
	case TopicName(dead.Queue) == TopicName(name):
		return invalid("a queue cannot be its own dead-letter queue")
	}
	return cmp.Or(checkDuration("lease", set.Lease, LeaseMax), checkDuration("wait", set.Wait, WaitMax),
		checkDuration("delay", set.Delay, DelayMax), checkDuration("TTL", set.TTL, ttlMax),
		checkLabels(set.Tags, set.Attributes))
}

func checkLabels(sets ...map[string]string) error {
	size := 0
	for _, labels := range sets {
		for _, key := range slices.Sorted(maps.Keys(labels)) {
			if !utf8.ValidString(key) || !utf8.ValidString(labels[key]) {
				return invalid("the tag or attribute %.100q is not UTF-8", key)
			}
			size += len(key) + len(labels[key])
		}
	}
	if size > LabelsMax {
		return invalid("the tags and attributes have %d bytes; the limit is %d", size, LabelsMax)
	}
	return nil
}

// sameSettings ignores tags, and parts of a millisecond.
func sameSettings(a, b Settings) bool {
	x, y := configOf(a), configOf(b)
	return x.Lease == y.Lease && x.Wait == y.Wait && sameStorage(x, y) && a.DeadLetter == b.DeadLetter &&
		a.DeadRoute == b.DeadRoute && a.Lifetime == b.Lifetime && a.Discipline == b.Discipline &&
		maps.Equal(a.Attributes, b.Attributes)
}

// sameStorage compares the settings that a plain topic cannot change.
func sameStorage(x, y *topicconfig.Queue) bool {
	return x.Delay == y.Delay && x.TTL == y.TTL && x.MaxBytes == y.MaxBytes && x.FIFO == y.FIFO
}

// Effect is the change that a declaration has made, or has tried to make.
type Effect uint8

// The effects of a declaration.
const (
	NoEffect Effect = iota
	Created
	AdoptedParking
	ReconnectedDeadLetters
)

// Declare creates a queue, and reports what it did. If the name is taken it returns what exists: with ErrConflict
// if that is a plain topic or has other settings.
func (s *Service) Declare(sc *host.Scope, name string, set Settings) (Info, Effect, error) {
	if err := checkNewQueue(s, name, &set); err != nil {
		return Info{}, NoEffect, err
	}
	topic := TopicName(name)
	sc, cancel := sc.Child(s.h.Now().Add(adminTimeout))
	defer cancel()
	for {
		switch info, err := s.Describe(sc, name); {
		case errors.Is(err, ErrNotFound):
		case err != nil:
			return Info{}, NoEffect, err
		case info.Plain:
			return info, NoEffect, replica.Explain(ErrConflict, fmt.Sprintf("%s exists as a Kafka topic", topic))
		case info.AdoptsParking(&set):
			return info, AdoptedParking, adoptParking(sc, s, &info)
		case !sameSettings(info.Settings, set):
			return info, NoEffect, replica.Explain(ErrConflict, fmt.Sprintf("the queue %q exists with other settings", name))
		case s.reachesDeadLetters(name, set.DeadLetter.Queue):
			return info, NoEffect, nil
		default:
			return info, ReconnectedDeadLetters, s.reconnectDeadLetters(sc, name, set.DeadLetter.Queue, set.Grantor)
		}
		t, err := s.create(sc, name, set)
		if err == nil {
			warnOfIdleStrategy(s.h, name, &set)
			return describe(t.Name, t.ID, t.Configs), Created, nil
		}
		if !errors.Is(err, admin.ErrTopicExists) {
			return Info{}, NoEffect, translate(err)
		}
	}
}

func checkNewQueue(s *Service, name string, set *Settings) error {
	if _, reserved := s.deps.Topics.Reserved(admin.NameKey(TopicName(name))); reserved {
		return invalid("the name %s is reserved for an internal topic", name)
	}
	return cmp.Or(checkName("queue", name), set.check(name))
}

// reachesDeadLetters is false if a queue's dead-letter queue was deleted and created anew.
func (s *Service) reachesDeadLetters(name, deadLetters string) bool {
	source, target := s.deps.Topics.Live(TopicName(name)), s.deps.Topics.Live(TopicName(deadLetters))
	return source == nil || target == nil || slices.Equal(queueOf(source).DeadLetterID, target.ID[:])
}

// reconnectDeadLetters makes a repeated declaration reach a dead-letter queue that was deleted and created anew.
func (s *Service) reconnectDeadLetters(sc *host.Scope, name, deadLetters string, by Grantor) error {
	grant := func(set *Settings) error {
		set.Grantor = by
		return nil
	}
	_, err := s.Alter(sc, name, grant, func(current DeadLetter) error {
		if current.Queue != deadLetters { // the caller may write only to the one that it named
			return ErrConflict
		}
		return nil
	})
	return err
}

// topicSpecOf returns the topic of a new queue.
func topicSpecOf(sc *host.Scope, s *Service, name string, set Settings) (_ *admin.TopicSpec, err error) {
	q := configOf(set)
	if q.Temporary() && s.deps.Admin.CheckDeletionEnabled() != nil {
		return nil, replica.Explain(ErrLimit, "a temporary queue needs the broker setting delete.topic.enable")
	}
	if !s.hasDeliveryLevel() {
		q.DeadRoute.DefaultReceives, q.MaxBytes = 0, min(q.MaxBytes, BodyMax)
		q.Attributes = maps.Clone(q.Attributes)
		delete(q.Attributes, AMQPTimed)
		q.Discipline.Immediate, q.Discipline.Overflow = false, "" // earlier releases accept these
		if q.Discipline != (Discipline{}) {
			return nil, s.routes.needsLevel("a queue with priorities, a length limit or a single active consumer")
		}
		if !q.DeadRoute.Enabled && q.DeadRoute.MaxReceives > 0 {
			return nil, invalid("%s", session.NeedsLevel("a delivery limit without dead letters", metadata.LevelDelivery))
		}
	}
	q.Grantor = s.targets.grantorToStore(q.DeadLetter, set.Grantor)
	q.Created = max(1, s.wall())
	q.Modified = q.Created
	topic := TopicName(name)
	if topic != name {
		q.Name = name
	}
	if q.DeadLetterID, err = s.targets.find(sc, q.DeadLetter); err != nil {
		return nil, err
	}
	spec := &admin.TopicSpec{
		Name: topic, Partitions: 1, AwaitDeletion: true,
		Configs: topicconfig.QueueTopicFor(max(q.MaxBytes, BodyMax)), Queue: topicconfig.Overrides{}.WithQueue(q, set.Tags),
	}
	return spec, nil
}

func (s *Service) create(sc *host.Scope, name string, set Settings) (*replica.Topic, error) {
	spec, err := topicSpecOf(sc, s, name, set)
	if err != nil {
		return nil, err
	}
	t, err := s.deps.Admin.CreateTopic(sc, spec)
	if errors.Is(err, admin.ErrTopicName) && s.hasDeliveryLevel() { // only to Kafka are '.' and '_' the same
		spec.Queue = append(spec.Queue, metadata.Config{Key: metadata.ExactNameConfig, Value: "true"})
		return s.deps.Admin.CreateTopic(sc, spec)
	}
	return t, err
}

// Describe returns a queue or a plain topic. While the controllers respond, it has every change that was confirmed.
func (s *Service) Describe(sc *host.Scope, name string) (Info, error) {
	if s.deps.Topics.Live(TopicName(name)) != nil { // otherwise find catches up
		_ = s.catchUp(sc)
	}
	t, err := s.find(sc, name)
	if err != nil {
		return Info{}, err
	}
	if s.Lifetimes().isOrphan(queueOf(t)) { // its leader may not have noticed, and its next owner wants the name
		return Info{}, cmp.Or(s.Lifetimes().drop(sc, t), notFound("queue", name))
	}
	return describe(t.Name, t.ID, t.Configs), nil
}

// Cached is Describe from what this broker knows, without Tags. The caller must not change the Attributes.
func (s *Service) Cached(sc *host.Scope, name string) (Info, error) {
	t, err := s.find(sc, name)
	if err != nil {
		return Info{}, err
	}
	return infoOf(t.Name, t.ID, queueOf(t)), nil
}

// List returns by name the declared queues that begin with prefix, as Cached does.
func (s *Service) List(sc *host.Scope, prefix string) (list []Info) {
	_ = s.catchUp(sc) // without the controllers, nothing has changed
	for _, t := range s.deps.Topics.All() {
		q := t.Config().Queue
		if q.Declared() && !t.Internal && !t.Deleting && strings.HasPrefix(cmp.Or(q.Name, t.Name), prefix) {
			list = append(list, infoOf(t.Name, t.ID, q))
		}
	}
	slices.SortFunc(list, func(a, b Info) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Alter changes settings atomically. mayTarget is asked before dead letters go elsewhere, or under other conditions.
// The errors of both functions are returned unchanged.
func (s *Service) Alter(
	sc *host.Scope, name string, change func(*Settings) error, mayTarget func(DeadLetter) error,
) (info Info, _ error) {
	sc, cancel := sc.Child(s.h.Now().Add(adminTimeout))
	defer cancel()
	if err := s.catchUp(sc); err != nil {
		return Info{}, err
	}
	t, err := s.find(sc, name)
	if err != nil {
		return Info{}, err
	}
	var refused error
	err = s.deps.Admin.RewriteConfig(sc, t.ID, func(stored topicconfig.Overrides) (topicconfig.Overrides, error) {
		set := describe(t.Name, t.ID, stored).Settings
		if refused = change(&set); refused != nil {
			return nil, refused
		}
		var q *topicconfig.Queue
		if q, refused = s.altered(sc, name, cmp.Or(stored.Queue(), plainQueue), set, mayTarget); refused != nil {
			return nil, refused
		}
		next := stored.WithQueue(q, set.Tags)
		info = describe(t.Name, t.ID, next)
		return next, nil
	})
	if err != nil {
		return Info{}, cmp.Or(refused, translate(err))
	}
	return info, nil
}

// altered returns what to store for a queue that had old.
func (s *Service) altered(
	sc *host.Scope, name string, old *topicconfig.Queue, set Settings, mayTarget func(DeadLetter) error,
) (_ *topicconfig.Queue, err error) {
	q := configOf(set)
	q.Moves, q.Prioritized, q.Discipline = old.Moves, old.Prioritized, old.Discipline
	q.Discipline.Immediate = q.Discipline.Immediate && q.TTL == old.TTL
	q.Name, q.Created, q.Modified, q.DeadLetterID = old.Name, old.Created, s.wall(), old.DeadLetterID
	q.Consumed, q.Bindings, q.Grantor = old.Consumed, old.Bindings, old.Grantor
	switch {
	case q.FIFO != old.FIFO:
		return nil, invalid("whether a queue is FIFO is fixed when it is created")
	case !old.Declared() && !sameStorage(q, old):
		return nil, invalid("%s is a Kafka topic: it has no delay, and its own retention and size limit", name)
	}
	if err := set.check(name); err != nil {
		return nil, err
	}
	if set.DeadLetter != (DeadLetter{old.DeadLetter, old.MaxReceives, old.MoveExpired}) {
		if err := mayTarget(set.DeadLetter); err != nil {
			return nil, err
		}
		q.Grantor = s.targets.grantorToStore(q.DeadLetter, set.Grantor)
		q.DeadLetterID, err = s.targets.find(sc, q.DeadLetter)
		return q, err
	}
	// Setting the same dead-letter queue again must reach one that was deleted and created anew.
	if id, err := s.targets.find(sc, q.DeadLetter); err == nil && !slices.Equal(id, q.DeadLetterID) &&
		mayTarget(set.DeadLetter) == nil {
		q.DeadLetterID, q.Grantor = id, s.targets.grantorToStore(q.DeadLetter, set.Grantor)
	}
	return q, nil
}

// Delete removes a declared queue with its messages. Its dead letters get the time of a failover to move. The queue
// stays in use meanwhile, so the caller's condition is tested after that wait.
func (s *Service) Delete(sc *host.Scope, name string, condition func() error) error {
	sc, cancel := sc.Child(s.h.Now().Add(forward.Timeout + adminTimeout))
	defer cancel()
	if err := s.catchUp(sc); err != nil {
		return err
	}
	t, err := s.find(sc, name)
	if err != nil {
		return err
	}
	if !t.Config().Queue.Declared() {
		return invalid("%s is a Kafka topic, which cannot be deleted as a queue; use weir topic delete", t.Name)
	}
	if err := s.Lifetimes().awaitDeadLetters(sc, t, forward.Timeout); err != nil {
		return err
	}
	if err := condition(); err != nil {
		return err
	}
	return s.Lifetimes().deleteTopic(sc, t)
}
