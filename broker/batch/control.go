package batch

// MarkerSize is the size of a transaction marker as weir writes it. A larger one carries a page of the abort index.
const MarkerSize = HeaderSize + 25

// ControlRecord returns the key and value of the only record of an uncompressed control batch. They alias b.
func (b Batch) ControlRecord() (key, value []byte, ok bool) {
	if !b.Control() || b.Codec() != None || b.Count() != 1 || b.Size() < HeaderSize || b.Size() > len(b) {
		return nil, nil, false
	}
	c := cursor{p: b.Payload()}
	body := cursor{p: c.bytes(c.varint())}
	body.byte()   // attributes
	body.varint() // timestamp delta
	body.varint() // offset delta
	key, value = body.nullable(), body.nullable()
	return key, value, validHeaders(&body) && !c.bad && len(c.p) == 0
}
