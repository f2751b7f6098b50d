package amqp

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

const statsColumn = "message_stats"

// statistic is a counter in message_stats, and the events that it counts.
type statistic struct {
	name   string
	events []event
}

var (
	deliveryStatistics = []statistic{
		{"deliver", []event{eventDeliver}},
		{"deliver_no_ack", []event{eventDeliverNoAck}},
		{"get", []event{eventGet}},
		{"get_no_ack", []event{eventGetNoAck}},
		{"get_empty", []event{eventGetEmpty}},
		{"deliver_get", []event{eventDeliver, eventDeliverNoAck, eventGet, eventGetNoAck}},
		{"redeliver", []event{eventRedeliver}},
		{"ack", []event{eventAck}},
	}
	queueStatistics    = append([]statistic{{"publish", []event{eventPublish}}}, deliveryStatistics...)
	exchangeStatistics = []statistic{{"publish_in", []event{eventPublishIn}}, {"publish_out", []event{eventPublishOut}}}
	overviewStatistics = append([]statistic{
		{"publish", []event{eventPublishIn}},
		{"drop_unroutable", []event{eventDropped}},
		{"return_unroutable", []event{eventReturned}},
	}, deliveryStatistics...)
)

// messageStats is a reading as the API shows it. Its JSON object is many times larger, so that is built only while it
// is written.
type messageStats struct {
	reading
	shown []statistic
}

func (m *messageStats) measure(s statistic) (total int64, rate float64) {
	var recent int64
	for _, e := range s.events {
		total += m.Total[e]
		recent += m.Recent[e]
	}
	return total, float64(recent) / rateInterval.Seconds()
}

func (m *messageStats) MarshalJSON() ([]byte, error) {
	type details struct {
		Rate json.Number `json:"rate"`
	}
	fields := object{}
	for _, s := range m.shown {
		total, rate := m.measure(s)
		fields[s.name] = total
		// RabbitMQ always writes a fraction, and clients in Java cast the value to Double.
		fields[s.name+"_details"] = details{json.Number(strconv.FormatFloat(rate, 'f', 1, 64))}
	}
	return json.Marshal(fields)
}

// cell returns what a path such as publish or publish_details.rate sorts by. m may be nil.
func (m *messageStats) cell(path string) float64 {
	if m == nil {
		return 0
	}
	name, isRate := strings.CutSuffix(path, "_details.rate")
	i := slices.IndexFunc(m.shown, func(s statistic) bool { return s.name == name })
	if i < 0 {
		return 0
	}
	total, rate := m.measure(m.shown[i])
	if isRate {
		return rate
	}
	return float64(total)
}

// wantsFromPeers reports whether the response needs a column for which all brokers must be asked.
func (k *apiCall) wantsFromPeers(column string) bool {
	needed := k.keepsColumn(column) || strings.HasPrefix(k.query.Get("sort"), column)
	return needed && !k.asks("disable_stats")
}

// readMeters returns the sum of all brokers' readings for each subject.
func (k *apiCall) readMeters(subjects []subject) ([]reading, error) {
	sums := make([]reading, len(subjects))
	var mu host.Mutex
	mu.Init(k.s.h)
	return sums, k.eachBroker(func(sc *host.Scope, broker int32) error {
		done := 0
		for part := range slices.Chunk(subjects, subjectsAtOnce) {
			response, err := k.s.ask(sc, broker, peerRequest{Subjects: part})
			if err != nil {
				return err
			}
			mu.Lock()
			for i := range response.Readings {
				sums[done+i].add(&response.Readings[i])
			}
			mu.Unlock()
			done += len(part)
		}
		return nil
	})
}

// addStats adds message_stats to rows. As in RabbitMQ, a queue or an exchange that has had no traffic gets none.
func (k *apiCall) addStats(rows []object, subjectOf func(object) subject, shown []statistic) error {
	if !k.wantsFromPeers(statsColumn) {
		return nil
	}
	subjects := make([]subject, len(rows))
	for i, row := range rows {
		subjects[i] = subjectOf(row)
	}
	readings, err := k.readMeters(subjects)
	for i, r := range readings {
		if r != (reading{}) {
			rows[i][statsColumn] = &messageStats{r, shown}
		}
	}
	return err
}

// completeQueues returns the function that adds counts and rates to the rows of some of these queues.
func (k *apiCall) completeQueues(queues ...hostedQueue) func([]object) error {
	byName := make(map[objectName]*hostedQueue, len(queues))
	for i := range queues {
		q := &queues[i]
		byName[objectName{toQueue, q.vhost.Name, q.Name}] = q
	}
	queueIn := func(row object) *hostedQueue {
		return byName[objectName{toQueue, row["vhost"].(string), row["name"].(string)}]
	}
	subjectOf := func(row object) subject { return subject{Queue: queueIn(row).ID} }
	return func(rows []object) error {
		if err := k.addCounts(rows, queueIn); err != nil {
			return err
		}
		return k.addStats(rows, subjectOf, queueStatistics)
	}
}

// completeExchanges adds policies and rates to the rows of exchanges.
func (k *apiCall) completeExchanges(rows []object) error {
	for _, row := range rows {
		if x := k.exchangeSubject(row); x.Exchange != "" {
			addPolicies(row, k.hosts.Enter(bus.VirtualHost{Name: x.VHost}).Policies().OfExchange(x.Exchange))
		}
	}
	return k.addStats(rows, k.exchangeSubject, exchangeStatistics)
}

// exchangeSubject returns none without Describe. Everybody sees the predefined exchanges, but not their traffic.
func (k *apiCall) exchangeSubject(row object) subject {
	of := subject{Namespace: k.client.Namespace, VHost: row["vhost"].(string), Exchange: row["name"].(string)}
	resource := queuedef.ExchangePrefix + queuedef.HostPrefix(of.VHost) + cmp.Or(of.Exchange, "amq.default")
	if !k.client.Permissions().May(acl.Describe, acl.Topic, of.Namespace.Add(resource)) {
		return subject{}
	}
	return of
}

// sumStats returns the message_stats of the overview, from the completed rows of queues and exchanges.
func sumStats(rows []object) *messageStats {
	sum := &messageStats{shown: overviewStatistics}
	for _, row := range rows {
		if stats, counted := row[statsColumn].(*messageStats); counted {
			sum.add(&stats.reading)
		}
	}
	return sum
}
