package workload

import (
	"bytes"
	"slices"

	"github.com/weirmq/weir/sim/check"
)

// RelayPrefix begins the keys of relay objects.
const RelayPrefix = "relay/"

// KafkaValueIn returns a value in b that only Kafka's protocol carries. The other protocols cross zones by design.
func KafkaValueIn(s *Settings, b []byte) (_ check.Value, found bool) {
	roles := []Role{RoleProducer, RoleExactly, RoleTransactor, RoleTransformer, RoleKeyedWriter, RoleShareProducer}
	for v := range tokens(b) {
		wrote := func(c Client) bool { return check.ValueOf(c.ID, uint32(v)) == v && slices.Contains(roles, c.Role) }
		if slices.ContainsFunc(s.Clients, wrote) {
			return v, true
		}
	}
	return 0, false
}

// checkRelayObject requires that no login passes through the store. The object's records need not be durable, and do
// not become so.
func checkRelayObject(c *Crowd, key string, b []byte) {
	c.exercised.Add(WorkRelayObjects, 1)
	const scramFinal = "c=biws,r=" // begins the message with the proof
	if bytes.Contains(b, []byte(passwordPrefix)) || bytes.Contains(b, []byte(scramFinal)) {
		c.fail("online:RelaySecret", "the relay object %s holds a password or its proof", key)
	}
}
