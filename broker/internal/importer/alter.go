package importer

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

// commandBytesMax keeps an AlterImports command within one entry of the controllers' log.
const commandBytesMax = 768 << 10

// errOvertaken means that a topic has changed since it was read. Nothing was changed.
var errOvertaken = errors.New("another request keeps changing the import; try again")

// read returns the topics of the request, in its order.
func (c *call) read() (topics []topic, err error) {
	topics = make([]topic, len(c.Topics))
	c.s.member.Meta.Read(func(s *metadata.State) {
		for i := 0; i < len(topics) && err == nil; i++ {
			topics[i], err = readTopic(s, c.Topics[i].Name)
		}
	})
	return topics, err
}

// alter applies a transition to all topics of the request or to none, and returns them as it left them.
func (c *call) alter(sc *host.Scope, change transition) ([]topic, error) {
	for {
		topics, err := c.read()
		if err == nil {
			err = c.propose(sc, topics, change)
		}
		if !errors.Is(err, errOvertaken) || sc.Err() != nil {
			return topics, err
		}
	}
}

// promote seals the topics and has their leaders confirm the ends. Unless the request only seals, it then promotes the
// topics at exactly the version that was confirmed, so no append can have come in between (rule 114).
func (c *call) promote(sc *host.Scope) ([]topic, error) {
	topics, err := c.alter(sc, seal)
	retry := backoff.Exponential{Min: 10 * time.Millisecond, Max: 500 * time.Millisecond}
	for err == nil {
		err = c.s.leaders.confirmEnds(sc, topics)
		// This comes second, because a failover during the confirmation may find a loss. It also explains a missing leader.
		if damage := c.refuseDamage(topics); damage != nil {
			return nil, damage
		}
		if err == nil && c.Op == importwire.Promote {
			err = c.propose(sc, topics, promote)
		}
		again := errors.Is(err, errOvertaken) || errors.Is(err, errUnconfirmed)
		if !again || retry.Wait(sc, c.s.h) != nil {
			break
		}
		topics, err = c.readSealed()
	}
	return topics, err
}

// readSealed is read for topics that no other request may have resumed or stopped.
func (c *call) readSealed() ([]topic, error) {
	topics, err := c.read()
	if err != nil {
		return nil, err
	}
	for i, t := range topics {
		next, err := sealed(t, c.Topics[i], c.Force)
		if err != nil {
			return nil, err
		}
		if next != nil {
			return nil, conflict("another request has resumed or stopped the import of topic %s", t.name)
		}
	}
	return topics, nil
}

// propose applies a transition in one command, unless one of the topics has changed, and updates topics.
func (c *call) propose(sc *host.Scope, topics []topic, change transition) error {
	cmd := &metadatapb.AlterImports{}
	var audited []access.Change
	for i, t := range topics {
		if want := c.Topics[i].IfVersion; want != 0 && want != t.state.GetVersion() {
			return conflict("the import of topic %s is at version %d, not %d", t.name, t.state.GetVersion(), want)
		}
		next, err := change.next(t, c.Topics[i], c.Force)
		if err != nil {
			return err
		}
		if next == nil {
			continue
		}
		// Mere progress is part of the flow of records, which is not audited.
		if next.GetPhase() != t.state.GetPhase() || len(next.GetHolds()) != len(t.state.GetHolds()) {
			audited = append(audited, access.Change{Action: change.action, Name: t.name, Detail: auditDetail(next)})
		}
		cmd.Topics = append(cmd.Topics, &metadatapb.TopicImport{Id: t.id[:], Next: next})
		topics[i].state = next
	}
	err := c.s.commit(sc, cmd)
	for _, entry := range audited {
		c.client.LogChange(entry, err)
	}
	if err != nil {
		return err
	}
	for i := range c.Topics {
		c.Topics[i].IfVersion = 0 // the condition was met; a promotion's seal has raised the version itself
	}
	return nil
}

func auditDetail(x *metadatapb.Import) string {
	if x.GetPhase() != metadata.ImportPromoted {
		return x.GetReason()
	}
	return fmt.Sprintf("forced %t, %d partitions held, ends %v", x.GetForced(), len(x.GetHolds()), x.GetEnds())
}

// commit proposes a command, and waits until this broker's requests see its outcome.
func (s *Service) commit(sc *host.Scope, body *metadatapb.AlterImports) error {
	if len(body.GetTopics()) == 0 {
		return nil
	}
	cmd := metadata.NewCommand(body)
	if size := len(metadata.EncodeCommand(cmd)); size > commandBytesMax {
		return manage.Errorf(manage.Invalid,
			"the import state of these topics takes %d bytes, and one change may have %d; name fewer topics",
			size, commandBytesMax)
	}
	res, err := s.member.ProposeBulk(sc, cmd)
	if err != nil || s.topics.AwaitApplied(sc, res.GetIndex()) != nil {
		return replica.Explain(replica.ErrTimeout, "the controllers did not respond in time; the import may have changed")
	}
	switch res.GetRefusal() {
	case metadatapb.Refusal_REFUSAL_NONE:
		return nil
	case metadatapb.Refusal_REFUSAL_CONFIG_VERSION:
		return errOvertaken
	}
	return conflict("%s", res.GetDetail())
}
