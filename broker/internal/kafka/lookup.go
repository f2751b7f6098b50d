package kafka

import "github.com/weirmq/weir/broker/internal/replica"

// lookup finds a topic by id where the request's version names topics so, else by name.
func (s *Server) lookup(name string, id [16]byte, byID bool) (*replica.Topic, error) {
	if byID {
		if t := s.Topics.ByID(id); t != nil && !t.Deleting {
			return t, nil
		}
		return nil, errUnknownTopicID
	}
	if t := s.Topics.Live(name); t != nil {
		return t, nil
	}
	return nil, replica.ErrUnknownPartition
}

// find is lookup with an error code.
func (s *Server) find(name string, id [16]byte, byID bool) (*replica.Topic, Code) {
	t, err := s.lookup(name, id, byID)
	return t, codeOf(err)
}
