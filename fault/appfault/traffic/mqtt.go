package traffic

import (
	"encoding/binary"

	"github.com/weirmq/weir/fault/appfault"
)

// The types of packets, which are the high half of the first byte.
const (
	mqttConnect = 1
	mqttPublish = 3
	mqttPuback  = 4
	mqttPubrec  = 5
	mqttPubrel  = 6
	mqttPubcomp = 7
)

// mqttLongestHeader is the first byte and a length of four.
const mqttLongestHeader = 5

var mqttFraming = framing{mqttSize, mqttLongestHeader}

func mqttSize(head []byte) int {
	if len(head) == 0 {
		return 0
	}
	length, size := binary.Uvarint(head[1:])
	switch {
	case size > 0:
		return 1 + size + int(length)
	case len(head) >= mqttLongestHeader: // the broker closes this connection, and the head must not grow meanwhile
		return len(head)
	}
	return 0
}

type mqtt struct{ requests, responses frames }

func (m *mqtt) request(data []byte) appfault.Moments {
	return m.requests.read(data, mqttFraming, func(head []byte) appfault.Moments {
		switch head[0] >> 4 {
		case mqttPublish, mqttPubrel:
			return appfault.Send
		case mqttPuback, mqttPubrec, mqttPubcomp:
			return appfault.Ack
		}
		return 0
	})
}

func (m *mqtt) response(data []byte) appfault.Moments {
	return m.responses.read(data, mqttFraming, func(head []byte) appfault.Moments {
		if head[0]>>4 == mqttPublish {
			return appfault.Delivery
		}
		return 0
	})
}
