package importer

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	// requestTimeout leaves time to respond before a client gives up, after 10 s.
	requestTimeout = 7 * time.Second
	// requestsMax bounds the requests that are decoded at a time, and so their memory. Others wait.
	requestsMax = 8
	// auditName is the request in the log of denials.
	auditName = "Import"
)

// Service serves one broker's requests.
type Service struct {
	h       host.Host
	member  *session.Member
	topics  *replica.Topics
	leaders *leaders
	turns   host.Semaphore
}

// New returns a Service.
func New(h host.Host, member *session.Member, store *storage.Storage, topics *replica.Topics) *Service {
	s := &Service{h: h, member: member, topics: topics, leaders: newLeaders(h, member, store, topics)}
	s.turns.Init(h, requestsMax)
	return s
}

// Register makes a server respond to other brokers.
func (s *Service) Register(server *rpc.Server) { server.Handle(s.leaders.endpoint) }

// Serve takes an encoded importwire.Request, and returns an encoded manage.Response.
func (s *Service) Serve(sc *host.Scope, client *access.Client, request []byte) []byte {
	sc, cancel := sc.Child(s.h.Now().Add(requestTimeout))
	defer cancel()
	var response manage.Response[[]importwire.Topic]
	topics, err := s.serve(sc, client, request)
	if err != nil {
		response.Err = &manage.Error{Code: codeOf(err), Text: client.Namespace.Hide(err.Error())}
	} else {
		// The topics come from the metadata, where another request may just have promoted them. Producers must not be
		// refused once that has been reported.
		s.topics.Refresh(sc)
		for _, t := range topics {
			response.Result = append(response.Result, t.describe(client.Namespace.Strip(t.name)))
		}
	}
	data, _ := json.Marshal(response) // it has only strings and integers
	return data
}

// call is a request of a client. Its topics have their stored names.
type call struct {
	importwire.Request
	s      *Service
	client *access.Client
}

func (s *Service) serve(sc *host.Scope, client *access.Client, request []byte) ([]topic, error) {
	if s.turns.Acquire(sc, 1) != nil {
		return nil, errors.New("the broker is busy with other imports; try again")
	}
	defer s.turns.Release(1)
	r, err := importwire.DecodeRequest(request)
	if err != nil {
		return nil, err
	}
	if s.topics.CatchUp(sc) != nil {
		return nil, errors.New("the controllers did not respond; try again")
	}
	c := &call{r, s, client}
	if err := c.admit(); err != nil {
		return nil, err
	}
	switch c.Op {
	case importwire.Describe:
		return c.describe(), nil
	case importwire.Create:
		return c.create(sc)
	case importwire.Record:
		return c.alter(sc, record)
	case importwire.Stop:
		return c.alter(sc, stop)
	case importwire.Resume:
		return c.alter(sc, resume)
	case importwire.Seal, importwire.Promote:
		return c.promote(sc)
	}
	return nil, manage.Errorf(manage.Invalid, "unknown operation %.40q; use the broker's release of weir", c.Op)
}

// admit moves the request's topics into the client's namespace, and authorizes it.
func (c *call) admit() error {
	op := acl.Alter
	if c.Op == importwire.Describe {
		op = acl.Describe
	}
	for i := range c.Topics {
		change := &c.Topics[i]
		if err := admin.CheckTopicName(change.Name); err != nil {
			return manage.Errorf(manage.Invalid, "%v", err)
		}
		change.Name = c.client.Namespace.Add(change.Name)
		if err := c.client.Authorize(auditName, op, acl.Topic, change.Name); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) describe() (topics []topic) {
	var names []string
	for _, change := range c.Topics {
		names = append(names, change.Name)
	}
	if len(names) == 0 {
		permissions := c.client.Permissions()
		for _, t := range c.s.topics.All() {
			if t.Import() != nil && permissions.May(acl.Describe, acl.Topic, t.Name) {
				names = append(names, t.Name)
			}
		}
	}
	c.s.member.Meta.Read(func(s *metadata.State) {
		for _, name := range names {
			if t, err := readTopic(s, name); err == nil {
				topics = append(topics, t)
			}
		}
	})
	return topics
}

// invalid are the refusals of package admin that a repetition would meet again.
var invalid = []error{
	admin.ErrTopicName, admin.ErrReservedName, admin.ErrConfig, admin.ErrPartitions, admin.ErrInvalid,
	replica.ErrPolicy, replica.ErrInternalTopic, session.ErrRefused,
}

func codeOf(err error) manage.Code {
	if known, ok := errors.AsType[*manage.Error](err); ok {
		return known.Code
	}
	if errors.Is(err, access.ErrDenied) {
		return manage.Denied
	}
	for _, kind := range invalid {
		if errors.Is(err, kind) {
			return manage.Invalid
		}
	}
	return manage.Unavailable
}
