package kafka

import (
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
)

// produceOfParts is a request whose partitions, a hundred a topic, carry so many bytes each; -1 for null.
func produceOfParts(version int16, partitions, size int) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.SetVersion(version)
	for i := range partitions {
		if i%100 == 0 {
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: "t"})
		}
		p := kmsg.ProduceRequestTopicPartition{Partition: int32(i)}
		if size >= 0 {
			p.Records = make([]byte, size)
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// checked is what the check says of a request's body.
func checked(req kmsg.Request, body []byte) error {
	c := call{key: req.Key(), version: req.GetVersion(), api: (&Server{apis: apis}).apiFor(req.Key()), req: req}
	_, err := c.check(body)
	return err
}

func TestAProduceRequestNamesNoMoreThanItCarriesRecordsFor(t *testing.T) {
	for version := int16(3); version <= 13; version++ {
		check := func(partitions, size int) error {
			req := produceOfParts(version, partitions, size)
			return checked(req, req.AppendTo(nil))
		}
		require.NoError(t, check(0, 0), "v%d", version)
		require.NoError(t, check(50, -1), "v%d: a few may have none", version)
		require.NoError(t, check(100_000, batch.HeaderSize), "v%d", version)
		require.ErrorIs(t, check(1000, -1), errHangUp, "v%d", version)
		require.ErrorIs(t, check(100_000, 0), errHangUp, "v%d", version)
		require.ErrorIs(t, check(200_000, batch.HeaderSize), errHangUp, "v%d", version)
	}
	announced := make([]byte, 1<<20)
	binary.BigEndian.PutUint16(announced, 1<<16-1) // no transactional id
	binary.BigEndian.PutUint32(announced[8:], 1<<19)
	require.ErrorIs(t, checked(produceOfParts(8, 0, 0), announced), errHangUp, "a list that does not come")
}

// TestEveryRequestIsCheckedToItsEnd: the layouts are those of the decoder, in every version.
func TestEveryRequestIsCheckedToItsEnd(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	for _, a := range apis {
		for version := a.min; version <= a.max; version++ {
			for range 50 {
				req := kmsg.RequestForKey(a.key)
				randomly(rng, reflect.ValueOf(req).Elem())
				req.SetVersion(version)
				body := req.AppendTo(nil)
				s := skimmer{p: body, flexible: req.IsFlexible(), most: len(body)}
				s.walk(a.layouts[version-a.min])
				s.tags(0)
				require.False(t, s.bad, "key %d v%d: %+v", a.key, version, req)
				require.Empty(t, s.p, "key %d v%d: %+v", a.key, version, req)
				require.NoError(t, checked(req, body), "key %d v%d", a.key, version)
				if len(body) > 0 {
					require.ErrorIs(t, checked(req, body[:rng.IntN(len(body))]), errHangUp, "key %d v%d, cut", a.key, version)
				}
			}
		}
	}
}

// randomly gives everything in v a value.
func randomly(rng *rand.Rand, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if tags, ok := v.Addr().Interface().(*kmsg.Tags); ok {
			if rng.IntN(3) == 0 {
				tags.Set(90+rng.Uint32N(1000), []byte(randomName(rng)))
			}
			return
		}
		for i := range v.NumField() {
			randomly(rng, v.Field(i))
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), rng.IntN(4), 4))
		for i := range v.Len() {
			randomly(rng, v.Index(i))
		}
	case reflect.Array:
		for i := range v.Len() {
			randomly(rng, v.Index(i))
		}
	case reflect.Pointer:
		if rng.IntN(2) == 0 {
			v.Set(reflect.New(v.Type().Elem()))
			randomly(rng, v.Elem())
		}
	case reflect.String:
		v.SetString(randomName(rng))
	case reflect.Bool:
		v.SetBool(rng.IntN(2) == 0)
	case reflect.Uint8, reflect.Uint16:
		v.SetUint(rng.Uint64N(256))
	case reflect.Float64:
		v.SetFloat(rng.Float64())
	default:
		v.SetInt(rng.Int64N(100))
	}
}

// TestTagsThatAreOnlyAnnouncedAreNotCounted: the decoder takes minutes for them.
func TestTagsThatAreOnlyAnnouncedAreNotCounted(t *testing.T) {
	many := []byte{0xff, 0xff, 0xff, 0xff, 0x0f}
	for _, a := range apis {
		req := kmsg.RequestForKey(a.key)
		if req.SetVersion(a.max); !req.IsFlexible() {
			continue
		}
		body := req.AppendTo(nil)
		require.ErrorIs(t, checked(req, append(body[:len(body)-1], many...)), errHangUp, "key %d", a.key)
	}
	fetch := kmsg.NewPtrFetchRequest()
	fetch.SetVersion(18)
	body := fetch.AppendTo(nil)
	state := append([]byte{1, 1, replicaState + 5}, make([]byte, replicaState)...)
	state = append(state, many...)
	require.ErrorIs(t, checked(fetch, append(body[:len(body)-1], state...)), errHangUp, "tags within a tag")
}

func TestTheCheckOfARequestAllocatesNothing(t *testing.T) {
	req := produceOfParts(9, 1, 100)
	body := req.AppendTo(nil)
	c := call{version: 9, api: &apis[0], req: req}
	require.Zero(t, testing.AllocsPerRun(10, func() { _, _ = c.check(body) }))
}

func BenchmarkCheck(b *testing.B) {
	req := produceOfParts(9, 1, 100)
	body := req.AppendTo(nil)
	c := call{version: 9, api: &apis[0], req: req}
	for b.Loop() {
		_, _ = c.check(body)
	}
}
