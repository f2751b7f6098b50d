package userapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/broker/console/records"
	"github.com/weirmq/weir/internal/schema"
)

// Schemas is the node's schema registry, and who may use it.
type Schemas struct {
	Registry *schema.Registry // may be nil
	// Tenants may use it besides the users without a tenant. All who do share the node's login, and can learn any schema
	// that it may read by producing a record with that schema's id.
	Tenants []string
}

// of returns the registry of a tenant's users, or one that says why they have none.
func (s Schemas) of(tenant string) *schema.Registry {
	switch {
	case s.Registry == nil:
		return schema.Absent("this node has no registry; start it with --schema-registry")
	case tenant != "" && !slices.Contains(s.Tenants, tenant):
		return schema.Absent("your tenant may not use this node's registry; use the weir command with your own, " +
			"or ask an operator for --schema-registry-tenants")
	}
	return s.Registry
}

// writableTopic keeps the registry's answers from those who may not produce.
func (q *request) writableTopic() (*records.Topic, error) {
	topic, err := q.topic()
	if err == nil && !topic.May(kadm.OpWrite) {
		return nil, kerr.TopicAuthorizationFailed
	}
	return topic, err
}

// defaultSchema tells the form for producing whether a part of the topic's records has a schema. At most one of its
// fields is set.
type defaultSchema struct {
	Schema string `json:"schema,omitempty"` // a description
	Error  string `json:"error,omitempty"`
}

// serveSchemas responds with the latest schemas of the topic's subjects, or with null to a user without a registry.
func serveSchemas(q *request) error {
	topic, err := q.writableTopic()
	if err != nil {
		return err
	}
	if q.schemas.IsAbsent() {
		return writeJSON[map[schema.Part]defaultSchema](q.w, nil)
	}
	defaults := map[schema.Part]defaultSchema{schema.Key: {}, schema.Value: {}}
	for _, part := range []schema.Part{schema.Value, schema.Key} {
		var encoder *schema.Encoder
		if !errors.Is(err, schema.ErrUnavailable) { // do not wait for it twice
			encoder, err = q.schemas.Encoder(q.ctx, schema.Choice{Schema: part.Subject(topic.Topic)})
		}
		switch {
		case err == nil:
			defaults[part] = defaultSchema{Schema: encoder.String()}
		case !errors.Is(err, schema.ErrNoSubject):
			defaults[part] = defaultSchema{Error: err.Error()}
		}
	}
	return writeJSON(q.w, defaults)
}

// encode converts the JSON of a part for which the user has chosen a schema.
func (q *request) encode(topic string, part schema.Part, choice *schema.Choice, text []byte) ([]byte, error) {
	if choice == nil || text == nil {
		return text, nil
	}
	choice.Schema = cmp.Or(choice.Schema, part.Subject(topic))
	encoder, err := q.schemas.Encoder(q.ctx, *choice)
	if errors.Is(err, schema.ErrUnavailable) {
		return nil, refuse(http.StatusServiceUnavailable, "nothing was stored: %v", err)
	}
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "the %s's %v", part, err)
	}
	field, err := encoder.Encode(text)
	if err != nil {
		return nil, fmt.Errorf("the %s: %w", part, err)
	}
	return field, nil
}
