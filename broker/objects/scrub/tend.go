package scrub

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

const (
	// checkConcurrency is high because a check of a lost object mostly waits between its attempts.
	checkConcurrency = 32
	// A lost object is checked again after recheckMin, or after recheckEach times the number of lost objects if that is
	// longer.
	recheckMin  = 2 * time.Second
	recheckEach = 250 * time.Millisecond
)

// Tend checks the suspects and, on the leading broker, the recorded losses that are due. It returns the first failure.
// One task calls it at a time.
func (s *Scrubber) Tend(sc *host.Scope) error {
	// Recorded losses come first, so that the owners of a new one have time to upload the state that they still hold.
	return cmp.Or(s.tendLosses(sc), s.tendSuspects(sc))
}

func (s *Scrubber) nextCheck(lost int) host.Time {
	return s.cfg.Host.Now().Add(max(recheckMin, time.Duration(lost)*recheckEach))
}

// each runs n checks concurrently and returns the first error. A check that fails does not stop the others.
func (s *Scrubber) each(sc *host.Scope, n int, check func(*host.Scope, int) error) error {
	if n == 0 {
		return nil
	}
	errs := make([]error, n)
	err := fanout.Each(sc, s.cfg.Host, n, checkConcurrency, func(sc *host.Scope, i int) error {
		errs[i] = check(sc, i)
		return nil
	})
	return cmp.Or(err, cmp.Or(errs...))
}

func (s *Scrubber) tendSuspects(sc *host.Scope) error {
	list, now := s.all(), s.cfg.Host.Now()
	total := len(list)
	list = slices.DeleteFunc(list, func(x namedSuspect) bool { return now < x.due })
	return s.each(sc, len(list), func(sc *host.Scope, i int) error {
		x := &list[i]
		settled, err := s.examine(sc, x)
		if settled {
			s.drop(x.id)
		} else {
			x.due = s.nextCheck(total)
			s.keep(*x)
		}
		return err
	})
}

// examine checks a suspect and tries to record its loss. settled says that the object is intact, is no longer needed,
// or is recorded as lost. Otherwise x must be kept for another check, and has the hints and the loss that were found.
func (s *Scrubber) examine(sc *host.Scope, x *namedSuspect) (settled bool, err error) {
	recorded := false
	s.cfg.Meta.Read(func(state *metadata.State) { recorded = state.HasLoss(x.id) })
	if recorded {
		return true, nil
	}
	l, err := s.locate(sc, x.id, x.hints)
	if err == nil && len(l.Extents) > 0 {
		l, err = s.check(sc, l)
	}
	if err != nil {
		return false, err
	}
	if len(l.Extents) == 0 {
		return true, nil
	}
	x.hints = extentsOf(l)
	err = s.record(sc, l, 0)
	if errors.Is(err, errStale) { // deleted on purpose, or by now below another root
		return false, nil
	}
	if errors.Is(err, errUnconfirmed) { // this broker may have missed the object's deletion
		return false, err
	}
	if len(x.found.Extents) == 0 {
		s.cfg.Host.Log().Error("an object is missing or corrupt; put it back, or see weir recover",
			"key", l.Object.Key(s.cluster()), "missing", l.Missing, "recorded", err == nil)
	}
	x.found = l
	if errors.Is(err, errNoRoom) {
		return false, nil
	}
	return err == nil, err
}

// tendLosses checks the recorded losses that are due, or whose acceptance an operator has requested.
func (s *Scrubber) tendLosses(sc *host.Scope) error {
	var losses []metadata.Loss
	var index uint64
	outdated := false
	s.cfg.Meta.Read(func(state *metadata.State) {
		losses, outdated = state.Losses(), state.LossesOutdated()
		if (outdated || len(losses) > 0) && !s.cfg.Leads(state) {
			losses, outdated = nil, false
		}
		index, _ = state.Index()
	})
	var first error
	if outdated {
		first = s.propose(sc, &metadatapb.RecordLoss{})
	}
	due := s.takeDue(losses)
	repaired := make([]bool, len(due))
	err := s.each(sc, len(due), func(sc *host.Scope, i int) (err error) {
		repaired[i], err = s.recheck(sc, due[i], index)
		return err
	})
	if slices.Contains(repaired, true) { // the others may be back too
		s.recheckAt = nil
	}
	return cmp.Or(first, err)
}

// takeDue returns the losses to check now, and schedules their next check.
func (s *Scrubber) takeDue(losses []metadata.Loss) (due []metadata.Loss) {
	if len(losses) == 0 {
		s.recheckAt = nil
		return nil
	}
	next := make(map[metadata.ObjectID]host.Time, len(losses))
	for _, l := range losses {
		next[l.Object] = s.recheckAt[l.Object]
		if requested(l) || s.cfg.Host.Now() >= next[l.Object] {
			due, next[l.Object] = append(due, l), s.nextCheck(len(losses))
		}
	}
	s.recheckAt = next
	return due
}

func requested(l metadata.Loss) bool {
	return slices.ContainsFunc(l.Extents, func(x metadata.LostExtent) bool { return x.Requested != 0 })
}

// recheck reads a lost object again, and proposes the outcome if it differs from the record or an operator has asked to
// accept the loss. index is the log index at which the record was read.
func (s *Scrubber) recheck(sc *host.Scope, was metadata.Loss, index uint64) (repaired bool, err error) {
	key := was.Object.Key(s.cluster())
	if was.Missing && !requested(was) { // one request instead of all the attempts of a check
		if back, err := s.bucket().Has(sc, key); !back {
			return false, err
		}
	}
	now, err := s.check(sc, was)
	if err != nil || now.Missing == was.Missing && slices.Equal(now.Extents, was.Extents) && !requested(was) {
		return false, err
	}
	if err := s.record(sc, now, index); err != nil {
		return false, err
	}
	if len(now.Extents) == 0 {
		s.cfg.Host.Log().Info("a lost object is readable again", "key", key)
	} else if requested(was) {
		s.cfg.Host.Log().Warn("confirmed the loss of an object for an operator who accepts it", "key", key)
	}
	return len(now.Extents) == 0, nil
}

func (s *Scrubber) bucket() bucket.Bucket {
	return bucket.Bucket{Host: s.cfg.Host, Store: s.cfg.Store, Cluster: s.cluster()}
}

// record proposes the outcome of a check that began after log index checkedAfter. Before it reports a loss it reads the
// cluster's marker: a store that lacks that too may be an unmounted directory or a wrong endpoint, and proves no loss.
func (s *Scrubber) record(sc *host.Scope, l metadata.Loss, checkedAfter uint64) error {
	live := false
	s.cfg.Meta.Read(func(state *metadata.State) { _, live = state.Root(l.Root) })
	switch {
	case !live:
		return errStale
	case len(l.Extents) > 0:
		if _, err := s.bucket().Marker(sc); err != nil {
			return fmt.Errorf("verify that %s is the cluster's store: %w", s.cfg.Store.Name(), err)
		}
	}
	return s.propose(sc, &metadatapb.RecordLoss{Loss: l.Proto(), CheckedAfter: checkedAfter})
}

var (
	errStale       = errors.New("scrub: the object's root was replaced during the check")
	errUnconfirmed = errors.New("record a lost object")
	errNoRoom      = errors.New("scrub: metadata cannot record the loss")
)

func (s *Scrubber) propose(sc *host.Scope, cmd *metadatapb.RecordLoss) error {
	res, err := s.cfg.Meta.Propose(sc, metadata.NewCommand(cmd))
	switch refusal := res.GetRefusal(); {
	case err != nil:
		return fmt.Errorf("%w: %w", errUnconfirmed, err)
	case refusal == metadatapb.Refusal_REFUSAL_STALE_INPUT:
		return errStale
	case refusal != metadatapb.Refusal_REFUSAL_NONE:
		return fmt.Errorf("%w: %s", errNoRoom, res.GetDetail())
	}
	return nil
}
