package admin

import (
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/internal/schema/schematest"
)

// withNotes runs a command line, and returns its standard error too.
func withNotes(input, line string) (out, notes string, err error) {
	var stderr strings.Builder
	root := rootCommand()
	root.SetErr(&stderr)
	out, err = clitest.Execute(root, input, strings.Fields(line)...)
	return out, stderr.String(), err
}

func TestProduceAndConsumeWithSchemas(t *testing.T) {
	t.Parallel()
	plain, addr := startCLI(t)
	registry := schematest.Start(t)
	registry.Add("avro-key", sr.Schema{Schema: `"string"`})
	weir := newCLI(t, "-b", addr, "--schema-registry", registry.URL)
	order := registry.Sample("avro")

	weir.Write(`"a"=`+order.JSON+"\n\"b\"=\n", "produce", "avro", "-K", "=", "-Z")
	require.Equal(t, string(order.Value)+"\n", plain.Run("consume avro -e -c 1"))
	require.Equal(t, `"a"=`+order.JSON+"\n\"b\"=\n", weir.Run("consume avro -e -K ="))
	require.Equal(t, "\x02a", weir.Run("consume avro -e -c 1 -f %k --decode value")[5:])
	require.Regexp(t,
		`"key":"\\"a\\"".*"valueSchema":{"id":\d+,"type":"Avro"}}\n.*"value":null,"headers":\[\],"keySchema"`,
		weir.Run("consume avro -e --json"))

	weir.Write(`{"reason":"late"}`, "produce", "mixed", "--value-schema", "protobuf-value:1", "--value-message", "Refund")
	weir.Write("text", "produce", "mixed")
	inHeader := registry.Sample("protobuf-header")
	plain.Write("\n", "produce", "mixed", "-H", "__value_schema_id="+string(inHeader.Header))
	weir.Write("\x00\x00\x00\x03\xe7?\n\x00\x00\x00\x03\xe7!", "produce", "mixed")
	out, notes, err := withNotes("", "consume mixed -e -b "+addr+" --schema-registry "+registry.URL)
	require.NoError(t, err)
	require.Equal(t, "{\"reason\":\"late\"}\ntext\n{\"reason\":\"\"}\n\x00\x00\x00\x03\xe7?\n\x00\x00\x00\x03\xe7!\n", out)
	require.Equal(t, "partition 0, offset 3: the value is not decoded: schema 999: the registry does not have it\n"+
		"2 keys or values were printed as bytes; --json gives the reason for each\n", notes)
	require.Contains(t, weir.Run("consume mixed -e --json --from -1"),
		`"valueBase64":"AAAAA+ch","headers":[],"valueSchema":{"id":999,"error":"schema 999: the registry does not have it"}`)
	_, notes, err = withNotes("", "consume avro -e -b "+addr)
	require.NoError(t, err)
	require.Contains(t, notes, "set --schema-registry to decode them")

	_, err = weir.Try("{\"id\":1}\n{\"id\":\"2\"}\n{\"id\":3}\n", "produce", "json")
	require.ErrorContains(t, err, "the value of line 2: it does not fit JSON schema")
	weir.Write("as it is", "produce", "json", "--value-schema", "none")
	require.Equal(t, "{\"id\":1}\nas it is\n", weir.Run("consume json -e"))
}

func TestSchemaFlagsAreNeverIgnored(t *testing.T) {
	t.Parallel()
	weir, _ := startCLI(t)
	registry := " --schema-registry " + schematest.Start(t).URL
	for line, want := range map[string]string{
		"produce t --value-schema s":                                 "need a registry",
		"produce t --value-schema s" + registry:                      `nothing was written: schema "s"`,
		"produce t --value-message M" + registry:                     `nothing was written: schema "t-value"`,
		"produce t --value-schema none --value-message M" + registry: "needs a schema",
		"produce t --key-schema avro-value" + registry:               "need keys",
		"consume t -e --decode value":                                "needs a registry",
		"consume t -e --decode header" + registry:                    "must be key, value",
		"consume t -e --schema-registry-user u":                      "need its URL",
		"consume t -e --schema-registry-user u" + registry:           "must be set together",
	} {
		weir.Fails(line, want)
	}
}

func TestAnUnavailableRegistryLosesNothing(t *testing.T) {
	t.Parallel()
	plain, addr := startCLI(t)
	registry := schematest.Start(t)
	weir := newCLI(t, "-b", addr, "--schema-registry", registry.URL)
	plain.Write("first", "produce", "json")
	weir.Write(`{"id":1}`, "produce", "json")
	registry.Override(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })

	_, err := weir.Try(`{"id":2}`, "produce", "json")
	require.ErrorContains(t, err, "nothing was written")
	out, err := weir.Try("", "consume", "json", "-e")
	require.ErrorContains(t, err, "1 key or value was printed as bytes")
	require.Equal(t, plain.Run("consume json -e"), out)
	out, err = weir.Try("", "consume", "json", "-e", "-g", "g")
	require.ErrorContains(t, err, "stopped before offset 1 of partition 0")
	require.Equal(t, "first\n", out)

	registry.Override(nil)
	require.Equal(t, "{\"id\":1}\n", weir.Run("consume json -e -g g"))
}

func TestAProfileLogsInOnlyAtItsOwnRegistry(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	registry, other := schematest.Unstarted(t), schematest.Start(t)
	registry.StartTLS()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"ca.crt":   string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: registry.Certificate().Raw})),
		"password": "secret\r\n",
		"profile.yaml": "broker: " + addr + "\nschema-registry: " + registry.URL +
			"\nschema-registry-tls-ca: ca.crt\nschema-registry-user: app\nschema-registry-password-file: password\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	weir := newCLI(t, "--profile", dir)
	weir.Run("topic create json") // a command without the registry's flags
	weir.Write(`{"id":1}`, "produce", "json")
	user, password, _ := registry.Requests()[0].BasicAuth()
	require.Equal(t, "app secret", user+" "+password)

	require.Equal(t, "{\"id\":1}\n", weir.Run("consume json -e --schema-registry "+registry.URL))
	require.Equal(t, "{\"id\":1}\n", weir.Run("consume json -e --schema-registry "+other.URL))
	require.Empty(t, other.Requests()[0].Header.Get("Authorization"))
	require.Equal(t, "{\"id\":1}\n", weir.Run("consume json -e --schema-registry none")[5:])
	newCLI(t, "-b", addr).Fails("consume json -e --schema-registry "+registry.URL, "check --schema-registry-tls-ca")
}
