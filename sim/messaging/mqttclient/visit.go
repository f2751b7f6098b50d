package mqttclient

import (
	"cmp"
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// Visit is one short MQTT 5 connection that enters no history.
type Visit struct {
	ID     string
	Expiry uint32
	Filter string // to subscribe to, unless empty
	Retain string // the topic of a message to retain, unless empty
}

// Run reports whether the broker had the memory for all of the visit.
func (v Visit) Run(conn host.Conn) (admitted bool, _ error) {
	connect := mqttconn.Connect{ClientID: v.ID, Clean: true, KeepAlive: keepAliveSeconds, SessionExpiry: v.Expiry}
	requests := [][]byte{connect.Encode(mqttconn.V5)}
	if v.Filter != "" {
		requests = append(requests, mqttconn.Subscribe{ID: 1, Filter: v.Filter, QoS: 1}.Encode(mqttconn.V5))
	}
	if v.Retain != "" {
		publish := mqttconn.Publish{ID: 2, Topic: v.Retain, Payload: []byte("x"), QoS: 1, Retain: true}
		requests = append(requests, publish.Encode(mqttconn.V5))
	}
	for _, request := range requests {
		p, err := exchange(conn, request)
		if err != nil || p.Code == mqttconn.CodeQuotaExceeded {
			return false, err
		}
		if p.Code >= mqttconn.CodeFailure {
			return false, fmt.Errorf("a packet of type %d has the reason code %#x", p.Type, p.Code)
		}
	}
	return true, nil
}

func exchange(conn host.Conn, request []byte) (mqttconn.Packet, error) {
	_, err := conn.Write(request)
	for data := make([]byte, 0, 1024); err == nil && len(data) < cap(data); {
		var n int
		n, err = conn.Read(data[len(data):cap(data)])
		data = data[:len(data)+n]
		if p, size, err := mqttconn.V5.Decode(data); size > 0 || err != nil {
			return p, err
		}
	}
	return mqttconn.Packet{}, cmp.Or(err, mqttconn.ErrMalformed)
}
