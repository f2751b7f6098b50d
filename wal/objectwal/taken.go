package objectwal

import (
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

const (
	// takenRounds is how often a key may be taken and yet missing before that is reported. It takes about 3 s.
	takenRounds = 8
	// takenReportEvery is how often the report is repeated.
	takenReportEvery = time.Minute
)

// takenKey counts the PUTs of one key that the store has refused because the key has an object. A client puts such a
// key again only if it has then found no object there.
type takenKey struct {
	key      string
	rounds   int
	reported host.Time
}

func (t *takenKey) note(key string) {
	if key != t.key {
		*t = takenKey{key: key}
	}
	t.rounds++
}

// awaitTaken pauses before a PUT of a key that the store called taken. A store that keeps contradicting itself would
// otherwise get requests without a pause and without end, and nobody would learn why the WAL stands still.
func (c *client) awaitTaken(sc *host.Scope, key string) error {
	t := &c.taken
	if key != t.key {
		return nil
	}
	if now := c.h.Now(); t.rounds >= takenRounds && (t.reported == 0 || now.Sub(t.reported) >= takenReportEvery) {
		t.reported = now
		failing.StoreConfirmation.Alarm(c.h.Log(), fmt.Errorf("%s has refused %d writes of %s because the object exists, "+
			"but a read finds none; check the bucket's policies and any cache in front of it, and run weir check",
			c.store.Name(), t.rounds, key))
	}
	return c.h.Sleep(sc, backoff.Exponential{Min: firstPause, Max: longestPause}.Delay(t.rounds))
}
