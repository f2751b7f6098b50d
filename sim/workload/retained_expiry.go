package workload

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// In this workload, a Kafka client writes retained MQTT messages, as docs/internals/format/mqtt.md describes them. Each
// key gets one that expires after a second and one that lasts, in either order. After the faults, and without further
// writes, exactly the keys whose second message lasts must have a value.

// RoleRetainer writes retained messages with lifetimes.
const RoleRetainer Role = "retainer"

// OpRetain writes both messages of a new key, as Pick decides. It is stored in plans.
const OpRetain OpKind = "retain"

// WorkRetainedExpired counts the keys whose expired message has left the store.
const WorkRetainedExpired = "expired retained messages removed"

// retainedLog is in a namespace of its own, which the MQTT clients of other features do not read.
const retainedLog = "ns.retainer.mqtt.retained"

func retainedExpiryFeature() *feature {
	return &feature{
		name: "retained expiry", transcribed: true, roles: []Role{RoleRetainer}, ops: []OpKind{OpRetain},
		topics: []string{retainedLog}, work: []string{WorkRetainedExpired},
		drawClients: func(rng *rand.Rand, _ *Settings) []Client {
			if rng.IntN(4) > 0 {
				return nil
			}
			return []Client{{ID: 37, Role: RoleRetainer, Machine: coreClients, Think: 500 * time.Millisecond}}
		},
		drawOp: func(d *drawer) Op { return Op{Kind: OpRetain, Patience: requestTimeout, Pick: d.rng.Uint64()} },
		start:  func(c *Crowd) featureRun { return &retainerRun{c: c} },
	}
}

// retainerRun is the retainer of one run.
type retainerRun struct {
	c       *Crowd
	created bool
	keys    int
	judged  []retainedKey // those whose two messages were acknowledged
}

// retainedKey is a key with its second message.
type retainedKey struct {
	name   string
	offset int64
	lasts  bool
}

func (r *retainerRun) do(a *actor, sc *host.Scope, op *Op) {
	r.created = r.created || a.ensureTopic(sc, retainedLog, 1, setting("cleanup.policy", "compact"))
	if !r.created {
		return
	}
	r.keys++
	key := retainedKey{name: fmt.Sprint("key/", r.keys), lasts: op.choices().IntN(2) == 0}
	if r.retain(a, sc, key.name, !key.lasts) < 0 {
		return
	}
	key.offset = r.retain(a, sc, key.name, key.lasts)
	if key.offset >= 0 {
		r.judged = append(r.judged, key)
	}
}

// retain sends a message once, and returns its offset, or -1.
func (r *retainerRun) retain(a *actor, sc *host.Scope, key string, lasts bool) int64 {
	const retainedAndExpiring = 0x14
	seconds := uint32(1)
	if lasts {
		seconds = math.MaxUint32 // beyond every clock fault
	}
	properties := binary.BigEndian.AppendUint32([]byte{retainedAndExpiring}, seconds)
	properties = append(properties, 0, 0, 0, 0) // no publisher, content type, response topic or correlation data
	return a.produceUnlisted(sc, retainedLog, batch.Record{
		Timestamp: r.c.w.Wall().UnixMilli(), Key: []byte(key), Value: []byte("payload"),
		Headers: []batch.Header{{Key: "weir.mqtt", Value: properties}},
	})
}

// valued returns the keys that have a value.
func (r *retainerRun) valued(a *actor, sc *host.Scope) (keys []string, err error) {
	a.wire.leaderRetries = 1
	note := func(_ batch.Batch, rec *kmsg.Record) {
		if rec.Value != nil {
			keys = append(keys, string(rec.Key))
		}
	}
	for at := int64(0); ; {
		read, ok := a.fetchAtReadCommitted(sc, check.Partition{Topic: retainedLog}, at, readBackBytes, 0, note)
		if !ok || read.To == at && at < read.HighWatermark {
			return nil, errors.New("a fetch failed or returned nothing")
		}
		if read.To >= read.HighWatermark {
			return keys, nil
		}
		at = read.To
	}
}

func (r *retainerRun) settle() error {
	if r.c.lostOffsets != nil {
		r.judged = slices.DeleteFunc(r.judged, func(k retainedKey) bool {
			return r.c.lostOffsets(check.Partition{Topic: retainedLog}, k.offset)
		})
	}
	if len(r.judged) == 0 {
		return nil
	}
	deadline := r.c.w.Now() + compactionTakes
	for {
		left, err := r.expiredLeft()
		switch {
		case err != nil:
			return err
		case left == "":
			expired := slices.DeleteFunc(r.judged, func(k retainedKey) bool { return k.lasts })
			r.c.exercised.Add(WorkRetainedExpired, len(expired))
			return nil
		case r.c.w.Now() > deadline:
			return blame(oracleCompaction, "%v after healing, %s still has a value", compactionTakes.Sub(0), left)
		}
		err = r.c.w.RunUntil(r.c.w.Now().Add(2 * time.Second))
		if err != nil {
			return err
		}
	}
}

// expiredLeft requires that the lasting messages are there, and returns a key that should have no value, or "".
func (r *retainerRun) expiredLeft() (left string, err error) {
	var valued []string
	err = r.c.eventually("read "+retainedLog, func(a *actor, sc *host.Scope) (err error) {
		valued, err = r.valued(a, sc)
		return err
	})
	if err != nil {
		return "", err
	}
	for _, k := range r.judged {
		switch has := slices.Contains(valued, k.name); {
		case k.lasts && !has:
			return "", blame(oracleAnswer, "the retained message of %s at offset %d is gone", k.name, k.offset)
		case !k.lasts && has:
			left = k.name
		}
	}
	return left, nil
}

func (*retainerRun) readBack() error { return nil }
