package broker_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// aclCluster has a broker for each setting. Any user can log in on their second listener.
func aclCluster(t *testing.T, settings ...broker.Authorization) *cluster {
	r := newCluster(t, 0)
	r.addAuthorizing(settings...)
	return r
}

// addAuthorizing starts a broker for each of the settings.
func (r *cluster) addAuthorizing(settings ...broker.Authorization) {
	for _, authorization := range settings {
		m := r.Add()
		m.Configure = func(h host.Host, c *broker.Config, s objectstore.Store) objectstore.Store {
			c.Authorization, c.AutoCreate, c.Listeners.SASL.Tokens = authorization, true, testrig.MinuteTokens{Host: h}
			c.Listeners.More = []broker.Listener{{
				Listen:   fmt.Sprintf("b%d:9094", m.ID),
				Security: broker.Security{Mechanisms: []broker.Mechanism{broker.OAuthBearer}},
			}}
			return s
		}
		r.Start(m)
		r.AwaitServing(m)
	}
}

func (c *wire) as(user string) *wire {
	conn := c.external()
	assert.Zero(c.T, conn.LogIn("OAUTHBEARER", saslBearer(user)).ErrorCode)
	return conn
}

func (c *wire) allow(list ...string) {
	c.Allow(list...)
}

// revoke deletes the ACLs of a resource name, or all for nil.
func (c *wire) revoke(name *string) kmsg.DeleteACLsResponseResult {
	return c.Revoke(name)
}

// requestNaming returns a request of any API whose lists have one element, and whose every text is name.
func requestNaming(key, version int16, name string, topic [16]byte) kmsg.Request {
	var fill func(v reflect.Value, field string)
	fill = func(v reflect.Value, field string) {
		switch {
		case field == "TopicID":
			v.Set(reflect.ValueOf(topic))
		case field == "Records":
			v.SetBytes(batchOf(batch.Plain(), "x"))
		case field == "Acks":
			v.SetInt(1)
		case field == "ResourceType" && v.Type() == reflect.TypeFor[kmsg.ConfigResourceType]():
			v.SetInt(int64(kmsg.ConfigResourceTypeTopic))
		case field == "UnknownTags" || field == "Cursor" || strings.HasPrefix(field, "Forgotten"):
		case v.Kind() == reflect.String:
			v.SetString(name)
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem(), field)
		case v.Kind() == reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill(v.Index(0), field)
		case v.Kind() == reflect.Struct:
			v.Addr().Interface().(interface{ Default() }).Default()
			for i := range v.NumField() {
				fill(v.Field(i), v.Type().Field(i).Name)
			}
		}
	}
	req := kmsg.RequestForKey(key)
	fill(reflect.ValueOf(req).Elem(), "")
	req.SetVersion(version)
	if deletion, ok := req.(*kmsg.DeleteTopicsRequest); ok {
		deletion.Topics[0].Topic = nil
	}
	return req
}
