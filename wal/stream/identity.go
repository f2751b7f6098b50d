package stream

import (
	"encoding/binary"
	"fmt"
	"strings"
)

// keyParts is how many parts the key of a cluster's object has: "<hash>/<cluster>/<broker>/<epoch>/<sequence>".
const keyParts = 5

// name returns the end of the key under which the footer's writer has stored the object.
func (f footer) name() string {
	w := f.writer[:]
	return fmt.Sprintf("/%x-%x-%x-%x-%x/%d/%d/%016x", w[:4], w[4:6], w[6:8], w[8:10], w[10:16],
		int32(binary.BigEndian.Uint32(w[16:])), int64(binary.BigEndian.Uint64(w[20:])), f.seq)
}

// checkKey returns an error if the footer is that of another object. No checksum shows that, because each part of an
// object ends in its own. A key of another form, as an engine without a cluster may choose, says nothing.
func (f footer) checkKey(key string) error {
	if strings.Count(key, "/") != keyParts-1 || strings.HasSuffix(key, f.name()) {
		return nil
	}
	return formatErr("the footer belongs to the object whose key ends in %s", f.name())
}
