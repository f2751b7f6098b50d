//go:build simulated

package simulated

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/weirtest"
)

const (
	groupName    = "shipping"
	ordersTopic  = "orders"
	shippedTopic = "shipped"
	orders       = 90
	// workTime is how long the work on one order takes.
	workTime = 100 * time.Millisecond

	user     = "shipper"
	password = "secret"
)

// member is one process of a consumer group.
type member struct {
	*weirtest.Machine
	name     string
	brokers  []string
	isSecure bool // it must log in, over TLS
	handle   func(order string)
}

// groupLibrary is a way to consume as a group, with a library's default settings.
type groupLibrary struct {
	test string
	// These are its row in the manual.
	library, consumer, dialer string
	// consume runs until ctx ends or the library gives up.
	consume func(ctx context.Context, m member) error
	// isExactlyOnce says that it also writes each order to shippedTopic in a transaction.
	isExactlyOnce bool
}

const franzDialer = "`kgo.Dialer(m.DialContext)`, or `m.DialTLSContext`"

var groupLibraries = []groupLibrary{
	{"franz-go", "franz-go", "`ConsumerGroup` with autocommit", franzDialer, consumeWithFranz, false},
	{"transact", "franz-go", "`GroupTransactSession`", franzDialer, transactWithFranz, true},
	{"kafka-go", "kafka-go", "`Reader` with a `GroupID`", "`Dialer.DialFunc`; for a writer, `Transport.Dial`",
		consumeWithKafkaGo, false},
	{"sarama", "sarama", "`ConsumerGroup`", "`Net.Proxy.Dialer = m` and `Net.Proxy.Enable`", consumeWithSarama, false},
}

// TestGroups runs two members, which the seeds also kill and cut off, and wants every order handled.
func TestGroups(t *testing.T) {
	for _, library := range groupLibraries {
		t.Run(library.test, func(t *testing.T) { library.simulate(t, weirtest.App{Exact: true}) })
		t.Run(library.test+" with SASL and TLS", func(t *testing.T) {
			library.simulate(t, weirtest.App{Exact: true, TLS: true, User: user, Password: password})
		})
	}
}

// The library stalls on stock Go in every seed.
func TestAGroupPassesWithoutAskingForExactMode(t *testing.T) {
	groupLibraries[3].simulate(t, weirtest.App{StallTimeout: 5 * time.Second})
}

func TestTheManualListsTheGroupsThatAreTested(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/use/testing.md")
	must(t, err)
	table := "| Library | Consumer | How to give it the dialer |\n| --- | --- | --- |\n"
	for _, l := range groupLibraries {
		table += fmt.Sprintf("| %s | %s | %s |\n", l.library, l.consumer, l.dialer)
	}
	if !strings.Contains(string(manual), table+"\n") {
		t.Fatalf("docs/use/testing.md must have this table:\n%s", table)
	}
}

func (l groupLibrary) simulate(t *testing.T, app weirtest.App) {
	newMember := func(w *weirtest.World, m *weirtest.Machine) member {
		return member{Machine: m, brokers: w.Addrs(), isSecure: app.TLS}
	}
	app.InstanceFaults = weirtest.Kills | weirtest.CutOffs
	app.Setup = func(t testing.TB, w *weirtest.World) {
		w.CreateTopic(ordersTopic, 3)
		w.CreateTopic(shippedTopic, 1)
		produceOrders(t, newMember(w, w.Machine))
	}
	app.Run = func(t testing.TB, w *weirtest.World) {
		var handled sync.Map
		for _, name := range []string{"shipper-1", "shipper-2"} {
			w.Start(name, func(ctx context.Context, machine *weirtest.Machine) {
				m := newMember(w, machine)
				m.name = name
				m.handle = func(order string) {
					time.Sleep(workTime)
					if !m.IsKilled() {
						m.Logf("handled %s", order)
						handled.Store(order, true)
					}
				}
				for ; ctx.Err() == nil; time.Sleep(retryPause) {
					m.Logf("stopped consuming: %v", l.consume(ctx, m))
				}
			})
		}
		time.Sleep(20 * time.Second)
		w.Heal()
		for i := 0; i < orders; { // the App's timeout fails a group that has not recovered
			if _, isHandled := handled.Load(orderName(i)); isHandled {
				i++
				continue
			}
			time.Sleep(time.Second)
		}
		if l.isExactlyOnce {
			checkShippedOnce(t, newMember(w, w.Machine))
		}
	}
	app.Seeds = seeds
	weirtest.SimulateApp(t, app)
}

func orderName(i int) string { return fmt.Sprint("order-", i) }

func produceOrders(t testing.TB, m member) {
	client, err := kgo.NewClient(franzOptions(m)...)
	must(t, err)
	defer client.Close()
	var records []*kgo.Record
	for i := range orders {
		records = append(records, &kgo.Record{Topic: ordersTopic, Key: []byte(orderName(i)), Value: []byte(orderName(i))})
	}
	must(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

func checkShippedOnce(t testing.TB, m member) {
	client, err := kgo.NewClient(append(franzOptions(m),
		kgo.ConsumeTopics(shippedTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	must(t, err)
	defer client.Close()
	shipped := map[string]bool{}
	for len(shipped) < orders {
		for _, record := range client.PollFetches(t.Context()).Records() {
			if shipped[string(record.Value)] {
				t.Fatalf("%s was shipped twice", record.Value)
			}
			shipped[string(record.Value)] = true
		}
	}
}
