package custody_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/custody"
	"github.com/weirmq/weir/internal/host"
)

func TestWhoIsAskedAndWhatItTests(t *testing.T) {
	for name, c := range map[string]struct {
		trouble custody.Trouble
		own     custody.Site
		other   custody.Broker
		asked   bool
		test    custody.Test
	}{
		"a stalled volume, another zone": {custody.VolumeStalled, zonal, seat(2, "b"), true, custody.TestWAL},
		"a stalled local volume":         {custody.VolumeStalled, local, seat(2, "a"), true, custody.TestWAL},
		"a draining broker":              {trouble: custody.VolumeStalled, own: zonal, other: draining(seat(2, "a"))},
		"no store, the same zone":        {custody.StoreLost, zonal, seat(2, "a"), true, custody.TestDataStore},
		"no store, no racks":             {custody.StoreLost, rackless, seat(2, ""), true, custody.TestDataStore},
		"no store, another zone":         {trouble: custody.StoreLost, own: zonal, other: seat(2, "b")},
		"no store, a local volume":       {trouble: custody.StoreLost, own: local, other: seat(2, "a")},
		"the data store":                 {custody.PutStalled, inDataStore, seat(2, "b"), true, custody.TestWALStore},
		"the data store, a witness with a WAL store": {
			custody.PutStalled, inDataStore, withWALStore(seat(2, "b")), true, custody.TestDataStore,
		},
		"a shared WAL store":     {custody.PutStalled, inWALStore, withWALStore(seat(2, "b")), true, custody.TestWALStore},
		"a WAL store of its own": {trouble: custody.PutStalled, own: inWALStore, other: seat(2, "a")},
		"unreachable":            {custody.Unreachable, inDataStore, seat(2, "b"), true, custody.TestDialBack},
		"unreachable, alone":     {trouble: custody.Unreachable, own: zonal, other: seat(2, "b")},
	} {
		t.Run(name, func(t *testing.T) {
			w := custody.Watch{Trouble: c.trouble}
			view := &custody.View{Brokers: brokers(seat(1, c.own.Rack), c.other)}
			var want custody.Question
			if c.asked {
				want = custody.Question{Witnesses: brokers(c.other), Test: c.test}
			}
			require.Empty(t, w.Ask(nil, c.own, c.trouble.Limits().AskAfter-1, true).Witnesses)
			require.Equal(t, want, w.Ask(view, c.own, c.trouble.Limits().AskAfter, true))
		})
	}
}

func TestVerdicts(t *testing.T) {
	// Each letter is one question, and they are 5 s apart. An answer is yes, no, or "-" if the trouble ends
	// meanwhile. A witness is a broker, or "*" for both. A verdict is keep, warn or give way.
	for name, c := range map[string]struct {
		trouble                      custody.Trouble
		leased                       bool
		answers, witnesses, verdicts string
	}{
		"one witness confirms":              {custody.StoreLost, true, "yyyy", "2222", "kwwg"},
		"a no starts again with another":    {custody.StoreLost, true, "yyynyyyy", "22223333", "kwwkkwwg"},
		"a no withdraws the verdict":        {custody.VolumeStalled, true, "yyn", "222", "kgk"},
		"dial-backs take turns":             {custody.Unreachable, true, "yyy", "323", "kwg"},
		"one silent witness proves nothing": {custody.Unreachable, true, "yny", "32*", "kwg"},
		"all silent start again":            {custody.Unreachable, true, "ynny", "32**", "kwkk"},
		"silence does not readmit":          {custody.Unreachable, false, "yyynnn", "323232", "kwgggg"},
		"a call readmits":                   {custody.Unreachable, true, "yyy-", "3232", "kwgk"},
	} {
		t.Run(name, func(t *testing.T) {
			w := custody.Watch{Trouble: c.trouble}
			view := &custody.View{Brokers: brokers(seat(1, "a"), seat(2, "a"), seat(3, "a"))}
			var witnesses, verdicts []byte
			for i, letter := range c.answers {
				q := w.Ask(view, zonal, time.Hour, c.leased)
				witnesses = append(witnesses, '0'+byte(q.Witnesses[0].ID))
				if len(q.Witnesses) > 1 {
					witnesses[i] = '*'
				}
				length := time.Hour
				if letter == '-' {
					length = 0
				}
				answer := map[rune]custody.Answer{'y': custody.Yes, '-': custody.Yes}[letter]
				w.Hear(host.Time(i+1)*host.Time(5*time.Second), answer, length)
				verdicts = append(verdicts, "kwg"[w.Verdict])
			}
			require.Equal(t, c.witnesses, string(witnesses))
			require.Equal(t, c.verdicts, string(verdicts))
		})
	}
}

func TestAnAnswerNeedsAQuestion(t *testing.T) {
	var w custody.Watch
	require.Panics(t, func() { w.Hear(1, custody.Yes, time.Hour) })
}
