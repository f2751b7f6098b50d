package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// awaitPace delays the fetch of a consumer that reads a backlog until the broker's pacer, which limits the bandwidth of
// such consumers, lets it continue. The wait ends early if a request other than a Fetch arrives or the broker drains.
func (c *conn) awaitPace(sc *host.Scope) (err error) {
	h, until := c.srv.h, c.pace.ResumeAt()
	if until == 0 || h.Now() >= until {
		return nil
	}
	probe.Hit(probe.BrokerFetchPaced)
	began, parker := h.Now(), h.Parker()
	c.setWaiting(parker)
	for err == nil && !c.behind() && !c.srv.sup.Draining() {
		err = parker.Park(sc, until)
	}
	c.setWaiting(nil)
	parker.Release()
	c.pace.Waited(h.Now().Sub(began))
	if errors.Is(err, host.ErrTimeout) {
		return nil
	}
	return err
}

// servedPartition names a partition as a Fetch request does.
type servedPartition struct {
	topic     string
	topicID   [16]byte
	partition int32
}

// next returns the index of the partition after p, counting through all topics of req, or 0 if req lacks p. A paced
// response is filled from there: it may have room for one partition only, so a client that always lists its partitions
// in the same order would otherwise get records of the first one alone.
func (p servedPartition) next(req *kmsg.FetchRequest) (position int) {
	for i := range req.Topics {
		t := &req.Topics[i]
		if t.Topic == p.topic && t.TopicID == p.topicID {
			for j := range t.Partitions {
				if t.Partitions[j].Partition == p.partition {
					return position + j + 1
				}
			}
		}
		position += len(t.Partitions)
	}
	return 0
}
