//go:build integration

package amqp

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

// api returns the status and the body of the response to "METHOD PATH BODY".
func (s *server) api(t *testing.T, user, line string) string {
	t.Helper()
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	request, err := http.NewRequest(method, "http://"+s.Addr("amqp-management")+"/api/"+path, strings.NewReader(body))
	check(t, err)
	request.SetBasicAuth(user, "guest")
	response, err := (&http.Client{Timeout: patience}).Do(request)
	check(t, err)
	text, err := io.ReadAll(response.Body)
	check(t, errors.Join(err, response.Body.Close()))
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}

// expect takes pairs of a request and the beginning of its response.
func (s *server) expect(t *testing.T, user string, pairs ...string) {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if got := s.api(t, user, pair[0]); !strings.HasPrefix(got, pair[1]) {
			t.Errorf("%s: got %s, want %s", pair[0], got, pair[1])
		}
	}
}

func TestManagementAPI(t *testing.T) {
	t.Parallel()
	s := startTenants(t)
	s.expect(t, "red",
		"GET health/checks/alarms", `200 {"status":"ok"}`, "GET health/checks/port-listener/1", "503",
		"GET queues/shop", "404", "GET users", "404", "POST overview", "405",
		`PUT vhosts/shop {"default_queue_type":"quorum"}`, "201", "PUT vhosts/shop", "204",
		"PUT queues/shop/a%2Fb", "201", "PUT queues/shop/a%2Fb {}", "204", `PUT queues/shop/a%2Fb {"durable":"false"}`, "400",
		`PUT exchanges/shop/x {"type":"topic"}`, "201", "PUT exchanges/shop/y {", "400",
		`POST bindings/shop/e/x/q/a%2Fb {"routing_key":"k.#"}`, "201")
	c := dial(t, s.url("red")+"shop")
	c.publish("x", "k.1", "one", "two", "three")
	check(t, c.Qos(1, 0, false))
	next(t, c.consume("a/b", "worker"))
	s.expect(t, "blue", "GET connections", "200 []", "GET consumers", "200 []", "DELETE connections/username/red", "204")
	s.expect(t, "red", "GET consumers/shop?columns=consumer_tag", `200 [{"consumer_tag":"worker"}]`)
	s.expect(t, "stranger", "GET overview", "401")
	s.expect(t, "blue", "GET queues", "200 []", "GET vhosts?columns=name", `200 [{"name":"/"}]`,
		"DELETE vhosts/shop", "404")
	s.weir("guest\n", "user set idle")
	s.expect(t, "idle", "GET queues", "200 []", "GET bindings", "200 []",
		"PUT vhosts/own", "401", "PUT queues/%2F/q", "401")
	s.expect(t, "red",
		"GET queues/%2F", "200 []",
		"GET queues?columns=name,type,consumers,messages", `200 [{"consumers":1,"messages":3,"name":"a/b","type":"quorum"}]`,
		"GET overview?columns=queue_totals", `200 {"queue_totals":{"messages":3,"messages_ready":2,`,
		"GET exchanges/shop?page=2&page_size=2&name=^amq&use_regex=true&columns=name",
		`200 {"filtered_count":5,"item_count":2,"items":[{"name":"amq.headers"},{"name":"amq.match"}]`,
		"GET queues/shop/a%2Fb/bindings?columns=properties_key",
		`200 [{"properties_key":"a%2Fb"},{"properties_key":"k.%23"}]`,
		"GET bindings/shop/e/x/q/a%2Fb/k.%23", "200", "GET bindings/shop/e/x/q/a%2Fb/k", "404",
		"GET bindings/shop/e/x/q/a%2Fb", `200 [{"source":"x","vhost":"shop","destination":"a/b",`,
		"DELETE exchanges/shop/x?if-unused=true", "400", "DELETE bindings/shop/e/x/q/a%2Fb/k.%2523", "204",
		"DELETE exchanges/shop/x?if-unused=true", "204", "DELETE queues/shop/a%2Fb?if-empty=true", "400",
		"DELETE queues/shop/a%2Fb/contents", "204", "GET queues/shop/a%2Fb?columns=messages", `200 {"messages":1}`,
		"DELETE vhosts/shop", "204", "GET queues", "200 []")
}

const definitions = `{"vhosts":[{"name":"shop"}], "policies":[{"name":"ha"}], "users":[],
	"queues":[{"vhost":"shop","name":"q","arguments":{"x-message-ttl":600000}}],
	"exchanges":[{"vhost":"shop","name":"x","type":"headers","arguments":{"alternate-exchange":"amq.fanout"}}],
	"bindings":[{"vhost":"shop","source":"x","destination":"q","destination_type":"queue","arguments":{"n":1}}]}`

func TestDefinitions(t *testing.T) {
	t.Parallel()
	s := startTenants(t)
	broken := strings.NewReplacer("x-message-ttl", "x-max-age", `"source":"x"`, `"source":"y"`).Replace(definitions)
	refusal := s.api(t, "red", "POST definitions "+broken)
	equal(t, `["policies[0] "queues[0] "bindings[0]]`, regexp.MustCompile(`"\w+\[0]`).FindAllString(refusal, -1))
	s.expect(t, "red", "GET vhosts/shop", "404", "POST definitions?skip=policies "+definitions, "204")
	export := s.api(t, "red", "GET definitions")
	again := "POST definitions " + strings.TrimPrefix(export, "200 ")
	s.expect(t, "blue", again, "204", again, "204", "GET definitions?columns=queues",
		`200 {"queues":[{"name":"q","vhost":"shop","type":"classic","durable":true,"auto_delete":false,"arguments":{"x-mes`)
	s.Kill()
	s.StartAgain()
	c := dial(t, s.url("blue")+"shop")
	c.publishWith("x", "", "match", amqp.Table{"n": 1})
	c.publishWith("x", "", "other", amqp.Table{"n": 2})
	equal(t, "[match]", c.drain("q"))
}

// numbered returns a JSON array whose elements have their numbers in place of N.
func numbered(n int, element string) string {
	list := make([]string, n)
	for i := range list {
		list[i] = strings.ReplaceAll(element, "N", fmt.Sprint(i))
	}
	return "[" + strings.Join(list, ",") + "]"
}

func TestAnImportListsRightsAndLimitsBeforeItChangesAnything(t *testing.T) {
	t.Parallel()
	s := startTenants(t)
	s.weir("", "tenant alter red --max-partitions 3")
	s.weir("guest\n", "user set viewer")
	s.weir("", "acl create --principal viewer --operation describe --topic *")
	s.expect(t, "red", "PUT queues/%2F/vhost-taken--q", "201")
	before := s.api(t, "red", "GET definitions")
	problems := func(user, body string) []string {
		return regexp.MustCompile(`"\w+\[\d+]`).FindAllString(s.api(t, user, "POST definitions?skip=policies "+body), -1)
	}
	equal(t, `["vhosts[0] "exchanges[0] "queues[0] "bindings[0]]`, problems("viewer", definitions))
	equal(t, `["vhosts[1] "queues[0] "queues[1]]`, problems("red",
		`{"vhosts":[{"name":"free"},{"name":"taken"}], "queues":[{"vhost":"/","name":"mqtt"},{"name":7}]}`))
	equal(t, `["vhosts[1024] "queues[2]]`, problems("red",
		`{"vhosts":`+numbered(1025, `{"name":"vN"}`)+`,"queues":`+numbered(3, `{"vhost":"vN","name":"q"}`)+"}"))
	large := `{"vhost":"/","source":"amq.match","destination":"amq.topic","destination_type":"exchange",` +
		`"arguments":{"N":"` + strings.Repeat("x", 16000) + `"}}`
	equal(t, `["bindings[781]]`, problems("red", `{"bindings":`+numbered(782, large)+"}")) // half of 32 MiB
	equal(t, "413", s.api(t, "red", `POST definitions/%2F {"exchanges":`+numbered(20_000, `{"name":"N"}`)+"}")[:3])
	equal(t, before, s.api(t, "red", "GET definitions"))
}

func TestARestoreKeepsVirtualHostsAndBindings(t *testing.T) {
	t.Parallel()
	s := startTenants(t)
	s.expect(t, "red", "POST definitions?skip=policies "+definitions, "204")
	export := s.api(t, "red", "GET definitions")
	check(t, s.Signal(syscall.SIGTERM))
	s.Wait()
	standalone.Run(t, "", program, "fsck", "--data", s.Data)
	store, aside := filepath.Join(s.Data, "store"), filepath.Join(t.TempDir(), "store")
	check(t, errors.Join(os.Rename(store, aside), os.RemoveAll(s.Data), os.Mkdir(s.Data, 0o700), os.Rename(aside, store)))
	standalone.Run(t, "", program, "restore", "--data", s.Data)
	s.StartAgain()
	equal(t, export, s.api(t, "red", "GET definitions"))
	c := dial(t, s.url("red")+"shop")
	c.publishWith("x", "", "match", amqp.Table{"n": 1})
	equal(t, "[match]", c.drain("q"))
}
