package mqtt_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

func TestASharedSubscriptionInUseOutlastsACorrectedClock(t *testing.T) {
	r := newRig(t, nil)
	r.server.SetWall(24 * time.Hour)
	r.do(func(u *user) {
		u.sleep(5 * time.Second)
		session := hello{id: "member", expiry: 300}
		member := u.connect(session)
		member.subscribe("$share/g/door", 0)
		u.sleep(time.Second)
		r.server.SetWall(0)
		u.sleep(15 * time.Minute) // the first renewal lasts for a minute more
		member.disconnect()
		u.connect(hello{}).store(0, "door", "owed")
		u.sleep(4 * time.Minute)
		u.resume(session).expect("door=owed q0 #0")
	})
}

func TestACorrectedClockDoesNotKeepARetainedMessage(t *testing.T) {
	for name, restart := range map[string]bool{"the same process": false, "a restart": true} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, nil)
			r.server.SetWall(24 * time.Hour)
			r.do(func(u *user) {
				u.sleep(5 * time.Second) // the step has ended the lease
				pub := u.connect(hello{})
				expiring := mqttconn.Publish{Topic: "a", Payload: []byte("x"), Retain: true}
				expiring.Properties.Expiry = 120
				pub.write(expiring.Encode(pub.version))
				u.sleep(time.Second)
			})
			r.server.SetWall(0)
			if restart {
				r.crash()
			}
			r.do(func(u *user) {
				sub := u.connect(hello{})
				for range 2 {
					sub.subscribe("a", 0)
					assert.Contains(t, sub.next(), "a=x")
					u.sleep(100 * time.Second)
				}
				sub.subscribe("a", 0)
				sub.expect("nothing")
			})
		})
	}
}
