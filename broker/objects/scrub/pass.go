package scrub

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	// burst is how much unused rate is saved up, so that a pass over a small cluster is over at once.
	burst = time.Minute

	readBytes   = 8 << 20
	bufferBytes = 256 << 10
	// listCost is the price on S3 of one request for a page of keys, in reads.
	listCost = 12

	// A pass waits while backlogMax suspects are unchecked, which leaves room for the suspects that failed reads report.
	backlogMax = suspectsMax / 4

	// unreadMax bounds the objects that are remembered for the next pass.
	unreadMax = 1024

	// roundsMax ends a pass in a cluster that replaces a manifest during every round.
	roundsMax = 4
)

var (
	errDeposed = errors.New("scrub: another broker makes the passes")
	errEnough  = errors.New("scrub: the pass has read all that it may")
	// errIncomplete is wrapped by the error of a pass that went on to its end without some object.
	errIncomplete = errors.New("the scrub could not check every object")
)

// pass goes over every live object and queues those that look missing or corrupt as suspects, for Tend to check. It
// records no loss itself. One task owns it. It goes in random order, so that a broker which restarts before the end of
// a pass does not check the same objects again and again.
type pass struct {
	*Scrubber
	random  *rand.Rand
	perCall time.Duration // the time that one request uses up
	paidTo  host.Time     // requests so far have used up the time until then
	budget  int64         // bytes that findCorrupt may read; negative = all
	// await gives Tend a chance to check the queued suspects: it sleeps, or on a stopped server calls Tend itself.
	await func(*host.Scope) error

	readTo    time.Time                  // the turns until then are done; zero before this broker's first pass
	repeating bool                       // the next pass repeats the turns of the last one
	unread    map[metadata.ObjectID]bool // the objects whose reads have failed in this pass
	answered  bool                       // a read of this pass has succeeded

	skipped int                        // manifests whose children this round has not reached
	covered map[metadata.ObjectID]bool // manifests whose descendants this pass has all reached
}

// Inspect looks for every live object at once and checks what it finds, on a server that is stopped. It also reads
// objects, up to about readMax bytes or all if that is negative, and reports whether it has left some unread for that.
func (s *Scrubber) Inspect(sc *host.Scope, readMax int64) (partial bool, _ error) {
	p := &pass{Scrubber: s, random: s.cfg.Host.Rand("scrub"), budget: readMax, await: s.Tend}
	if err := p.findMissing(sc); err != nil && !errors.Is(err, errIncomplete) {
		return false, err
	}
	p.unread = map[metadata.ObjectID]bool{}
	err := p.findCorrupt(sc, func(metadata.ObjectID) bool { return true })
	if err != nil && !errors.Is(err, errEnough) && !errors.Is(err, errIncomplete) {
		return false, err
	}
	return errors.Is(err, errEnough), s.Tend(sc)
}

// pace waits until n more requests are allowed.
func (p *pass) pace(sc *host.Scope, n int) error {
	p.charge(n)
	if wait := p.paidTo.Sub(p.cfg.Host.Now()); wait > 0 {
		if err := p.cfg.Host.Sleep(sc, wait); err != nil {
			return err
		}
	}
	if !p.leads() {
		return errDeposed
	}
	return nil
}

// charge books n requests against the rate without waiting. The next call of pace waits for them.
func (p *pass) charge(n int) {
	p.paidTo = max(p.paidTo, p.cfg.Host.Now().Add(-burst)).Add(time.Duration(n) * p.perCall)
}

func (p *pass) roots() (roots []manifest.Child) {
	p.cfg.Meta.Read(func(s *metadata.State) {
		for _, r := range s.Roots() {
			roots = append(roots, manifest.ChildOf(r))
		}
	})
	return roots
}

// cover repeats a walk from the current roots until it skips no manifest. A merge can replace and delete a manifest
// before the walk gets to it, and its children are then below a root that the walk does not have.
func (p *pass) cover(round func() error) error {
	p.covered = map[metadata.ObjectID]bool{}
	for range roundsMax {
		p.skipped = 0
		if err := round(); err != nil || p.skipped == 0 {
			return err
		}
	}
	return fmt.Errorf("%w: %d manifests were unreadable, or were replaced during each attempt", errIncomplete, p.skipped)
}

// findMissing suspects the objects that a listing lacks, or shows with another size.
func (p *pass) findMissing(sc *host.Scope) error {
	if len(p.roots()) == 0 {
		p.progress.reads.Store(0)
		p.progress.manifests.Store(0)
		return nil
	}
	// Each page is charged at once as one request. The rest of the listings' price is charged at the end, so
	// that it delays the next pass and not this one, whose findings would otherwise come hours later.
	price := 0
	defer func() { p.charge(price) }()
	var reads, manifests int64
	counted := false
	err := p.cover(func() error {
		roots, cluster := p.roots(), p.cluster() // before the listing, which cannot have later objects
		keys := newListed(p)
		defer func() { price += (listCost - 1) * keys.requests }()
		err := keys.glance(sc)
		if err != nil {
			return err
		}
		err = p.walk(sc, nil, roots, func(o manifest.Child) (bool, error) {
			reads += int64((o.Size + readBytes - 1) / readBytes)
			if o.Manifest {
				manifests++
			}
			return keys.has(sc, o.ID.Key(cluster), int64(o.Size))
		})
		if err == nil && !counted { // a later round visits some objects again
			counted = true
			p.progress.reads.Store(reads)
			p.progress.manifests.Store(manifests)
		}
		return err
	})
	if err == nil || errors.Is(err, errIncomplete) {
		p.Counters.Passes.Add(1)
	}
	return err
}

// findCorrupt suspects the objects that are due and whose content is not what was committed.
// A read that fails for another reason, such as denied access, does not end the pass, but is its result.
func (p *pass) findCorrupt(sc *host.Scope, isDue func(metadata.ObjectID) bool) error {
	cluster := p.cluster()
	var failure error
	verify := func(o manifest.Child) (bool, error) {
		if !isDue(o.ID) {
			return true, nil
		}
		if p.known(o.ID) {
			return false, nil
		}
		read := newContent(o)
		key := o.ID.Key(cluster)
		for at := uint64(0); at < o.Size; at += readBytes {
			n := int(min(readBytes, o.Size-at))
			err := p.allow(sc, n)
			if err != nil {
				return false, err
			}
			read, err = p.addRange(sc, read, key, int64(at), int64(n))
			if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrRange) {
				return false, sc.Err()
			}
			if err != nil {
				if len(p.unread) < unreadMax {
					p.unread[o.ID] = true
				}
				failure = cmp.Or(failure, fmt.Errorf("%w: read %s: %w", errIncomplete, key, err))
				return true, sc.Err()
			}
		}
		return p.isCommitted(&read, key), nil
	}
	err := p.cover(func() error { return p.walk(sc, nil, p.roots(), verify) })
	return cmp.Or(failure, err)
}

// addRange returns read, continued over a range of its object.
func (p *pass) addRange(sc *host.Scope, read content, key string, at, n int64) (continued content, err error) {
	began := p.cfg.Host.Now()
	buffer := make([]byte, min(n, bufferBytes))
	err = objectstore.StreamRange(sc, p.cfg.Store, key, at, n, func(r io.Reader) error {
		continued = read // a retry begins again
		for left := n; left > 0; left -= int64(len(buffer)) {
			piece := buffer[:min(left, int64(len(buffer)))]
			if _, err := io.ReadFull(r, piece); err != nil {
				return err
			}
			continued.add(piece)
		}
		return nil
	})
	if err == nil {
		p.answered = true
		p.Counters.VerifiedBytes.Add(uint64(n))
		p.progress.noteRead(p.cfg.Host.Now().Sub(began))
	}
	return continued, err
}

// allow waits until a read of n bytes is allowed. It returns errEnough once the budget is used up.
func (p *pass) allow(sc *host.Scope, n int) error {
	if p.budget == 0 {
		return errEnough
	}
	if p.budget > 0 {
		p.budget = max(p.budget-int64(n), 0)
	}
	return p.pace(sc, 1)
}

// walk suspects those of the objects and their descendants that do not seem intact. parent is nil for roots.
func (p *pass) walk(
	sc *host.Scope, parent *manifest.Child, objects []manifest.Child, seemsIntact func(manifest.Child) (bool, error),
) error {
	reader := manifest.NewReader(p.cfg.Host, p.cfg.Store, p.cluster(), 0)
	p.random.Shuffle(len(objects), func(i, j int) { objects[i], objects[j] = objects[j], objects[i] })
	var suspects []metadata.ObjectID
	for _, o := range objects {
		if p.covered[o.ID] {
			continue
		}
		intact, err := seemsIntact(o)
		if err == nil && intact && o.Manifest {
			intact, err = p.descend(sc, reader, o, seemsIntact)
		}
		if err != nil {
			return err
		}
		if o.Manifest && !intact && !p.known(o.ID) {
			p.skipped++
		}
		if intact && !host.Buggify(p.cfg.Host, "scrub.false-alarm") || p.known(o.ID) {
			continue
		}
		if parent != nil {
			suspects = append(suspects, o.ID)
		} else if err := p.suspectRoot(sc, o.ID); err != nil {
			return err
		}
	}
	if len(suspects) == 0 {
		return nil
	}
	return p.suspectChildren(sc, reader, *parent, suspects)
}

// descend walks the children of a manifest, and reports whether its header is intact. If the header cannot be read for
// another reason than corruption or absence, it counts the manifest as skipped and reports true.
func (p *pass) descend(
	sc *host.Scope, reader *manifest.Reader, m manifest.Child, seemsIntact func(manifest.Child) (bool, error),
) (bool, error) {
	if err := p.pace(sc, 1); err != nil {
		return false, err
	}
	children, err := reader.Children(sc, m)
	if errors.Is(err, manifest.ErrCorrupt) {
		return false, sc.Err()
	}
	if err != nil {
		p.skipped++
		return true, sc.Err()
	}
	p.answered = true
	before := p.skipped
	err = p.walk(sc, &m, children, seemsIntact)
	p.covered[m.ID] = p.skipped == before
	return true, err
}

func (p *pass) suspectRoot(sc *host.Scope, id metadata.ObjectID) error {
	var hints []metadata.Extent // in case it is merged into a manifest before the check
	p.cfg.Meta.Read(func(s *metadata.State) { hints = s.ExtentsIn(id) })
	if len(hints) == 0 {
		return nil
	}
	return p.submit(sc, id, hints)
}

// suspectChildren queues children of parent as suspects. It gives their extents as hints, by which the check finds them
// from the current root: the root that the pass began with may be gone by now.
func (p *pass) suspectChildren(
	sc *host.Scope, reader *manifest.Reader, parent manifest.Child, ids []metadata.ObjectID,
) error {
	if err := p.pace(sc, 1); err != nil {
		return err
	}
	m, _ := reader.LoadFor(sc, parent, nil) // if that fails, the next pass tries again
	for _, id := range ids {
		hints := manifest.In(m.Extents, id)
		if len(hints) == 0 {
			continue
		}
		if !slices.ContainsFunc(hints, p.mayBeLive) {
			p.noteHarmless(id)
		} else if err := p.submit(sc, id, hints); err != nil {
			return err
		}
	}
	return sc.Err()
}

// mayBeLive reports whether a stream still has any part of an extent, in whichever object.
func (p *pass) mayBeLive(x metadata.Extent) (live bool) {
	if x.IsCheckpoint() {
		return slices.ContainsFunc(p.rootsOf(x.Stream), func(root manifest.Placement) bool {
			_, found := overlap(root.Extent, x)
			return found
		})
	}
	p.cfg.Meta.Read(func(s *metadata.State) {
		c, found := s.Covering(x.Stream, x.Start)
		live = found && c.Start < x.End
	})
	return live
}

func (p *pass) submit(sc *host.Scope, id metadata.ObjectID, hints []metadata.Extent) error {
	for p.backlog() >= backlogMax {
		if err := p.await(sc); err != nil {
			return err
		}
	}
	p.Suspect(id, hints)
	return nil
}

// backlog counts the suspects that have not had their first check.
func (p *pass) backlog() (n int) {
	for _, x := range p.all() {
		if x.due == 0 {
			n++
		}
	}
	return n
}
