package workload

import "bytes"

// RelayPrefix begins the keys of relay objects.
const RelayPrefix = "relay/"

// checkRelayObject requires that no login passes through the store. The object's records need not be durable, and do
// not become so.
func checkRelayObject(c *Crowd, key string, b []byte) {
	c.exercised.Add(WorkRelayObjects, 1)
	if bytes.Contains(b, []byte(tenantPassword)) {
		c.fail("online:RelaySecret", "the relay object %s holds a password", key)
	}
}
