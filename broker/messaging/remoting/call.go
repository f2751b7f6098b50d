package remoting

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/broker/messaging/remoting/roster"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// waitMax is how long a call waits for memory. Clients time out after 3 s by default.
	waitMax = 2 * time.Second
	// throttleMax is how long a call waits for its quota, as in the other protocols. A send that waited longer would be
	// stored long after its client has given up and sent it again.
	throttleMax = 5 * time.Second
	// callMax is the deadline of a call. It is long enough to outlast a failover.
	callMax = 35 * time.Second
)

// bodyKind limits the body of a request. Serving one takes up to growth times its size.
type bodyKind struct{ bytesMax, growth int }

var (
	noBody      = bodyKind{}
	messageBody = bodyKind{bus.TopicBodyMax, 2}
	jsonBody    = bodyKind{1 << 20, 64}
)

// operation says how the server handles one request code.
type operation struct {
	inOrder func(*call) error // runs before run, in the reading task and so in the order of the requests; may be nil
	run     func(*call) error // runs in the call's own task, unless isImmediate
	body    bodyKind
	polls   bool // the request is a pull, which may wait long for messages
	// isImmediate, unless nil, reports that run has nothing to wait for. The reading task then calls it, which saves
	// starting a task and growing its stack.
	isImmediate func(*call) bool
	// failed, unless nil, runs after any error, even if the request was refused before it ran. isAnswered says that the
	// error is an answeredError. The result replaces isAnswered, so failed can suppress that response.
	failed func(k *call, isAnswered bool) (mayAnswer bool)
	// failsSilently means that an error gets no response, unless it is an answeredError. It is for requests whose errors
	// clients misread, whereas they retry after a timeout. RocketMQ 4's clients take a failed query for "no offset", and
	// skip their backlog. Older Go clients take a refused send-back for done.
	failsSilently bool
	// administers means that errors are logged, because the Go client's admin package reports none to its caller.
	administers bool
}

var sendOperation = operation{
	inOrder: (*call).prepareSend, run: (*call).send, isImmediate: (*call).isImmediateSend, body: messageBody,
}

var sendBackOperation = operation{
	inOrder: (*call).prepareSendBack, run: (*call).sendBack, failed: (*call).sendBackFailed, failsSilently: true,
}

// operations has the supported requests, by RocketMQ's request code.
var operations = map[int16]operation{
	wire.SendMessage:             sendOperation,
	wire.PullMessage:             {inOrder: (*call).preparePull, run: (*call).pull, polls: true},
	wire.QueryConsumerOffset:     {run: (*call).committedOffset, failsSilently: true},
	wire.UpdateConsumerOffset:    {inOrder: (*call).prepareCommit, run: (*call).commit},
	wire.SearchOffsetByTimestamp: {run: (*call).offsetAtTime},
	wire.GetMaxOffset:            {run: (*call).endOffset},
	wire.GetMinOffset:            {run: (*call).startOffset},
	wire.Heartbeat:               {run: (*call).heartbeat, body: jsonBody},
	wire.UnregisterClient:        {run: (*call).unregister},
	wire.ConsumerSendMsgBack:     sendBackOperation,
	wire.EndTransaction:          {run: (*call).endTransaction},
	wire.GetConsumerListByGroup:  {run: (*call).members},
	wire.LockBatchMQ:             {run: (*call).lock, body: jsonBody},
	wire.UnlockBatchMQ:           {run: (*call).unlock, body: jsonBody},
	wire.CheckClientConfig:       {run: (*call).checkFilter, body: jsonBody},
	wire.GetRouteInfoByTopic:     {run: (*call).route},
	wire.SendMessageV2:           sendOperation,
	wire.SendBatchMessage:        sendOperation,
	wire.LitePullMessage:         {inOrder: (*call).preparePull, run: (*call).pull, polls: true},

	wire.UpdateAndCreateTopic:                 adminOperation((*administration).updateTopic, noBody),
	wire.UpdateAndCreateTopicList:             adminOperation((*administration).updateTopics, jsonBody),
	wire.GetAllTopicConfig:                    adminOperation((*administration).describeTopics, noBody),
	wire.GetBrokerRuntimeInfo:                 adminOperation((*administration).brokerStatus, noBody),
	wire.PutKVConfig:                          adminOperation((*administration).orderedQueues, noBody),
	wire.GetKVConfig:                          adminOperation((*administration).orderedQueues, noBody),
	wire.DeleteKVConfig:                       adminOperation((*administration).checkKeyNamespace, noBody),
	wire.GetBrokerClusterInfo:                 adminOperation((*administration).describeCluster, noBody),
	wire.UpdateAndCreateSubscriptionGroup:     adminOperation((*administration).updateGroup, jsonBody),
	wire.GetAllSubscriptionGroupConfig:        adminOperation((*administration).listGroups, noBody),
	wire.GetTopicStatsInfo:                    adminOperation((*administration).topicStatus, noBody),
	wire.GetConsumerConnectionList:            adminOperation((*administration).listConsumers, noBody),
	wire.GetAllTopicListFromNameServer:        adminOperation((*administration).listTopics, noBody),
	wire.DeleteSubscriptionGroup:              adminOperation((*administration).deleteGroup, noBody),
	wire.GetConsumeStats:                      adminOperation((*administration).consumerProgress, noBody),
	wire.DeleteTopicInBroker:                  adminOperation((*administration).deleteTopic, noBody),
	wire.DeleteTopicInNameSrv:                 adminOperation((*administration).deleteRoute, noBody),
	wire.InvokeBrokerToResetOffset:            adminOperation((*administration).resetOffsets, noBody),
	wire.GetTopicsByCluster:                   adminOperation((*administration).listTopics, noBody),
	wire.UpdateAndCreateSubscriptionGroupList: adminOperation((*administration).updateGroups, jsonBody),
	wire.QueryTopicConsumeByWho:               adminOperation((*administration).listReaders, noBody),
	wire.GetSystemTopicListFromBroker:         adminOperation((*administration).listSystemTopics, noBody),
	wire.ViewBrokerStatsData:                  adminOperation((*administration).statistics, noBody),
	wire.GetTopicConfig:                       adminOperation((*administration).describeTopic, noBody),
	wire.GetSubscriptionGroupConfig:           adminOperation((*administration).describeGroup, noBody),
}

// call is one request.
type call struct {
	s        *Server
	c        *conn
	op       operation
	request  *wire.Frame
	unread   int // bytes of the request's body that are still to be read
	response wire.Frame
	sc       *host.Scope
	cancel   func()
	leave    func() // undoes enter; nil before
	client   *access.Client
	memory   *frontend.RequestMemory
	held     int64          // bytes that the call has taken from memory
	outbound *transfer.Hold // the memory reserved for a pull's response; nil for other calls
	badField error          // set by number and optional if a field is malformed

	published bool // it is a send that the connection's Flow counts as in flight

	// Guarded by c.mu.
	share    clientmem.Share
	charged  int64 // to share, from enter to leave
	detached bool  // the call goes on without a task; see detach

	// What op.inOrder leaves for op.run:
	queue   *groupQueue
	commits *commits
	back    *sendBack
}

// errFinishesItself is returned by an operation that calls finish itself, now or later.
var errFinishesItself = errors.New("the call finishes itself")

// start runs a call that has been admitted, without making the reading task wait for its outcome.
func (k *call) start() {
	if k.op.isImmediate != nil && k.op.isImmediate(k) {
		k.run()
		return
	}
	k.c.h.Go(k.sc, "remoting.call", func(*host.Scope) { k.run() })
}

func (k *call) run() {
	if err := k.op.run(k); !errors.Is(err, errFinishesItself) {
		k.finish(err)
	}
}

// finish responds, and gives back all that the call holds.
func (k *call) finish(err error) {
	if k.published {
		k.c.nc.Flow.Acknowledged(1)
	}
	response := &k.response
	if err != nil {
		response = k.failure(err)
	}
	_, isAnswered := errors.AsType[answeredError](err)
	if err != nil && k.op.failed != nil {
		isAnswered = k.op.failed(k, isAnswered)
	}
	// A silent failure gets no response. Neither does a one-way request, or a frame that is itself a response.
	if (err == nil || isAnswered || !k.op.failsSilently) && k.request.Flags&(wire.IsOneWay|wire.IsResponse) == 0 {
		response.Encoding, response.ID, response.Flags = k.request.Encoding, k.request.ID, wire.IsResponse
		k.c.sendHeld(response, k.outbound)
	} else {
		k.outbound.Release()
	}
	k.release()
	k.cancel()
	if k.leave != nil {
		k.leave()
	}
}

// release gives back the call's request memory.
func (k *call) release() {
	if k.held > 0 {
		k.memory.Release(k.held)
		k.held = 0
	}
}

// failure counts an error and returns its response. It also logs the errors that the client is not told of, and those
// of invalid requests and filters.
func (k *call) failure(err error) *wire.Frame {
	k.c.nc.Counters.Errors.Add(1)
	f := &wire.Frame{Code: codeOf(err), Remark: err.Error()}
	isBusy := f.Code == wire.SystemBusy
	if isBusy && k.op.body == messageBody {
		// The producers of RocketMQ 4 and of the Go client retry SystemError, but not SystemBusy.
		f.Code = wire.SystemError
	}
	if k.client == nil {
		return f
	}
	f.Remark = k.client.Namespace.Hide(f.Remark)
	if k.op.body == messageBody && !isBusy {
		k.client.ChargeRequest(0) // the bus charges sends to the quota, but most that fail do not get that far
	}
	isUnseen := k.request.Flags&wire.IsOneWay != 0 || k.op.failsSilently ||
		k.op.administers && f.Code != wire.ConsumerNotOnline
	if isUnseen || f.Code == wire.InvalidParameter || f.Code == wire.SubscriptionParseFailed {
		k.c.warn("a remoting request has failed", fmt.Errorf("request code %d: %w", k.request.Code, err))
	}
	return f
}

// number returns a field that must be an integer of at least 0. Otherwise it sets k.badField, which the caller checks.
func (k *call) number(name string) int64 {
	n := k.optional(name, -1)
	if n < 0 {
		k.badField = refuse(wire.InvalidParameter,
			"the field %s is %.40q; expected 0 or more", name, k.request.Fields.Get(name))
	}
	return n
}

// optional returns an integer field, or absent if the request lacks it. For a malformed field it also sets k.badField.
func (k *call) optional(name string, absent int64) int64 {
	text := k.request.Fields.Get(name)
	if text == "" {
		return absent
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		k.badField = refuse(wire.InvalidParameter, "the field %s is %.40q; expected an integer", name, text)
		return absent
	}
	return n
}

func decimal[N int32 | int64](n N) string { return strconv.FormatInt(int64(n), 10) }

func (k *call) decodeBody(into any) error {
	if err := json.Unmarshal(k.request.Body, into); err != nil {
		return refuse(wire.InvalidParameter, "malformed body: %.200s", err)
	}
	return nil
}

// object is a JSON object of a response.
type object map[string]any

// respondWith responds with the JSON of body.
func (k *call) respondWith(body any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return k.respondWithBody(text)
}

func (k *call) respondWithBody(body []byte) error {
	if len(body) > deliverableMax {
		return refuse(wire.InvalidParameter,
			"the response exceeds the 16 MiB that clients take; use weir topic or weir group")
	}
	k.response.Body = body
	return nil
}

// hold takes more request memory until the call ends, and waits at most wait for it. Up to smallBytes are free. The
// call's total is capped as the charge for a single request is.
func (k *call) hold(bytes int, wait time.Duration) error {
	more := k.memory.Charge(k.held+int64(bytes)) - k.held
	if bytes <= smallBytes || more <= 0 {
		return nil
	}
	sc, cancel := k.sc.Child(k.c.h.Now().Add(wait))
	defer cancel()
	if !k.memory.TryAcquire(more) && k.memory.Acquire(sc, more) != nil {
		return errBusy
	}
	k.held += more
	return nil
}

// awaitQuota delays a call until its client's usage is paid for. If that takes more than throttleMax it fails, but only
// after waitMax, because clients retry at once.
func (k *call) awaitQuota(kind quota.Kind) error {
	wait := k.client.Overdrawn(kind)
	if wait == 0 {
		return nil
	}
	var until host.Time
	if wait > throttleMax {
		until = k.c.h.Now().Add(waitMax)
	}
	sc, cancel := k.sc.Child(until)
	defer cancel()
	if k.client.AwaitQuota(sc, kind) != nil {
		return bus.ErrThrottled
	}
	return nil
}

// refusal is an error that has its own code.
type refusal struct {
	code int16
	text string
}

func (r *refusal) Error() string { return r.text }

func refuse(code int16, format string, args ...any) error {
	return &refusal{code, fmt.Sprintf(format, args...)}
}

// answeredError gets a response even from an operation that fails silently. It is for a request that is malformed or
// names nothing, which no repetition would cure.
type answeredError struct{ error }

func (e answeredError) Unwrap() error { return e.error }

func answered(err error) error {
	if err == nil {
		return nil
	}
	return answeredError{err}
}

var errBusy = refuse(wire.SystemBusy, "the broker's memory for clients is in use; retry, or raise --memory")

// codes translate the errors of other packages. The first match counts.
var codes = []struct {
	err  error
	code int16
}{
	{bus.ErrUnknownOutcome, wire.SystemError},
	{bus.ErrThrottled, wire.SystemBusy},
	{bus.ErrNotFound, wire.TopicNotExist},
	{replica.ErrUnknownPartition, wire.TopicNotExist},
	{bus.ErrInvalid, wire.MessageIllegal},
	{bus.ErrTooLarge, wire.MessageIllegal},
	{admin.ErrTopicName, wire.InvalidParameter},
	{admin.ErrReservedName, wire.InvalidParameter},
	{roster.ErrRefused, wire.InvalidParameter},
	{bus.ErrDenied, wire.NoPermission},
	{bus.ErrLimit, wire.NoPermission},
	{access.ErrTenantLimit, wire.NoPermission},
	{replica.ErrPolicy, wire.NoPermission},
	{bus.ErrReceipt, wire.InvalidParameter},
	{admin.ErrPartitions, wire.InvalidParameter},
	{admin.ErrDeletionDisabled, wire.NoPermission},
	{replica.ErrInternalTopic, wire.InvalidParameter},
}

func codeOf(err error) int16 {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.code
	}
	for _, c := range codes {
		if errors.Is(err, c.err) {
			return c.code
		}
	}
	return wire.SystemError
}
