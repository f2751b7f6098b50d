package scrub

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
)

func TestWhichTurnsAreRepeated(t *testing.T) {
	type outcome struct {
		answered bool
		err      error
	}
	var (
		complete    = outcome{answered: true}
		nothingDue  = outcome{}
		outage      = outcome{err: errIncomplete}
		badManifest = outcome{answered: true, err: errIncomplete}
	)
	for name, test := range map[string]struct {
		passes []outcome // one each hour
		readTo time.Duration
	}{
		"a complete pass":                      {[]outcome{complete}, time.Hour},
		"a pass without anything to read":      {[]outcome{nothingDue}, time.Hour},
		"a long outage":                        {[]outcome{outage, outage, outage}, 0},
		"an outage that ends":                  {[]outcome{outage, outage, complete}, 3 * time.Hour},
		"an outage that ends during a pass":    {[]outcome{outage, badManifest}, 0},
		"an outage between two partial passes": {[]outcome{badManifest, outage, badManifest}, 0},
		"a manifest that remains unreadable":   {[]outcome{badManifest, badManifest}, 2 * time.Hour},
	} {
		start := time.Unix(1_000_000, 0)
		p := &pass{readTo: start}
		for i, o := range test.passes {
			p.answered = o.answered
			p.advance(turns{from: p.readTo, to: start.Add(time.Duration(i+1) * time.Hour)}, nil, o.err)
		}
		require.Equal(t, test.readTo, p.readTo.Sub(start), name)
	}
}

func TestARepeatedPassReadsWhatEarlierPassesCouldNot(t *testing.T) {
	again := map[metadata.ObjectID]bool{{Broker: 1, Epoch: 1, Seq: 7}: true}
	p := &pass{answered: true, unread: map[metadata.ObjectID]bool{}}
	p.advance(turns{}, again, errIncomplete)
	require.Equal(t, again, p.unread)
}
