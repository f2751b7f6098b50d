package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
)

// Pace says how long a copy in either direction runs.
type Pace struct {
	Interval time.Duration // between surveys, and between reports
	Once     bool          // end when everything that was stable at the start is copied
	Timeout  time.Duration // with Once, fail after this long without progress
}

// RunOptions are the options of Run.
type RunOptions struct {
	Pace
	SkipExpired bool // go on if the source's retention passes the copy
	Report      func(Status)
	Notice      func(string) // gets what happens once, such as the creation of a topic
}

var errInterrupted = errors.New("interrupted before the copy had caught up; run the command again to resume")

var errUncompared = errors.New("interrupted while the clusters could not be compared; check with weir import status")

// goal tells when a copy with Pace.Once has finished or is stuck.
type goal struct {
	offsets  map[kafkaio.Partition]int64
	left     int64
	advanced time.Time
}

func newGoal() *goal { return &goal{offsets: map[kafkaio.Partition]int64{}, advanced: time.Now()} }

// distance returns how far a copy is from the stable offset that the first call for p was given.
func (g *goal) distance(p kafkaio.Partition, copied, stable int64) int64 {
	if _, set := g.offsets[p]; !set {
		g.offsets[p] = stable
	}
	return max(0, g.offsets[p]-copied)
}

// update takes the sum of the distances.
func (g *goal) update(left int64) {
	if left != g.left {
		g.left = left
		g.advanced = time.Now()
	}
}

func (g *goal) stuck(pace Pace) error {
	if pace.Once && time.Since(g.advanced) > pace.Timeout {
		return fmt.Errorf("no progress for %s; run the command again to resume", pace.Timeout)
	}
	return nil
}

// copier is the state of Run.
type copier struct {
	options  RunOptions
	steering *steering
	chores   *chores
	surveys  chan *survey // for the chores, if they are idle
	goal     *goal
	meter    meter
	status   Status
	reported time.Time
	compared bool // the last survey has seen every partition
}

// Run copies until ctx ends or, with Once, until it has caught up. It returns the last status. Once it has seen both
// clusters, it outlasts any outage and reports that as a problem.
func (im *Importer) Run(ctx context.Context, options RunOptions) (Status, error) {
	s, err := im.survey(ctx)
	if err != nil {
		return Status{}, err
	}
	if len(s.topics) == 0 && options.Once {
		return Status{}, errNoTopics(s)
	}
	c := &copier{
		options: options, steering: newSteering(im, options), chores: newChores(im, options.Notice),
		surveys: make(chan *survey), goal: newGoal(),
	}
	ctx, cancel := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() {
		for s := range c.surveys {
			c.chores.do(ctx, s)
		}
	})
	err = c.loop(ctx)
	cancel()
	close(c.surveys)
	background.Wait()
	c.steering.pump.tasks.Wait()
	if err == nil && !c.compared {
		_, err = im.compareOnExit(ctx)
	}
	return c.status, err
}

// compareOnExit is for a copy that was interrupted without a complete comparison, which must not pass for a success.
// It returns an error unless it can compare every partition now, and finds no difference.
func (im *Importer) compareOnExit(ctx context.Context) (*survey, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), exitTime)
	defer cancel()
	s, err := im.comparedSurvey(ctx)
	if err != nil || len(s.problems) > 0 {
		return nil, errUncompared
	}
	for _, t := range s.topics {
		if t.imported() {
			s.problems.add(t.name, cmp.Or(t.mismatch(), t.stop))
		}
	}
	return s, s.problems.err()
}

func (c *copier) loop(ctx context.Context) error {
	pause := retryPause
	for ctx.Err() == nil {
		began := time.Now()
		if done, err := c.step(ctx); done || err != nil {
			return err
		}
		// However often the pump asks for it, steering takes at most a fifth of the time.
		rest := min(max(pause, 4*time.Since(began)), c.options.Interval)
		kafkaio.Sleep(ctx, rest)
		if len(c.status.Problems) > 0 {
			pause = min(2*pause, c.options.Interval)
			continue
		}
		pause = retryPause
		if !c.options.Once {
			select {
			case <-ctx.Done():
			case <-c.steering.pump.wake:
			case <-time.After(time.Until(c.reported.Add(c.options.Interval))):
			}
		}
	}
	if c.options.Once {
		return errInterrupted
	}
	return nil
}

// step steers once, and reports if that is due.
func (c *copier) step(ctx context.Context) (done bool, _ error) {
	s, err := c.steering.steer(ctx)
	if ctx.Err() != nil {
		return false, nil
	}
	c.compared = err == nil && len(s.problems) == 0
	due := time.Since(c.reported) >= c.options.Interval
	if err != nil {
		c.status = c.status.outdated(err)
	} else {
		done = c.options.Once && c.arrived(s) && len(c.chores.do(ctx, s).problems) == 0
		c.describe(s)
	}
	if err == nil && due && !done {
		select {
		case c.surveys <- s:
		default:
		}
	}
	var stuck error
	if !done {
		stuck = c.goal.stuck(c.options.Pace)
	}
	if due || done || stuck != nil {
		c.reported = time.Now()
		c.options.Report(c.status)
	}
	return done, stuck
}

func (c *copier) describe(s *survey) {
	pump := c.steering.pump.state()
	outcome := c.chores.last.Load()
	c.status = c.meter.status(s, pump.samples, pump.bytes)
	c.status.Groups = outcome.groups
	c.status.Problems = append(c.status.Problems, outcome.problems...)
}

// arrived reports whether every topic that can be copied has reached the goal.
func (c *copier) arrived(s *survey) bool {
	open := s.partitions(func(p *partition) bool { return p.topic.stop == nil && !p.topic.promoted() })
	var left int64
	for _, p := range open {
		if p.known {
			left += c.goal.distance(p.Partition, p.weir.End, p.source.Stable)
		}
	}
	c.goal.update(left)
	// A copy that resumed ahead of the source waits for the fetch that tells an election from a truncation.
	unsure := func(p *partition) bool { return !p.imported() || c.steering.resumed[p.Partition] > p.source.End }
	return left == 0 && len(s.problems) == 0 && !slices.ContainsFunc(open, unsure)
}
