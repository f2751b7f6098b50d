package mqttclient

import (
	"cmp"
	"fmt"

	"github.com/weirmq/weir/host"
)

const codeQuotaExceeded = 0x97

// Visit is one short MQTT 5 connection that enters no history.
type Visit struct {
	ID     string
	Expiry uint32
	Filter string // to subscribe to, unless empty
	Retain string // the topic of a message to retain, unless empty
}

// Run reports whether the broker had the memory for all of the visit.
func (v Visit) Run(conn host.Conn) (admitted bool, _ error) {
	profile := Profile{ID: v.ID, Version: V5, Expiry: v.Expiry}
	requests := [][]byte{profile.encodeConnect(true, nil, keepAliveSeconds)}
	if v.Filter != "" {
		requests = append(requests, V5.encodeSubscription(Filter{Pattern: v.Filter, QoS: 1}, 1, false))
	}
	if v.Retain != "" {
		m := Message{Topic: v.Retain, Payload: []byte("x"), QoS: 1, Retain: true}
		requests = append(requests, V5.encodePublish(&m, 2, false))
	}
	for _, request := range requests {
		p, err := exchange(conn, request)
		if err != nil || p.code == codeQuotaExceeded {
			return false, err
		}
		if p.code >= codeFailure {
			return false, fmt.Errorf("a packet of type %d has the reason code %#x", p.kind, p.code)
		}
	}
	return true, nil
}

func exchange(conn host.Conn, request []byte) (packet, error) {
	_, err := conn.Write(request)
	for data := make([]byte, 0, 1024); err == nil && len(data) < cap(data); {
		var n int
		n, err = conn.Read(data[len(data):cap(data)])
		data = data[:len(data)+n]
		if p, size, err := V5.decode(data); size > 0 || err != nil {
			return p, err
		}
	}
	return packet{}, cmp.Or(err, errMalformed)
}
