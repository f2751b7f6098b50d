package backupcut

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// pauseTimeout leaves half of a pause for ending it.
	pauseTimeout = storage.PauseMax / 2
	readyTimeout = 2 * time.Second
)

var errLeadersChanged = errors.New("partitions have moved to another broker during the cut")

// writer is a broker that leads partitions.
type writer struct {
	broker  int32
	epoch   int64
	address string
}

func holderOf(s *metadata.State, w *metadata.WAL) writer {
	b, _ := s.Broker(w.Holder)
	return writer{w.Holder, w.HolderEpoch, b.Address}
}

// writers returns the WALs that have open ranges, with their writers. It fails while such a range has no leader,
// because only a recovery can tell where that range ends.
func writers(s *metadata.State) (map[uuid.UUID]writer, error) {
	if err := checkIntact(s); err != nil {
		return nil, err
	}
	found := map[uuid.UUID]writer{}
	for _, w := range s.WALs() {
		if w.OpenRanges > 0 {
			found[w.ID] = holderOf(s, &w)
		}
	}
	return found, nil
}

// checkIntact fails if a partition is failing over, or has lost records that no operator has given up.
func checkIntact(s *metadata.State) error {
	const remedy = "so a backup cannot have all its records; weir recover shows what to do"
	if losses := s.Losses(); len(losses) > 0 {
		p, _ := s.PartitionOf(losses[0].Extents[0].Stream)
		return manage.Errorf(manage.Invalid, "an object of topic %s is missing or corrupt, %s", s.TopicName(p.Topic), remedy)
	}
	for _, id := range metadata.Impaired(s) {
		st, _ := s.Outline(id)
		p, _ := s.PartitionOf(id)
		holed := slices.ContainsFunc(st.Holes, func(h metadata.Hole) bool { return !h.Accepted })
		switch {
		case holed && !p.Deleting:
			return manage.Errorf(manage.Invalid, "partition %d of topic %s has lost a part of its WAL, %s", p.Partition,
				s.TopicName(p.Topic), remedy)
		case holed || p.End == metadata.Open && !p.Owned:
			return fmt.Errorf("partition %d of topic %s waits for the recovery of its WAL", p.Partition, s.TopicName(p.Topic))
		}
	}
	return nil
}

func (s *Service) writers() (found map[uuid.UUID]writer, err error) {
	s.Member.Meta.Read(func(state *metadata.State) { found, err = writers(state) })
	return found, err
}

func brokersOf(writers map[uuid.UUID]writer) []writer {
	return slices.Compact(slices.SortedFunc(maps.Values(writers), func(a, b writer) int {
		return cmp.Compare(a.broker, b.broker)
	}))
}

// cut returns the metadata and the ends of the open ranges as of one moment (rule 124).
func (s *Service) cut(sc *host.Scope) (*metadata.State, []manage.RangeEnd, error) {
	before, err := s.writers()
	if err != nil {
		return nil, nil, err
	}
	brokers := brokersOf(before)
	// Without this round, a broker that does not respond would keep all others paused at every attempt.
	if _, err := s.askAll(sc, brokers, part{Step: stepReady}, readyTimeout); err != nil {
		return nil, nil, err
	}
	token := hex.EncodeToString(s.Member.NewID())
	var lapsed error
	resumed := host.NewGroup(s.Host, sc)
	resume := func() {
		resumed.Go("broker.backup.resume", func(sc *host.Scope) error {
			_, lapsed = s.askAll(sc, brokers, part{Step: stepResume, Token: token}, storage.PauseMax)
			return nil
		})
	}
	until := s.Host.Now().Add(pauseTimeout)
	ends, err := s.askAll(sc, brokers, part{Step: stepPause, Token: token}, pauseTimeout)
	if err == nil {
		_, err = s.Member.SyncUntil(sc, until)
	}
	var state *metadata.State
	if err != nil {
		resume()
	} else {
		s.Member.Meta.Read(func(live *metadata.State) {
			resume() // the state cannot change during the read, so producers need not wait for the copy
			state = live.Clone()
		})
	}
	if err := cmp.Or(resumed.Wait(), err, lapsed); err != nil {
		return nil, nil, err
	}
	probe.Hit(probe.BrokerBackupCut)
	return state, ends, checkPaused(state, before)
}

// checkPaused fails if the state has an open range on a WAL that was not paused.
func checkPaused(state *metadata.State, paused map[uuid.UUID]writer) error {
	after, err := writers(state)
	for _, id := range slices.SortedFunc(maps.Keys(after), uuid.UUID.Compare) {
		if after[id] != paused[id] {
			return errLeadersChanged
		}
	}
	return err
}

// flush returns the metadata after every live broker has uploaded its WAL. A recovery uploads without being asked.
func (s *Service) flush(sc *host.Scope) (state *metadata.State, _ error) {
	var brokers []writer
	s.Member.Meta.Read(func(live *metadata.State) {
		for _, w := range live.WALs() {
			if w.Held && w.Resumed && (w.OpenRanges > 0 || len(live.Owed(w.ID)) > 0) {
				brokers = append(brokers, holderOf(live, &w))
			}
		}
	})
	if _, err := s.askAll(sc, brokers, part{Step: stepFlush}, manage.BackupStepTimeout/2); err != nil {
		return nil, err
	}
	if err := s.Member.Sync(sc); err != nil {
		return nil, err
	}
	s.Member.Meta.Read(func(live *metadata.State) { state = live.Clone() })
	return state, nil
}
