package rocketmq

import (
	"encoding/binary"
	"encoding/json"
	"io"
)

const remotingRefusal = "this port does not serve the remoting protocol of RocketMQ 4, rocketmq-client and " +
	"rocketmq-spring-boot-starter; connect to the port of weir's --remoting-listen"

// A frame of the remoting protocol is its length, the encoding of its header in one byte, the header's length in three,
// the header and a body.
const (
	remotingJSON, remotingBinary = 0, 1
	// remotingHeaderMax holds the properties of a message, and fits connBytes.
	remotingHeaderMax = 48 << 10
	// remotingIDAt is the place of the request's id in a binary header, after its code, language and version.
	remotingIDAt = 5

	remotingUnsupported = 3 // the code REQUEST_CODE_NOT_SUPPORTED
	remotingIsResponse  = 1 // a flag
)

type remotingHeader struct {
	Code   int    `json:"code"`
	Flag   int    `json:"flag"`
	ID     int32  `json:"opaque"`
	Remark string `json:"remark"`
}

// refuseStranger serves a client that does not speak gRPC. If the client speaks the remoting protocol, each of its
// requests fails with the reason. Closing after the first could reset the connection before the client has read that
// response.
func (c *conn) refuseStranger(client io.ReadWriter) {
	c.nc.Counters.Errors.Add(1)
	if omitted, ok := c.strangers.Admit(c.h.Now()); ok {
		c.h.Log().Warn("a client of the RocketMQ listener does not speak gRPC. "+remotingRefusal,
			"client", c.nc.Peer().Addr, "listener", c.nc.Listener.Name, "omitted", omitted)
	}
	for id, ok := readRemotingRequest(client); ok; id, ok = readRemotingRequest(client) {
		_, _ = client.Write(remotingResponse(id)) // the next read fails too
	}
}

// readRemotingRequest returns the id of the next request, and discards the rest of it.
func readRemotingRequest(in io.Reader) (id int32, ok bool) {
	var prefix [8]byte
	if _, err := io.ReadFull(in, prefix[:]); err != nil {
		return 0, false
	}
	encoding, size := prefix[4], int64(binary.BigEndian.Uint32(prefix[4:])&0xffffff)
	body := int64(binary.BigEndian.Uint32(prefix[:])) - 4 - size
	if encoding > remotingBinary || size < remotingIDAt+4 || size > remotingHeaderMax || uint64(body) > requestBytesMax {
		return 0, false
	}
	wire := make([]byte, size)
	if _, err := io.ReadFull(in, wire); err != nil {
		return 0, false
	}
	header := remotingHeader{ID: int32(binary.BigEndian.Uint32(wire[remotingIDAt:]))}
	if encoding == remotingJSON && json.Unmarshal(wire, &header) != nil {
		return 0, false
	}
	_, err := io.CopyN(io.Discard, in, body)
	return header.ID, err == nil
}

func remotingResponse(id int32) []byte {
	header, _ := json.Marshal(remotingHeader{ // it has only numbers and a string
		Code: remotingUnsupported, Flag: remotingIsResponse, ID: id, Remark: remotingRefusal,
	})
	frame := binary.BigEndian.AppendUint32(nil, uint32(4+len(header)))
	frame = binary.BigEndian.AppendUint32(frame, remotingJSON<<24|uint32(len(header)))
	return append(frame, header...)
}
