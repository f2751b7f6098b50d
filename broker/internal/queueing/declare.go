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
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// describe returns everything about a topic, in maps of its own.
func describe(topic string, id metadata.UUID, configs topicconfig.Overrides) Info {
	info := infoOf(topic, id, cmp.Or(configs.Queue(), plainQueue))
	info.Tags = configs.QueueTags()
	if info.Attributes == nil {
		info.Attributes = map[string]string{}
	}
	return info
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
	sc, cancel := sc.Child(s.cluster.Now().Add(adminTimeout))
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
			warnOfIdleStrategy(s.cluster.Host, name, &set)
			return describe(t.Name, t.ID, t.Configs), Created, nil
		}
		if !errors.Is(err, admin.ErrTopicExists) {
			return Info{}, NoEffect, translate(err)
		}
	}
}

func checkNewQueue(s *Service, name string, set *Settings) error {
	if _, reserved := s.cluster.Topics.Reserved(admin.NameKey(TopicName(name))); reserved {
		return invalid("the name %s is reserved for an internal topic", name)
	}
	return cmp.Or(checkName("queue", name), set.check(name))
}

// reachesDeadLetters is false if a queue's dead-letter queue was deleted and created anew.
func (s *Service) reachesDeadLetters(name, deadLetters string) bool {
	source, target := s.cluster.Topics.Live(TopicName(name)), s.cluster.Topics.Live(TopicName(deadLetters))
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
	if q.Temporary() && s.cluster.Admin.CheckDeletionEnabled() != nil {
		return nil, replica.Explain(ErrLimit, "a temporary queue needs the broker setting delete.topic.enable")
	}
	if err := s.cluster.FitToLevel(q); err != nil {
		return nil, err
	}
	q.Grantor = s.cluster.grantorToStore(q.DeadLetter, set.Grantor)
	q.Created = max(1, s.cluster.wall())
	q.Modified = q.Created
	topic := TopicName(name)
	if topic != name {
		q.Name = name
	}
	if q.DeadLetterID, err = s.cluster.findDeadLetterID(sc, q.DeadLetter); err != nil {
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
	t, err := s.cluster.Admin.CreateTopic(sc, spec)
	if errors.Is(err, admin.ErrTopicName) && s.cluster.Has(ExactNames) { // only to Kafka are '.' and '_' the same
		spec.Queue = append(spec.Queue, metadata.Config{Key: metadata.ExactNameConfig, Value: "true"})
		return s.cluster.Admin.CreateTopic(sc, spec)
	}
	return t, err
}

// Describe returns a queue or a plain topic. While the controllers respond, it has every change that was confirmed.
func (s *Service) Describe(sc *host.Scope, name string) (Info, error) {
	if s.cluster.Topics.Live(TopicName(name)) != nil { // otherwise find catches up
		_ = s.cluster.catchUp(sc)
	}
	t, err := s.cluster.find(sc, name)
	if err != nil {
		return Info{}, err
	}
	if s.cluster.isOrphan(queueOf(t)) { // its leader may not have noticed, and its next owner wants the name
		return Info{}, cmp.Or(s.Lifetimes().drop(sc, t), notFound("queue", name))
	}
	return describe(t.Name, t.ID, t.Configs), nil
}

// Cached is Describe from what this broker knows, without Tags. The caller must not change the Attributes.
func (s *Service) Cached(sc *host.Scope, name string) (Info, error) {
	t, err := s.cluster.find(sc, name)
	if err != nil {
		return Info{}, err
	}
	return infoOf(t.Name, t.ID, queueOf(t)), nil
}

// List returns by name the declared queues that begin with prefix, as Cached does.
func (s *Service) List(sc *host.Scope, prefix string) (list []Info) {
	_ = s.cluster.catchUp(sc) // without the controllers, nothing has changed
	for _, t := range s.cluster.Topics.All() {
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
	sc, cancel := sc.Child(s.cluster.Now().Add(adminTimeout))
	defer cancel()
	if err := s.cluster.catchUp(sc); err != nil {
		return Info{}, err
	}
	t, err := s.cluster.find(sc, name)
	if err != nil {
		return Info{}, err
	}
	var refused error
	err = s.cluster.Admin.RewriteConfig(sc, t.ID, func(stored topicconfig.Overrides) (topicconfig.Overrides, error) {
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
	q.Name, q.Created, q.Modified, q.DeadLetterID = old.Name, old.Created, s.cluster.wall(), old.DeadLetterID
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
		q.Grantor = s.cluster.grantorToStore(q.DeadLetter, set.Grantor)
		q.DeadLetterID, err = s.cluster.findDeadLetterID(sc, q.DeadLetter)
		return q, err
	}
	// Setting the same dead-letter queue again must reach one that was deleted and created anew.
	if id, err := s.cluster.findDeadLetterID(sc, q.DeadLetter); err == nil && !slices.Equal(id, q.DeadLetterID) &&
		mayTarget(set.DeadLetter) == nil {
		q.DeadLetterID, q.Grantor = id, s.cluster.grantorToStore(q.DeadLetter, set.Grantor)
	}
	return q, nil
}

// Delete removes a declared queue with its messages. Its dead letters get the time of a failover to move. The queue
// stays in use meanwhile, so the caller's condition is tested after that wait.
func (s *Service) Delete(sc *host.Scope, name string, condition func() error) error {
	sc, cancel := sc.Child(s.cluster.Now().Add(forward.Timeout + adminTimeout))
	defer cancel()
	if err := s.cluster.catchUp(sc); err != nil {
		return err
	}
	t, err := s.cluster.find(sc, name)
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

func adoptParking(sc *host.Scope, s *Service, info *Info) error {
	t := s.cluster.Topics.ByID(info.ID)
	if t == nil {
		return notFound("queue", info.Name)
	}
	return s.cluster.rewrite(sc, t, func(q *topicconfig.Queue) error {
		if q.Attributes == nil {
			q.Attributes = map[string]string{}
		}
		q.Attributes[AMQPParks] = "true"
		return nil
	})
}

// warnOfIdleStrategy follows the creation of a queue. RabbitMQ also accepts such a declaration with a warning.
func warnOfIdleStrategy(h host.Host, name string, set *Settings) {
	if set.Policy().Strategy == AtLeastOnce && !set.Parks() {
		h.Log().Warn("the dead-letter strategy at-least-once has no effect; "+
			"it needs x-dead-letter-exchange, and x-overflow set to reject-publish", "queue", name)
	}
}
