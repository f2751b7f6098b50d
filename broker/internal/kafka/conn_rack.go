package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// rackIn returns the client.rack that a request carries, or "".
func rackIn(request kmsg.Request) string {
	switch req := request.(type) {
	case *kmsg.FetchRequest:
		return req.Rack
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return deref(req.RackID)
	case *kmsg.ShareGroupHeartbeatRequest:
		return deref(req.RackID)
	case *kmsg.StreamsGroupHeartbeatRequest:
		return deref(req.RackID)
	}
	return ""
}
