package remoting

import (
	"encoding/hex"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/internal/fieldcodec"
)

func TestFormatsAreGolden(t *testing.T) {
	m, err := recordOf(wire.Message{Flag: -7, Body: []byte("body"), Properties: sampleProperties})
	require.NoError(t, err)
	first := batch.Record{Key: m.Key, Value: m.Body, Headers: m.Headers, Timestamp: 1700}
	m = retryOf("orders", "A1", &first)
	addHeader(&m, headerRetries, "1")
	records, err := batch.Build(batch.Plain(), first, batch.Record{Key: m.Key, Value: m.Body, Headers: m.Headers})
	require.NoError(t, err)
	require.Equal(t, int64(0x4003_0000_0000_0005), position{true, 3, 5}.pack())
	q := search{forward.Partition{Topic: [16]byte{1}, Index: 2}, 1700}
	for name, got := range map[string][]byte{
		"records": records, "search": q.code(fieldcodec.NewEncoder(nil)).Encoded(),
	} {
		want, err := os.ReadFile("testdata/" + name + "-v1.hex")
		require.NoError(t, err)
		require.Equal(t, string(want), hex.Dump(got), name)
	}
}

const sampleProperties = "UNIQ_KEY\x01A1\x02TAGS\x01paid\x02KEYS\x01a b\x02__SHARDINGKEY\x01key\x02amount\x0112"

func FuzzProperties(f *testing.F) {
	f.Add(sampleProperties, "paid || sent")
	f.Add("TIMER_DELAY_SEC\x019", "amount > 9")
	f.Fuzz(func(t *testing.T, properties, expression string) {
		new(search).code(fieldcodec.NewDecoder([]byte(properties)))
		delay, _ := delayOf(wire.Properties(properties), 1700)
		require.GreaterOrEqual(t, delay.Seconds(), 0.0)
		m, _ := recordOf(wire.Message{Properties: wire.Properties(properties)})
		delivered := propertiesOf(forward.Partition{}, &batch.Record{Key: m.Key, Headers: m.Headers})
		require.LessOrEqual(t, len(delivered), wire.PropertyBytesMax)
		for _, kind := range []string{"TAG", "SQL92"} {
			if matches, err := compileFilter(kind, expression); err == nil {
				matches(delivered)
			}
		}
	})
}
