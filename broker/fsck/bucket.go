package fsck

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
)

// checkObjects checks every object that metadata refers to.
func (c *checker) checkObjects() {
	quarantined := map[metadata.ObjectID]bool{}
	for _, s := range c.order {
		for _, h := range s.meta.Holes {
			if !h.Quarantine.IsZero() {
				quarantined[h.Quarantine] = true
			}
		}
	}
	list := c.forest.live
	cluster, _ := c.clusterID()
	for i, o := range list {
		id, size, sum := o.id, o.size, o.crc
		if c.o.Progress != nil {
			c.o.Progress("bucket", int64(i), int64(len(list)))
		}
		c.report.Counts.Objects++
		key := id.Key(cluster)
		c.report.Counts.ObjectBytes += int64(size)
		got, there := c.keys[key]
		switch {
		case c.listed && !there:
			c.missing(id, key, "referenced by metadata but missing from the bucket")
		case c.listed && got != int64(size):
			c.badObject(id, key, fmt.Sprintf("it has %d bytes, metadata says %d", got, size))
		case c.listed && c.forest.invalid[id] != nil:
			c.badObject(id, key, c.forest.invalid[id].Error())
		case c.o.Quick || !c.listed || o.manifest:
		case quarantined[id]:
			c.checkQuarantine(id, key, sum)
		default:
			c.checkObject(id, key, size, sum)
		}
	}
}

func (c *checker) missing(id metadata.ObjectID, key, what string) {
	c.damaged(Missing, id, key, what)
}

func (c *checker) badObject(id metadata.ObjectID, key, what string) {
	c.damaged(BadObject, id, key, what)
}

// damaged reports a whole object. One that only a manifest still lists, as after its loss was accepted, is a note.
func (c *checker) damaged(kind Kind, id metadata.ObjectID, key, what string) {
	holds := c.holds(id)
	if _, _, root := c.state.Object(id); !root && holds.text == "" && c.forest.manifests[id] == nil {
		c.note(Finding{Kind: Destroyed, Where: "object " + key, What: what + "; it holds no live data"})
		return
	}
	c.find(Finding{Kind: kind, Where: "object " + key, What: what + holds.text, Do: doObject, Spans: holds.spans})
}

// givenUp reports whether the loss of a block was accepted.
func (s *streamCheck) givenUp(b *block) bool {
	if r := s.byEpoch(b.epoch); r != nil && b.kind == blockCheckpoint {
		return r.CheckpointLost
	}
	return slices.ContainsFunc(s.meta.Holes, func(h metadata.Hole) bool {
		return h.OfObject() && h.From < b.end && b.end <= h.To
	})
}

// holds names what metadata has in an object.
func (c *checker) holds(id metadata.ObjectID) victims {
	var list []string
	var spans []Span
	for _, s := range c.order {
		for _, x := range c.coverages(s) {
			if x.Object == id {
				list = append(list, fmt.Sprintf("%s offsets %d to %d", s.name(), x.Start, x.End))
				spans = append(spans, *s.span(x.Start, x.End))
			}
		}
		for i := range s.ranges {
			if s.ranges[i].Checkpoint == id {
				list = append(list, fmt.Sprintf("%s the state at offset %d", s.name(), s.ranges[i].CheckpointAt))
				spans = append(spans, *s.span(s.ranges[i].CheckpointAt, s.ranges[i].CheckpointAt))
			}
		}
	}
	if len(list) == 0 {
		return victims{}
	}
	return victims{"; it holds " + cut(list), spans}
}

// get reads an object's bytes; it says so if that fails.
func (c *checker) get(id metadata.ObjectID, key string) ([]byte, bool) {
	b, err := c.bucket.Get(key)
	if errors.Is(err, ErrMissing) {
		c.missing(id, key, "referenced by metadata but missing from the bucket")
		return nil, false
	}
	if err != nil {
		c.find(Finding{Kind: Unreadable, Where: "object " + key, What: err.Error(),
			Do: "retry; if the error persists, treat the object as missing"})
		return nil, false
	}
	return b, true
}

func (c *checker) checkObject(id metadata.ObjectID, key string, size uint64, sum uint32) {
	b, ok := c.get(id, key)
	if !ok {
		return
	}
	o := c.cache.objects[key]
	if o == nil || len(b) == 0 || o.first != &b[0] || o.size != int64(len(b)) || c.retain() && !o.whole {
		o = parseObject(b)
		o.whole = c.retain()
		c.judgeObject(o)
	}
	if c.kept[key] = o; c.o.Cache == nil {
		o.first = nil // let go of the bytes
	}
	switch cluster, _ := c.clusterID(); {
	case o.err != nil:
		c.badObject(id, key, o.err.Error())
		return
	case o.writer != writer{cluster, id.Broker, id.Epoch, id.Seq}:
		c.badObject(id, key, fmt.Sprintf("its footer names broker %d, epoch %d, sequence %d of cluster %s",
			o.writer.broker,
			o.writer.epoch, o.writer.seq, o.writer.cluster))
		return // brokers serve nothing of it, so its blocks are no evidence of anything
	case o.size != int64(size):
		c.badObject(id, key, fmt.Sprintf("it has %d bytes, metadata says %d", o.size, size))
	}
	c.objects[id] = o
	spoilt := false
	for i := range o.blocks {
		x := &o.blocks[i]
		if x.err == nil {
			continue
		}
		spoilt = true
		f := Finding{Kind: BadObject, Where: fmt.Sprintf("object %s byte %d", key, x.pos), What: x.err.Error(),
			Do: doObject}
		if s := c.streams[x.stream]; s != nil && s.givenUp(x) {
			c.note(Finding{Kind: Hole, Where: f.Where, What: f.What + "; the loss of this block was accepted"})
			continue
		} else if s != nil {
			f.What += fmt.Sprintf("; this block holds %s offsets %d to %d", s.name(), x.first, x.end)
			f.Span = s.span(x.first, x.end)
		} else {
			f.What += "; this block holds no live data"
			f.Do = "no record is lost, so weir recover has nothing to accept; test the store with weir check"
		}
		c.find(f)
	}
	if o.crc != sum && !spoilt {
		c.badObject(id, key, fmt.Sprintf("its CRC is %08x, metadata says %08x", o.crc, sum))
	}
}

// judgeObject decodes what the blocks of an object say, once.
func (c *checker) judgeObject(o *object) {
	for i := range o.blocks {
		x := &o.blocks[i]
		s := c.streams[x.stream]
		for k := range x.entries {
			e := &x.entries[k]
			switch {
			case s == nil:
				e.data = nil
			case x.kind == blockCheckpoint:
				c.decodeEntryState(s, e)
			default:
				c.decodeEntryData(s, e)
			}
		}
	}
}

func (c *checker) checkQuarantine(id metadata.ObjectID, key string, sum uint32) {
	b, ok := c.get(id, key)
	if !ok {
		return
	}
	c.report.Counts.Quarantines++
	q, err := parseQuarantine(b)
	if err != nil {
		c.find(Finding{Kind: Quarantine, Where: "object " + key, What: err.Error(), Do: doObject})
		return
	}
	cluster, _ := c.clusterID()
	for _, s := range c.order {
		for _, h := range s.meta.Holes {
			if h.Quarantine != id {
				continue
			}
			if q.crc != sum || q.cluster != cluster || q.wal != h.WAL || q.stream != s.meta.ID ||
				q.epoch != h.LeaderEpoch {
				c.find(Finding{Kind: Quarantine, Where: "object " + key, Do: doBug,
					What: fmt.Sprintf("it belongs to stream %d, leader epoch %d, WAL %s, with CRC %08x; metadata expects %s, leader "+
						"epoch %d, WAL %s, with CRC %08x", q.stream, q.epoch, q.wal, q.crc, s.name(),
						h.LeaderEpoch, h.WAL, sum)})
			}
		}
	}
}

// checkKeys judges the keys that metadata does not refer to.
func (c *checker) checkKeys() {
	cluster, _ := c.clusterID()
	live := map[string]bool{}
	for _, o := range c.forest.live {
		live[o.id.Key(cluster)] = true
	}
	dead := c.forest.destroyed
	waiting := c.waiting
	c.report.Counts.Leaked += len(waiting)
	backup := c.backupPrefix()
	var garbage, underway, foreign []string
	for _, key := range slices.Sorted(maps.Keys(c.keys)) {
		if id, _, ok := parseWALKey(key); ok {
			if _, known := c.state.WAL(id); known {
				continue // judged with its WAL
			}
			if c.keys[key] == frameHeader && c.state.Level() >= metadata.LevelRecovery {
				continue // the tombstone of a forgotten WAL
			}
		}
		if live[key] || strings.HasPrefix(key, backup) || strings.HasPrefix(key, journalPrefix) {
			continue
		}
		if strings.HasPrefix(key, "relay/"+cluster.String()+"/") {
			continue // zone routing needs such an object for seconds, and the collector deletes what is left
		}
		of, id, err := metadata.ParseKey(key)
		if err != nil || of != cluster {
			foreign = append(foreign, key)
			continue
		}
		if len(c.forest.invalid) > 0 && c.state.Untracked(id) {
			continue // an unreadable manifest may own it
		}
		c.report.Counts.Leaked++
		b, known := c.state.Broker(id.Broker)
		switch {
		case dead[id]:
			waiting = append(waiting, key)
		case c.state.Untracked(id):
			garbage = append(garbage, key)
		case known && b.Live && b.Epoch == id.Epoch:
			underway = append(underway, key)
		default:
			c.find(Finding{Kind: Leak, Where: "object " + key, Keys: []string{key},
				Do:   doNewer,
				What: "its key contains a broker epoch that was never issued"})
		}
	}
	c.leaks(Destroyed, "are no longer referenced and await deletion", waiting)
	c.leaks(Garbage, "are orphaned and will be garbage-collected", garbage)
	c.leaks(Pending, "are uploaded but not committed; they become garbage at the next start", underway)
	if len(foreign) > 0 {
		c.note(Finding{Kind: Foreign, Where: "bucket", What: fmt.Sprintf("%d keys do not belong to this cluster: %s",
			len(foreign), cut(foreign))})
	}
	if len(c.unended) > 0 {
		c.note(Finding{Kind: Fence, Where: "bucket", What: fmt.Sprintf("%d recovered WALs have lost their tombstone, which "+
			"weir never deletes; bucket lifecycle rules must not delete objects under %s: %s", len(c.unended),
			walObjects, cut(c.unended))})
	}
}

func (c *checker) leaks(kind Kind, what string, keys []string) {
	if len(keys) == 0 {
		return
	}
	f := Finding{Kind: kind, Where: "bucket", What: fmt.Sprintf("%d keys %s: %s", len(keys), what, cut(keys)), Keys: keys}
	if c.o.NoLeaks {
		f.Kind, f.Do = Leak, "leave the server running: it removes orphaned objects periodically"
		c.find(f)
		return
	}
	c.note(f)
}
