package resident

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/harness/kafkawire"
	"github.com/weirmq/weir/sim/messaging/clientconn"
)

// route is a Kafka client's connection to one leader or coordinator, which it follows from broker to broker.
type route struct {
	*client
	// find asks the broker of the connection for the address to use. It returns "" while there is none.
	find    func() (addr string, err error)
	found   bool
	topicID [16]byte // of a leader's topic
}

// leaderOf returns the route to the application's partition. The topic is created when it is first asked for.
func leaderOf(c *client) *route {
	r := &route{client: c}
	r.find = func() (string, error) {
		resp, err := kafkaCall[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{
			Version: 10, Topics: []kmsg.MetadataRequestTopic{{Topic: &c.Name}}, AllowAutoTopicCreation: true,
		})
		if err != nil {
			return "", err
		}
		r.topicID = resp.Topics[0].TopicID
		for _, b := range resp.Brokers {
			for _, p := range resp.Topics[0].Partitions {
				if p.Partition == 0 && p.Leader == b.NodeID {
					return fmt.Sprint(b.Host, ":", b.Port), nil
				}
			}
		}
		return "", nil
	}
	return r
}

// The types of coordinator.
const groupCoordinator, transactionCoordinator = 0, 1

// coordinatorOf returns a route to a coordinator of the application, which has a connection of its own.
func coordinatorOf(beside *client, coordinatorType int8) *route {
	c := &client{
		Config: beside.Config, flow: beside.flow, role: beside.role, zone: beside.zone, h: beside.h, sc: beside.sc,
		next: beside.next,
	}
	return &route{client: c, find: func() (string, error) {
		resp, err := kafkaCall[*kmsg.FindCoordinatorResponse](c,
			&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: c.Name, CoordinatorType: coordinatorType})
		if err != nil || resp.ErrorCode != 0 {
			return "", err
		}
		return fmt.Sprint(resp.Host, ":", resp.Port), nil
	}}
}

// reach connects to the right broker. Like real clients, it asks the one that it is connected to while that responds.
func (r *route) reach() error {
	if r.found {
		return nil
	}
	if err := r.connect(); err != nil {
		return err
	}
	addr, err := r.find()
	if err != nil {
		return err
	}
	if addr == "" {
		return fmt.Errorf("%w: no broker is responsible", ErrRedirected)
	}
	err = r.dial(addr)
	r.found = err == nil
	return err
}

// Older releases of franz-go have no names for these error codes. weirtest links this package, and must compile with
// the release that a user's service has.
const (
	codeInvalidRecordState       = 121
	codeShareSessionNotFound     = 122
	codeInvalidShareSessionEpoch = 123
	codeRebootstrapRequired      = 129
)

// ask repeats a request until its error code is 0 or among those that the caller handles, or the client is evicted.
func ask[R kmsg.Response](r *route, req kmsg.Request, codeOf func(R) int16, handled ...*kerr.Error) (R, error) {
	for {
		var resp R
		err := r.reach()
		isSent := err == nil
		if isSent {
			resp, err = kafkaCall[R](r.client, req)
		}
		if err == nil && !slices.Contains(handled, kerr.TypedErrorForCode(codeOf(resp))) {
			err = classify(req, codeOf(resp))
		}
		if isSent && err != nil && req.Key() == int16(kmsg.Produce) && !errors.Is(err, ErrRedirected) {
			r.flow.Unsure(r.sending)
		}
		switch {
		case err == nil:
			r.backoff = 0
			return resp, nil
		case errors.Is(err, ErrEvicted):
			return resp, err
		case errors.Is(err, errNotYet):
			err = r.backOff()
		default:
			err = r.recover(err)
		}
		if err != nil {
			return resp, err
		}
	}
}

// recover prepares the attempt that follows a failed one.
func (r *route) recover(failure error) error {
	if !errors.Is(failure, ErrRefused) {
		r.found = false
	}
	if !errors.Is(failure, ErrRefused) && !errors.Is(failure, ErrRedirected) {
		r.leave()
	}
	return r.retryAfter(failure)
}

// errUnsettled follows a change of leader or coordinator. The client stays with the broker that sent it.
var errUnsettled = fmt.Errorf("%w and %w", ErrRedirected, ErrRefused)

// errNotYet is how the protocol of transactions makes a client wait for markers. It needs no fault.
var errNotYet = errors.New("a transaction is still ending")

// classify returns what an error code means to a client, or nil for 0.
func classify(req kmsg.Request, code int16) error {
	var kind error
	switch kerr.TypedErrorForCode(code) {
	case nil:
		return nil
	case kerr.ConcurrentTransactions, kerr.UnstableOffsetCommit:
		return errNotYet
	case kerr.UnknownMemberID, kerr.FencedMemberEpoch, kerr.ProducerFenced, kerr.InvalidProducerEpoch,
		kerr.OutOfOrderSequenceNumber, kerr.InvalidTxnState, kerr.InvalidProducerIDMapping:
		kind = ErrEvicted
	case kerr.RequestTimedOut: // neither Java nor librdkafka refreshes its metadata
		kind = ErrRefused
	case kerr.CoordinatorLoadInProgress:
		kind = errUnsettled
	default:
		kind = ErrRedirected
	}
	return fmt.Errorf("%w: %s: %s", kind, kmsg.NameForKey(req.Key()), kerr.TypedErrorForCode(code).Message)
}

func frameOf(c *client, req kmsg.Request) []byte {
	wire := kafkawire.Client{ID: "resident"}
	if c.zone != "" {
		wire.ID = "zone=" + c.zone
	}
	return wire.Frame(req)
}

// kafkaCall makes one attempt with a request on the client's connection.
func kafkaCall[R kmsg.Response](c *client, req kmsg.Request) (resp R, _ error) {
	if err := c.conn.Send(frameOf(c, req)); err != nil {
		return resp, err
	}
	frame, err := clientconn.Receive(c.conn, c.deadline(), clientconn.ReadSized)
	if err != nil {
		return resp, err
	}
	resp = req.ResponseKind().(R)
	return resp, kafkawire.Decode(frame, resp)
}
