package scrub

import (
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

// firstPass leaves the store to the partitions that load after a start or a failover.
const firstPass = 5 * time.Second

func (s *Scrubber) schedule() schedule { return schedule{period: s.cfg.Period} }

// perCall is the time that one request uses up. Each kind of pass gets half of Config.Rate, because they run side by
// side.
func (s *Scrubber) perCall() time.Duration { return 2 * time.Second / time.Duration(s.cfg.Rate) }

// repeat starts a pass at the given interval while this broker leads, until sc ends.
func (s *Scrubber) repeat(sc *host.Scope, every time.Duration, run func(*pass, *host.Scope) error) error {
	h := s.cfg.Host
	p := &pass{
		Scrubber: s, random: h.Rand("scrub"), perCall: s.perCall(), budget: -1,
		paidTo: h.Now().Add(-burst), await: func(sc *host.Scope) error { return h.Sleep(sc, tendEvery) },
	}
	task := failing.Scrub.For(sc.TaskName()).UntilSuccess()
	retryAfter := continuousEvery
	for pause := firstPass; h.Sleep(sc, pause) == nil; {
		pause = firstPass
		if !s.leads() {
			p.readTo = time.Time{} // another broker reads what comes due meanwhile
			task.Report(h.Log(), nil)
			continue
		}
		began, next := h.Now(), every
		err := run(p, sc)
		if err == nil {
			retryAfter = continuousEvery
		} else { // waiting for the whole interval would double the time for which a loss goes unnoticed
			next = min(retryAfter, every)
			retryAfter = 2 * next
		}
		task.Report(h.Log(), err)
		pause = max(began.Add(next).Sub(h.Now()), tendEvery)
	}
	return nil
}

// listAll is findMissing with a record of its duration.
func (p *pass) listAll(sc *host.Scope) error {
	began := p.cfg.Host.Now()
	p.progress.listBegan.Store(int64(began))
	defer p.progress.listBegan.Store(0)
	err := p.findMissing(sc)
	if err == nil {
		p.progress.listTook.Store(int64(p.cfg.Host.Now().Sub(began)))
	}
	return err
}

// readDue reads the objects whose turns have come, and those that the previous pass could not read.
func (p *pass) readDue(sc *host.Scope) error {
	due := p.schedule().since(p.readTo, p.cfg.Host.Wall())
	again := p.unread
	p.unread = map[metadata.ObjectID]bool{}
	p.answered = false
	err := p.findCorrupt(sc, func(id metadata.ObjectID) bool { return again[id] || due.include(id) })
	p.advance(due, again, err)
	return err
}

// advance decides where the next pass begins, after one that was to read the turns due and the objects in again.
func (p *pass) advance(due turns, again map[metadata.ObjectID]bool, err error) {
	if err != nil && !p.answered { // an outage of the store must not cost these objects their turn
		p.readTo = due.from
		p.unread = again
		p.repeating = false // the pass in which the store returns may miss some of them too
		return
	}
	// A pass that has missed objects which it cannot name is repeated, but only once. Otherwise one manifest that stays
	// unreadable would widen every later pass, until each read the whole bucket.
	missedOthers := err != nil && (p.skipped > 0 || len(p.unread) == 0 || len(p.unread) == unreadMax)
	p.repeating = missedOthers && !p.repeating
	p.readTo = due.to
	if p.repeating {
		p.readTo = due.from
		p.keepUnread(again)
	}
}

// keepUnread adds objects to those that the next pass reads out of turn, as far as they fit.
func (p *pass) keepUnread(ids map[metadata.ObjectID]bool) {
	for _, id := range slices.SortedFunc(maps.Keys(ids), metadata.ObjectID.Compare) {
		if len(p.unread) < unreadMax {
			p.unread[id] = true
		}
	}
}
