package queueing

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/queueing/cluster"
	"github.com/weirmq/weir/broker/internal/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// describe returns everything about a topic, in maps of its own.
func describe(topic string, id metadata.UUID, configs topicconfig.Overrides) queuedef.Info {
	info := queuedef.InfoOf(topic, id, cmp.Or(configs.Queue(), queuedef.PlainQueue))
	info.Tags = configs.QueueTags()
	if info.Attributes == nil {
		info.Attributes = map[string]string{}
	}
	return info
}

// sameSettings ignores tags, and parts of a millisecond.
func sameSettings(a, b queuedef.Settings) bool {
	x := queuedef.ConfigOf(a)
	y := queuedef.ConfigOf(b)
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
func (s *Service) Declare(sc *host.Scope, name string, set queuedef.Settings) (queuedef.Info, Effect, error) {
	if err := checkNewQueue(s, name, &set); err != nil {
		return queuedef.Info{}, NoEffect, err
	}
	topic := queuedef.TopicName(name)
	sc, cancel := sc.Child(s.cluster.Now().Add(cluster.AdminTimeout))
	defer cancel()
	for {
		switch info, err := s.Describe(sc, name); {
		case errors.Is(err, queuedef.ErrNotFound):
		case err != nil:
			return queuedef.Info{}, NoEffect, err
		case info.Plain:
			return info, NoEffect, replica.Explain(queuedef.ErrConflict, fmt.Sprintf("%s exists as a Kafka topic", topic))
		case info.AdoptsParking(&set):
			return info, AdoptedParking, adoptParking(sc, s, &info)
		case !sameSettings(info.Settings, set):
			return info, NoEffect, replica.Explain(queuedef.ErrConflict,
				fmt.Sprintf("the queue %q exists with other settings", name))
		case s.reachesDeadLetters(name, set.DeadLetter.Queue):
			return info, NoEffect, nil
		default:
			return info, ReconnectedDeadLetters, s.reconnectDeadLetters(sc, name, set.DeadLetter.Queue, set.Grantor)
		}
		t, err := s.create(sc, name, set)
		if err == nil {
			warnOfIdleStrategy(s.cluster.Host, name, &set)
			return describe(t.Name, t.ID, t.Configs), Created, nil
		}
		if !errors.Is(err, admin.ErrTopicExists) {
			return queuedef.Info{}, NoEffect, cluster.Translate(err)
		}
	}
}

func checkNewQueue(s *Service, name string, set *queuedef.Settings) error {
	if _, reserved := s.cluster.Topics.Reserved(admin.NameKey(queuedef.TopicName(name))); reserved {
		return queuedef.Invalid("the name %s is reserved for an internal topic", name)
	}
	return cmp.Or(queuedef.CheckName("queue", name), set.Check(name))
}

// reachesDeadLetters is false if a queue's dead-letter queue was deleted and created anew.
func (s *Service) reachesDeadLetters(name, deadLetters string) bool {
	source := s.cluster.Topics.Live(queuedef.TopicName(name))
	target := s.cluster.Topics.Live(queuedef.TopicName(deadLetters))
	return source == nil || target == nil || slices.Equal(queuedef.QueueOf(source).DeadLetterID, target.ID[:])
}

// reconnectDeadLetters makes a repeated declaration reach a dead-letter queue that was deleted and created anew.
func (s *Service) reconnectDeadLetters(sc *host.Scope, name, deadLetters string, by queuedef.Grantor) error {
	grant := func(set *queuedef.Settings) error {
		set.Grantor = by
		return nil
	}
	_, err := s.Alter(sc, name, grant, func(current queuedef.DeadLetter) error {
		if current.Queue != deadLetters { // the caller may write only to the one that it named
			return queuedef.ErrConflict
		}
		return nil
	})
	return err
}

// topicSpecOf returns the topic of a new queue.
func topicSpecOf(sc *host.Scope, s *Service, name string, set queuedef.Settings) (_ *admin.TopicSpec, err error) {
	q := queuedef.ConfigOf(set)
	if q.Temporary() && s.cluster.Admin.CheckDeletionEnabled() != nil {
		return nil, replica.Explain(queuedef.ErrLimit, "a temporary queue needs the broker setting delete.topic.enable")
	}
	if err := s.cluster.FitToLevel(q); err != nil {
		return nil, err
	}
	q.Grantor = s.cluster.GrantorToStore(q.DeadLetter, set.Grantor)
	q.Created = max(1, s.cluster.Wall())
	q.Modified = q.Created
	topic := queuedef.TopicName(name)
	if topic != name {
		q.Name = name
	}
	if q.DeadLetterID, err = s.cluster.FindDeadLetterID(sc, q.DeadLetter); err != nil {
		return nil, err
	}
	spec := &admin.TopicSpec{
		Name: topic, Partitions: 1, AwaitDeletion: true,
		Configs: topicconfig.QueueTopicFor(max(q.MaxBytes, queuedef.BodyMax)),
		Queue:   topicconfig.Overrides{}.WithQueue(q, set.Tags),
	}
	return spec, nil
}

func (s *Service) create(sc *host.Scope, name string, set queuedef.Settings) (*replica.Topic, error) {
	spec, err := topicSpecOf(sc, s, name, set)
	if err != nil {
		return nil, err
	}
	t, err := s.cluster.Admin.CreateTopic(sc, spec)
	if errors.Is(err, admin.ErrTopicName) && s.cluster.Has(cluster.ExactNames) { // only to Kafka are '.' and '_' the same
		spec.Queue = append(spec.Queue, metadata.Config{Key: metadata.ExactNameConfig, Value: "true"})
		return s.cluster.Admin.CreateTopic(sc, spec)
	}
	return t, err
}

// Describe returns a queue or a plain topic. While the controllers respond, it has every change that was confirmed.
func (s *Service) Describe(sc *host.Scope, name string) (queuedef.Info, error) {
	if s.cluster.Topics.Live(queuedef.TopicName(name)) != nil { // otherwise find catches up
		_ = s.cluster.CatchUp(sc)
	}
	t, err := s.cluster.Find(sc, name)
	if err != nil {
		return queuedef.Info{}, err
	}
	if s.cluster.IsOrphan(queuedef.QueueOf(t)) { // its leader may not have noticed, and its next owner wants the name
		return queuedef.Info{}, cmp.Or(s.Lifetimes().drop(sc, t), queuedef.NotFound("queue", name))
	}
	return describe(t.Name, t.ID, t.Configs), nil
}

// Cached is Describe from what this broker knows, without Tags. The caller must not change the Attributes.
func (s *Service) Cached(sc *host.Scope, name string) (queuedef.Info, error) {
	t, err := s.cluster.Find(sc, name)
	if err != nil {
		return queuedef.Info{}, err
	}
	return queuedef.InfoOf(t.Name, t.ID, queuedef.QueueOf(t)), nil
}

// List returns by name the declared queues that begin with prefix, as Cached does.
func (s *Service) List(sc *host.Scope, prefix string) (list []queuedef.Info) {
	_ = s.cluster.CatchUp(sc) // without the controllers, nothing has changed
	for _, t := range s.cluster.Topics.All() {
		q := t.Config().Queue
		if q.Declared() && !t.Internal && !t.Deleting && strings.HasPrefix(cmp.Or(q.Name, t.Name), prefix) {
			list = append(list, queuedef.InfoOf(t.Name, t.ID, q))
		}
	}
	slices.SortFunc(list, func(a, b queuedef.Info) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Alter changes settings atomically. mayTarget is asked before dead letters go elsewhere, or under other conditions.
// The errors of both functions are returned unchanged.
func (s *Service) Alter(
	sc *host.Scope, name string, change func(*queuedef.Settings) error, mayTarget func(queuedef.DeadLetter) error,
) (info queuedef.Info, _ error) {
	sc, cancel := sc.Child(s.cluster.Now().Add(cluster.AdminTimeout))
	defer cancel()
	if err := s.cluster.CatchUp(sc); err != nil {
		return queuedef.Info{}, err
	}
	t, err := s.cluster.Find(sc, name)
	if err != nil {
		return queuedef.Info{}, err
	}
	var refused error
	err = s.cluster.Admin.RewriteConfig(sc, t.ID, func(stored topicconfig.Overrides) (topicconfig.Overrides, error) {
		set := describe(t.Name, t.ID, stored).Settings
		if refused = change(&set); refused != nil {
			return nil, refused
		}
		var q *topicconfig.Queue
		if q, refused = s.altered(sc, name, cmp.Or(stored.Queue(), queuedef.PlainQueue), set, mayTarget); refused != nil {
			return nil, refused
		}
		next := stored.WithQueue(q, set.Tags)
		info = describe(t.Name, t.ID, next)
		return next, nil
	})
	if err != nil {
		return queuedef.Info{}, cmp.Or(refused, cluster.Translate(err))
	}
	return info, nil
}

// altered returns what to store for a queue that had old.
func (s *Service) altered(
	sc *host.Scope, name string, old *topicconfig.Queue, set queuedef.Settings, mayTarget func(queuedef.DeadLetter) error,
) (_ *topicconfig.Queue, err error) {
	q := queuedef.ConfigOf(set)
	q.Moves = old.Moves
	q.Prioritized = old.Prioritized
	q.Discipline = old.Discipline
	q.Discipline.Immediate = q.Discipline.Immediate && q.TTL == old.TTL
	q.Name = old.Name
	q.Created = old.Created
	q.Modified = s.cluster.Wall()
	q.DeadLetterID = old.DeadLetterID
	q.Consumed = old.Consumed
	q.Bindings = old.Bindings
	q.Grantor = old.Grantor
	switch {
	case q.FIFO != old.FIFO:
		return nil, queuedef.Invalid("whether a queue is FIFO is fixed when it is created")
	case !old.Declared() && !sameStorage(q, old):
		return nil, queuedef.Invalid("%s is a Kafka topic: it has no delay, and its own retention and size limit", name)
	}
	if err := set.Check(name); err != nil {
		return nil, err
	}
	before := queuedef.DeadLetter{Queue: old.DeadLetter, MaxReceives: old.MaxReceives, Expired: old.MoveExpired}
	if set.DeadLetter != before {
		if err := mayTarget(set.DeadLetter); err != nil {
			return nil, err
		}
		q.Grantor = s.cluster.GrantorToStore(q.DeadLetter, set.Grantor)
		q.DeadLetterID, err = s.cluster.FindDeadLetterID(sc, q.DeadLetter)
		return q, err
	}
	// Setting the same dead-letter queue again must reach one that was deleted and created anew.
	if id, err := s.cluster.FindDeadLetterID(sc, q.DeadLetter); err == nil && !slices.Equal(id, q.DeadLetterID) &&
		mayTarget(set.DeadLetter) == nil {
		q.DeadLetterID = id
		q.Grantor = s.cluster.GrantorToStore(q.DeadLetter, set.Grantor)
	}
	return q, nil
}

// Delete removes a declared queue with its messages. Its dead letters get the time of a failover to move. The queue
// stays in use meanwhile, so the caller's condition is tested after that wait.
func (s *Service) Delete(sc *host.Scope, name string, condition func() error) error {
	sc, cancel := sc.Child(s.cluster.Now().Add(forward.Timeout + cluster.AdminTimeout))
	defer cancel()
	if err := s.cluster.CatchUp(sc); err != nil {
		return err
	}
	t, err := s.cluster.Find(sc, name)
	if err != nil {
		return err
	}
	if !t.Config().Queue.Declared() {
		return queuedef.Invalid("%s is a Kafka topic, which cannot be deleted as a queue; use weir topic delete", t.Name)
	}
	if err := s.Lifetimes().awaitDeadLetters(sc, t, forward.Timeout); err != nil {
		return err
	}
	if err := condition(); err != nil {
		return err
	}
	return s.Lifetimes().deleteTopic(sc, t)
}

func adoptParking(sc *host.Scope, s *Service, info *queuedef.Info) error {
	t := s.cluster.Topics.ByID(info.ID)
	if t == nil {
		return queuedef.NotFound("queue", info.Name)
	}
	return s.cluster.Rewrite(sc, t, func(q *topicconfig.Queue) error {
		if q.Attributes == nil {
			q.Attributes = map[string]string{}
		}
		q.Attributes[queuedef.AMQPParks] = "true"
		return nil
	})
}

// warnOfIdleStrategy logs that a new queue's dead-letter strategy has no effect. RabbitMQ also accepts such a
// declaration with a warning.
func warnOfIdleStrategy(h host.Host, name string, set *queuedef.Settings) {
	if set.Policy().Strategy == queuedef.AtLeastOnce && !set.Parks() {
		h.Log().Warn("the dead-letter strategy at-least-once has no effect; "+
			"it needs x-dead-letter-exchange, and x-overflow set to reject-publish", "queue", name)
	}
}
