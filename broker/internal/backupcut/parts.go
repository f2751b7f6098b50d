package backupcut

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const methodPart = rpc.BulkMethod | 122 // a part; a JSON array of manage.RangeEnd

// partStep is what one broker asks of the others.
type partStep string

const (
	stepReady  partStep = "ready"
	stepPause  partStep = "pause"
	stepResume partStep = "resume" // fails if the pause had ended by itself
	stepFlush  partStep = "flush"
)

// part is a request to one broker epoch.
type part struct {
	Step  partStep `json:"step"`
	Epoch int64    `json:"epoch"`
	Token string   `json:"token,omitempty"` // names a pause
}

// askAll sends a request to all brokers at once. It waits for each, so that one failure leaves no other broker paused.
func (s *Service) askAll(
	sc *host.Scope, brokers []writer, request part, timeout time.Duration,
) ([]manage.RangeEnd, error) {
	ends, errs := make([][]manage.RangeEnd, len(brokers)), make([]error, len(brokers))
	err := fanout.Each(sc, s.Host, len(brokers), max(len(brokers), 1), func(sc *host.Scope, i int) error {
		if request.Step == stepPause && host.Buggify(s.Host, "broker.backup.late") {
			_ = s.Host.Sleep(sc, pauseTimeout/2) // if sc has ended, so does the call
		}
		own := request
		own.Epoch = brokers[i].epoch
		body, _ := json.Marshal(own) // it has only strings and integers
		body, err := s.call(sc, brokers[i], body, timeout)
		if err == nil {
			err = json.Unmarshal(body, &ends[i])
		}
		if err != nil {
			errs[i] = fmt.Errorf("broker %d failed at the step %q: %w", brokers[i].broker, request.Step, err)
		}
		return nil
	})
	return slices.Concat(ends...), cmp.Or(err, cmp.Or(errs...))
}

// call does not read the metadata, as Member.Call would, because a cut resumes the brokers while it copies that.
func (s *Service) call(sc *host.Scope, to writer, body []byte, timeout time.Duration) ([]byte, error) {
	if to.broker != s.Member.NodeID {
		return s.Member.Pool().Call(sc, to.address, methodPart, body, timeout)
	}
	sc, cancel := sc.Child(s.Host.Now().Add(timeout))
	defer cancel()
	return s.servePart(sc, nil, body)
}

func (s *Service) servePart(sc *host.Scope, _ *rpc.Peer, body []byte) ([]byte, error) {
	var request part
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	if err := s.Storage.CheckReady(); err != nil {
		return nil, err
	}
	if request.Epoch != s.Member.Epoch {
		return nil, errors.New("it has restarted")
	}
	ends, err := s.takeStep(sc, request)
	if err != nil {
		return nil, err
	}
	return json.Marshal(ends)
}

func (s *Service) takeStep(sc *host.Scope, request part) (ends []manage.RangeEnd, _ error) {
	switch request.Step {
	case stepReady:
		return nil, nil
	case stepPause:
		if !s.Storage.Pause.Begin(request.Token) {
			return nil, errors.New("another backup has paused it")
		}
		// These ends include what is not durable yet. A frame may have passed the pause and be about to be acknowledged.
		for _, r := range s.Storage.Engine.PendingEnds() {
			ends = append(ends, manage.RangeEnd{Stream: uint64(r.ID), Epoch: int32(r.Epoch), End: r.End})
		}
		return ends, nil
	case stepResume:
		if !s.Storage.Pause.End(request.Token) {
			return nil, errors.New("its pause had run out")
		}
		return nil, nil
	case stepFlush:
		if s.Storage.StoreIsFull() {
			return nil, errors.New("the object store is full")
		}
		return nil, s.Storage.Engine.FlushPlaced(sc)
	}
	return nil, fmt.Errorf("unknown step %.40q", request.Step)
}
