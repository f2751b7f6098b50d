package fsck

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// The MQTT sessions, as docs/internals/format/mqtt.md describes them.
const (
	mqttTopic       = "__mqtt_sessions"
	mqttMagic       = 'M'
	mqttExtended    = 2  // the version that adds the user and the origin to commands and sessions
	mqttAuthored    = 3  // the version that adds the author of a will
	mqttHead        = 3  // bytes before the body: magic, version and kind
	mqttLastCommand = 6  // the kinds from 1 to this are commands
	mqttSnapshot    = 16 // the kind of a snapshot
)

// mqttFields reads the body of a frame, in which every number is a zigzag varint. Each method consumes the field that
// it is named after, and sets bad if the field is malformed. Most values are only checked, not returned.
type mqttFields struct{ varints }

// mqttFrame checks a frame and returns its kind and body.
func mqttFrame(p []byte) (byte, *mqttFields, error) {
	end := len(p) - 4
	if end < mqttHead || p[0] != mqttMagic || p[1] < 1 || p[1] > mqttAuthored {
		return 0, nil, fmt.Errorf("it does not begin with %c and version 1 to 3", mqttMagic)
	}
	if crc(p[:end]) != binary.BigEndian.Uint32(p[end:]) {
		return 0, nil, errors.New("its checksum is wrong")
	}
	return p[2], &mqttFields{varints{p: p[mqttHead:end]}}, nil
}

// decodeMQTTEntry reads an entry of the log, which is one command.
func decodeMQTTEntry(p []byte) (uint32, error) {
	kind, r, err := mqttFrame(p)
	if err != nil {
		return 0, fmt.Errorf("MQTT session command: %w", err)
	}
	r.v()    // time
	r.text() // client
	r.holder()
	r.v()                  // sequence
	r.upTo(1)              // clean
	r.upTo(math.MaxUint32) // expiry
	hasWill := r.upTo(1) == 1
	if hasWill {
		r.will()
	}
	r.each(func() { r.text() })
	r.each(func() { r.subscription() })
	r.each(r.packetID)
	r.each(r.packetID)
	r.each(r.message)
	hasProgress := r.upTo(1) == 1
	if hasProgress {
		r.progress()
	}
	r.optional(r.batch)
	r.extension(p[1], hasProgress, hasWill)
	if p[1] >= mqttAuthored {
		r.holder() // of the revoked will
	}
	if kind < 1 || kind > mqttLastCommand || r.bad || len(r.p) > 0 {
		return 0, fmt.Errorf("MQTT session command: its %d bytes of kind %d cannot be read", len(p), kind)
	}
	return 1, nil
}

// decodeMQTTState reads a snapshot and returns how many sessions it has.
func decodeMQTTState(p []byte) (sessions int, _ error) {
	kind, r, err := mqttFrame(p)
	if err != nil {
		return 0, err
	}
	lastClient := ""
	var wills []bool // by session
	r.each(func() {
		client := r.text()
		r.bad = r.bad || client <= lastClient
		lastClient = client
		sessions++
		wills = append(wills, r.session())
	})
	numbered, lastNumber := r.upTo(math.MaxInt64), int64(0)
	r.each(func() {
		number := r.upTo(numbered)
		r.bad = r.bad || number <= lastNumber
		lastNumber = number
		r.text() // client
		r.message()
	})
	r.optional(r.batch)
	for _, hasWill := range wills {
		r.extension(p[1], true, hasWill)
	}
	if kind != mqttSnapshot || r.bad || len(r.p) > 0 {
		return 0, fmt.Errorf("its %d bytes of kind %d cannot be read", len(p), kind)
	}
	return sessions, nil
}

// upTo reads a number that must be between 0 and limit.
func (r *mqttFields) upTo(limit int64) int64 {
	n := r.v()
	r.bad = r.bad || n < 0 || n > limit
	if r.bad {
		return 0
	}
	return n
}

func (r *mqttFields) text() string {
	n := r.upTo(math.MaxInt32)
	if n > int64(len(r.p)) {
		r.bad = true
		return ""
	}
	s := string(r.p[:n])
	r.p = r.p[n:]
	return s
}

// each reads a count, and calls element that many times.
func (r *mqttFields) each(element func()) {
	for n := r.upTo(int64(len(r.p))); n > 0 && !r.bad; n-- {
		element()
	}
}

// optional reads a flag, and calls element if it is 1.
func (r *mqttFields) optional(element func()) {
	if r.upTo(1) == 1 {
		element()
	}
}

func (r *mqttFields) packetID() { r.upTo(math.MaxUint16) }
func (r *mqttFields) position() { r.upTo(math.MaxInt64) }

// holder reads the identity of a connection, such as the one that holds a session.
func (r *mqttFields) holder() {
	r.upTo(math.MaxInt32) // broker
	r.v()                 // its epoch
	r.v()                 // connection
}

func (r *mqttFields) message() {
	r.upTo(1) // retain
	r.v()     // timestamp
	r.text()  // key
	r.text()  // value
	r.each(func() {
		r.text()
		r.text()
	})
}

func (r *mqttFields) will() {
	r.upTo(math.MaxUint32) // delay
	r.message()
}

func (r *mqttFields) subscription() (filter string) {
	filter = r.text()
	r.upTo(math.MaxUint8)  // options
	r.upTo(math.MaxUint32) // identifier
	r.each(r.position)
	return filter
}

func (r *mqttFields) progress() {
	r.topicID()
	r.each(r.position)
	r.each(func() {
		r.packetID()
		r.upTo(2) // QoS
		r.upTo(1) // retain
		r.upTo(1) // released
		r.v()     // partition
		r.position()
	})
	r.each(func() {
		r.text() // filter
		r.text() // last topic
		r.position()
	})
}

func (r *mqttFields) batch() {
	r.upTo(1) // retained
	r.topicID()
	r.upTo(math.MaxInt32) // partition
	r.upTo(math.MaxInt64) // producer
	r.upTo(math.MaxInt16) // its epoch
	r.each(r.position)
}

// session reads one session of a snapshot, and reports whether it has a will.
func (r *mqttFields) session() bool {
	r.holder()
	r.v()                  // sequence
	r.upTo(1)              // resumed
	r.upTo(math.MaxUint32) // expiry
	r.v()                  // offline since
	hasWill := r.upTo(1) == 1
	if hasWill {
		r.will()
	}
	lastFilter := ""
	r.each(func() {
		filter := r.subscription()
		r.bad = r.bad || filter <= lastFilter
		lastFilter = filter
	})
	r.each(r.packetID)
	r.progress()
	return hasWill
}

// extension reads the fields that versions 2 and 3 append for a command, or for each session of a snapshot.
func (r *mqttFields) extension(version byte, hasProgress, hasWill bool) {
	if version < mqttExtended {
		return
	}
	r.text() // user
	if hasProgress && r.upTo(1) == 1 {
		r.topicID()
		r.each(func() { r.v() }) // leader epochs
	}
	if version >= mqttAuthored && hasWill && r.upTo(1) == 1 {
		r.holder()
		r.text()  // host
		r.upTo(1) // stored user
	}
}
