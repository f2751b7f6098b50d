package clientprops

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	plainHead = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	plainJAAS = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
	oauthHead = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
	oauthJAAS = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
)

func tempFile(t *testing.T, data []byte) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	return path
}

// firstMessage returns what the client would send to log in.
func firstMessage(t *testing.T, text string) (string, error) {
	c, err := read([]byte(text))
	require.NoError(t, err, text)
	_, message, err := c.login.Authenticate(t.Context(), "")
	return string(message), err
}

func TestPasswords(t *testing.T) {
	simple := plainHead + plainJAAS + `username="u" password="p";`
	for text, want := range map[string]string{
		simple:            "p",
		"\ufeff" + simple: "p",
		"\xff\xfe" + strings.Join(strings.Split(simple, ""), "\x00") + "\x00":            "p",
		plainHead + plainJAAS + "\\\r\n  username = u \\ \r\n password='a b;#=' ;  \r\n": "a b;#=",
		plainHead + plainJAAS + `username\="u" password\="a\\"b\\\\c";`:                  `a"b\c`,
		plainHead + plainJAAS + `username="u" password="\u00e9\ud83d\ude00";`:            "é😀",
		plainHead + plainJAAS + "username=\"u\" password=\"\xe9\";":                      "é",

		"! a\\\nsecurity.protocol : sasl_plaintext\nsasl.mechanisms PLAIN\nsasl.password=a\\n\\\nsasl.username=u": `a\n\`,
	} {
		message, err := firstMessage(t, text)
		require.NoError(t, err)
		require.Equal(t, "\x00u\x00"+want, message, text)
	}
}

func TestRefusalsNameTheSettingAndNoSecret(t *testing.T) {
	const ssl = "security.protocol=SSL\n"
	for _, c := range [][2]string{
		{"security.protocol=SECRET", "line 1: security.protocol: must be one of"},
		{"sasl.password=SECRET", "lacks security.protocol"},
		{"consumer.security.protocol=SSL", "without a prefix"},
		{"config.providers=file", "providers are not supported"},
		{"\nSECRET", "line 2 is not of the form"},
		{"security.protocol=SASL_SSL", "Kerberos and AWS IAM"},
		{plainHead + plainJAAS + `username="u" password="SECRET"`, "line 3: sasl.jaas.config: must be of the form"},
		{plainHead + plainJAAS + `password="SECRET";`, "needs username"},
		{plainHead + plainJAAS + `username=u password=p other=SECRET;`, "the option other"},
		{plainHead + "sasl.jaas.config=com.example.Module required password=SECRET;", "only Kafka's"},
		{oauthHead + "sasl.login.callback.handler.class=com.example.Handler", "cannot run a Java class"},
		{oauthHead + "sasl.oauthbearer.token.endpoint.url=:SECRET", "URL of a token endpoint"},
		{ssl + "ssl.crl.location=SECRET", "line 2: ssl.crl.location: this security setting is not supported"},
		{ssl + "ssl.keystore.type=PKCS11", "must be one of JKS"},
		{ssl + "ssl.enabled.protocols=TLSv1.1", "must include"},
		{ssl + "ssl.cipher.suites=RC4", "no supported suite"},
		{ssl + "ssl.key.location=-----BEGIN PRIVATE KEY----- SECRET", "not its content"},
		{ssl + "ssl.truststore.certificates=SECRET", "holds no certificate"},
	} {
		_, err := read([]byte(c[0]))
		require.ErrorContains(t, err, c[1])
		require.NotContains(t, err.Error(), "SECRET")
	}
}

func TestOtherSettingsAreListed(t *testing.T) {
	c, err := read([]byte("bootstrap.servers=a:1\ngroup.id=g\nacks=all\nU0VDUkVU==\n"))
	require.NoError(t, err)
	require.Equal(t, Client{Brokers: "a:1", Unused: []string{"group.id", "acks", "line 4"}}, c)
}

func TestTokens(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if id, secret, _ := r.BasicAuth(); id != "i" || secret != "s" {
			http.Error(w, "SECRET is wrong", http.StatusUnauthorized)
			return
		}
		_, _ = fmt.Fprintf(w, `{"access_token":"for-%s"}`, r.FormValue("scope"))
	}))
	defer server.Close()
	const key = oauthHead + "sasl.oauthbearer.token.endpoint.url="
	endpoint := key + server.URL + "\n"
	for want, text := range map[string]string{
		"for-a\x01pool=x": endpoint + oauthJAAS + "clientId='i' clientSecret='s' scope='a' extension_pool='x';",
		"for-\x01":        endpoint + "sasl.oauthbearer.client.id=i\nsasl.oauthbearer.client.secret=s",
		"stored\x01":      key + "file://" + tempFile(t, []byte("stored\n")),
	} {
		message, err := firstMessage(t, text)
		require.NoError(t, err)
		require.Contains(t, message, "auth=Bearer "+want)
	}
	_, err := firstMessage(t, endpoint+oauthJAAS+"clientId=i clientSecret=SECRET;")
	require.EqualError(t, err, "the OAuth token endpoint responded with 401 Unauthorized")
}

// FuzzParse stops short of read, which would open the files that its input names.
func FuzzParse(f *testing.F) {
	f.Add([]byte(plainHead + plainJAAS + "\\\n username=\"\\u00e9\" password='p';"))
	f.Fuzz(func(t *testing.T, data []byte) {
		settings, _ := parse(data)
		for key, s := range settings {
			require.Equal(t, key, s.key)
			if _, err := parseJAAS(s); err != nil {
				require.ErrorContains(t, err, fmt.Sprintf("line %d: %s: ", s.line, key))
			}
		}
	})
}
