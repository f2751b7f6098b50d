package broker_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// ACLs often trust User:ANONYMOUS for the sake of an internal plaintext listener.
func TestALoginCannotBecomeTheAnonymousPrincipal(t *testing.T) {
	r := saslCluster(t, 1)
	r.do(r.broker(1), func(plain *wire) {
		c := plain.external()
		if assert.EqualValues(t, 58, c.logIn("OAUTHBEARER", saslBearer("ANONYMOUS")).ErrorCode) {
			assert.True(t, c.isDisconnected())
		}
	})
}

func TestStalledLoginsDoNotDelayAnOrdinaryToken(t *testing.T) {
	r := saslCluster(t, 1)
	r.do(r.broker(1), func(plain *wire) {
		for range 520 { // their 64 KiB requests would take all login memory
			w := plain.external()
			w.connect()
			_, err := w.conn.Write([]byte{0, 1, 0, 0, 0, 36, 0, 0, 0, 0, 0, 1})
			w.must(err)
		}
		start := plain.h.Now()
		assert.Zero(t, plain.external().logIn("OAUTHBEARER", saslBearer(strings.Repeat("x", 3000))).ErrorCode)
		assert.Less(t, plain.h.Now().Sub(start), time.Second) // simulated time
	})
}
