package resident

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

const noBroker = -1

// pool is the connections and the metadata of one client of a library.
type pool struct {
	library
	h       host.Host
	cfg     Config
	role    Role
	traffic Traffic
	topics  []string

	wake   host.Parker
	wakeAt host.Time // the earliest time that the current pass has found not to be due yet; 0 if none

	rng *rand.Rand

	links    []*link      // the first is to the bootstrap address
	leaders  []leadership // by topic
	topicIDs [][16]byte   // by topic; known once it has had a leader

	stale, refreshing bool
	refreshAt, scanAt host.Time
	fruitless         int // the refreshes in a row that brought no new leader
}

type leadership struct{ broker, epoch int32 }

func newPool(h host.Host, cfg Config, defaults library, role Role, traffic Traffic) *pool {
	p := &pool{library: defaults, h: h, cfg: cfg, role: role, traffic: traffic, topics: traffic.Topics(), wake: h.Parker()}
	p.topicIDs = make([][16]byte, len(p.topics))
	p.rng = h.Rand(fmt.Sprint("resident.library.", role))
	p.restart()
	return p
}

// restart is a new client.
func (p *pool) restart() {
	for _, l := range p.links {
		l.disconnect()
	}
	p.links = []*link{{pool: p, broker: noBroker, addr: p.cfg.Brokers[0] + ":" + KafkaPort}}
	p.rebootstrap()
}

// rebootstrap forgets all brokers, and returns to the bootstrap address. As Java does, it closes only the connections
// to the brokers that its metadata lists.
func (p *pool) rebootstrap() {
	for _, l := range p.links {
		if l.listed && l.broker != noBroker {
			l.disconnect()
		}
		l.listed = l.broker == noBroker
	}
	p.leaders = slices.Repeat([]leadership{{noBroker, -1}}, len(p.topics))
	p.stale = true
}

// zone returns the zone that the client names, or "".
func (p *pool) zone() string {
	if p.role == Producer {
		return p.cfg.ProducerAt.Zone
	}
	return p.cfg.ConsumerAt.Zone
}

// jittered is doubled with the fifth by which the libraries vary each wait. Without that, the dials to one machine
// would all end together, and leave the client free to try another.
func (p *pool) jittered(first, last time.Duration, failures int) time.Duration {
	const spread = 0.2
	factor := 1 - spread + 2*spread*p.rng.Float64()
	return min(last, time.Duration(factor*float64(doubled(first, last, failures))))
}

// run makes a pass whenever something has happened or is due. work sends the requests of a producer or a consumer.
func (p *pool) run(sc *host.Scope, work func(to *link)) {
	for sc.Err() == nil {
		p.wakeAt = 0
		p.scan()
		p.refresh()
		for _, l := range slices.Clone(p.links) {
			if l.broker != noBroker {
				work(l)
			}
			l.expire()
		}
		_ = p.wake.Park(sc, p.wakeAt) // whatever ends the wait, the next pass looks at everything
	}
}

// isDue reports whether a time has come, and otherwise arranges a pass for then.
func (p *pool) isDue(at host.Time) bool {
	if at <= p.h.Now() {
		return true
	}
	if p.wakeAt == 0 || at < p.wakeAt {
		p.wakeAt = at
	}
	return false
}

// leastLoaded returns the connected broker with the fewest requests under way, and a random one among equals. Without
// one it dials the broker that it has tried longest ago, and returns nil.
func (p *pool) leastLoaded() *link {
	listed := slices.DeleteFunc(slices.Clone(p.links), func(l *link) bool { return !l.listed })
	p.rng.Shuffle(len(listed), func(i, j int) { listed[i], listed[j] = listed[j], listed[i] })
	var best, idle *link
	dialing := false
	for _, l := range listed {
		switch {
		case l.ready:
			if l.canSend() && (best == nil || len(l.pending) < len(best.pending)) {
				best = l
			}
		case l.attempt != nil:
			dialing = true
		case p.isDue(l.dialAt) && (idle == nil || l.dialAt < idle.dialAt):
			idle = l
		}
	}
	waits := dialing && p.awaitsDials
	if best == nil && idle != nil && !waits {
		idle.canSend()
		p.isDue(p.h.Now().Add(firstRetry))
	}
	return best
}

func (p *pool) scan() {
	isDownLeader := func(l *link) bool {
		return l.failures > 0 && slices.ContainsFunc(p.leaders, func(x leadership) bool { return x.broker == l.broker })
	}
	if p.scans && slices.ContainsFunc(p.links, isDownLeader) && p.isDue(p.scanAt) {
		p.stale = true
		p.scanAt = p.h.Now().Add(time.Second)
		p.isDue(p.scanAt)
	}
}

func (p *pool) refresh() {
	if !p.stale || p.refreshing || !p.isDue(p.refreshAt) {
		return
	}
	from := p.leastLoaded()
	if from == nil {
		return
	}
	req := &kmsg.MetadataRequest{Version: 13, AllowAutoTopicCreation: true}
	for _, name := range p.topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	p.refreshing = true
	from.send(req, func(resp kmsg.Response) {
		p.refreshing = false
		if resp != nil {
			p.learn(resp.(*kmsg.MetadataResponse))
		}
		p.refreshAt = p.h.Now().Add(doubled(firstRetry, lastRetry, p.fruitless))
		p.fruitless++
	})
}

func (p *pool) learn(resp *kmsg.MetadataResponse) {
	if resp.ErrorCode == codeRebootstrapRequired {
		p.rebootstrap()
		return
	}
	for _, l := range p.links {
		l.listed = false
	}
	for _, b := range resp.Brokers {
		p.locate(b.NodeID, b.Host, b.Port).listed = true
	}
	for _, l := range p.links {
		if !l.listed && p.dropsUnlisted {
			l.disconnect()
		}
	}
	incomplete := false
	for _, t := range resp.Topics {
		if len(t.Partitions) > 0 {
			incomplete = incomplete || t.Partitions[0].ErrorCode != 0
			topic := slices.Index(p.topics, *t.Topic)
			p.topicIDs[topic] = t.TopicID
			p.follow(topic, leadership{t.Partitions[0].Leader, t.Partitions[0].LeaderEpoch})
		}
	}
	p.stale = incomplete || slices.ContainsFunc(p.leaders, func(l leadership) bool { return l.broker == noBroker })
}

// locate returns the link to a broker, which is at an address from now on.
func (p *pool) locate(broker int32, hostname string, port int32) *link {
	addr := fmt.Sprint(hostname, ":", port)
	i := slices.IndexFunc(p.links, func(l *link) bool { return l.broker == broker })
	if i < 0 {
		i = len(p.links)
		p.links = append(p.links, &link{pool: p, broker: broker, addr: addr})
	}
	l := p.links[i]
	if l.addr != addr && !p.keepsConnections {
		l.close(errors.New("the broker's address has changed"))
	}
	l.addr = addr
	return l
}

// follow takes note of a topic's leader, unless a later one is known.
func (p *pool) follow(topic int, l leadership) {
	if l.epoch > p.leaders[topic].epoch {
		p.fruitless = 0
	}
	if l.epoch >= p.leaders[topic].epoch {
		p.leaders[topic] = l
	}
}

// redirect handles a partition's error. named is the leader that the response names (KIP-951).
func (p *pool) redirect(from *link, topic int, failure error, named leadership) {
	p.traffic.Troubled(p.role, from.addr, failure)
	if errors.Is(failure, ErrRedirected) {
		p.stale = true
	}
	if named.broker != noBroker {
		p.follow(topic, named)
	}
}
