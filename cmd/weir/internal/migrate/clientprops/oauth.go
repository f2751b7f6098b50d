package clientprops

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// tokenSource returns the token for one login.
type tokenSource func(context.Context) (string, error)

// stockHandler matches the login handlers of Kafka and Strimzi, which use OAuth's client credentials grant.
var stockHandler = regexp.MustCompile(`^$|kafka\.common\.security\.oauthbearer\.(secured\.)?OAuthBearerLoginCallback` +
	`Handler$|^io\.strimzi\.kafka\.oauth\.client\.JaasClientOauthLoginCallbackHandler$`)

func readOAuth(f file, module loginModule) (sasl.Mechanism, error) {
	if handler := f.take("sasl.login.callback.handler.class"); !stockHandler.MatchString(handler.value) {
		return nil, handler.refuse("weir cannot run a Java class; keep a token in a file, and set " +
			"sasl.oauthbearer.token.endpoint.url=file:PATH")
	}
	if _, err := f.take("sasl.oauthbearer.method").oneOf("oidc", "default"); err != nil {
		return nil, err
	}
	extensions := map[string]string{}
	for _, pair := range f.take("sasl.oauthbearer.extensions").list() {
		name, value, _ := strings.Cut(pair, "=")
		extensions[name] = value
	}
	for key := range module.options {
		if name, ok := strings.CutPrefix(key, "extension_"); ok {
			extensions[name] = module.options.take(key).value
		}
	}
	source, err := readTokenSource(f, module)
	if err != nil {
		return nil, err
	}
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := source(ctx)
		return oauth.Auth{Token: token, Extensions: extensions}, err
	}), nil
}

func readTokenSource(f file, module loginModule) (tokenSource, error) {
	if subject := module.options.take("unsecuredLoginStringClaim_sub"); subject.present() {
		return func(context.Context) (string, error) { return unsecuredToken(subject.value, time.Now()) }, nil
	}
	endpoint := f.take("sasl.oauthbearer.token.endpoint.url")
	address, err := url.Parse(either(endpoint, module.options.take("oauth.token.endpoint.uri")))
	switch {
	case err != nil:
	case address.Scheme == "file": // read at each login, so that another program can renew the token
		return func(context.Context) (string, error) {
			token, err := readFile(cmp.Or(address.Path, address.Opaque))
			return strings.TrimSpace(string(token)), err
		}, nil
	case address.Scheme == "https", address.Scheme == "http":
		return readClientCredentials(f, module, address.String())
	}
	return nil, endpoint.refuse("OAUTHBEARER needs the https URL of a token endpoint, or the file: URL of a token")
}

func readClientCredentials(f file, module loginModule, endpoint string) (tokenSource, error) {
	const prefix = "sasl.oauthbearer."
	config := clientcredentials.Config{
		TokenURL: endpoint,
		ClientID: either(f.take(prefix+"client.credentials.client.id", prefix+"client.id"),
			module.options.take("clientId", "oauth.client.id")),
		ClientSecret: either(f.take(prefix+"client.credentials.client.secret", prefix+"client.secret"),
			module.options.take("clientSecret", "oauth.client.secret")),
		Scopes: strings.Fields(either(f.take(prefix+"scope"), module.options.take("scope", "oauth.scope"))),
	}
	if config.ClientID == "" || config.ClientSecret == "" {
		return nil, module.refuse(`the token endpoint needs clientId="…" and clientSecret="…" here, or ` +
			prefix + "client.id and " + prefix + "client.secret")
	}
	if ca := f.take("https.ca.location"); ca.present() { // librdkafka's spelling
		module.options["ssl.ca.location"] = ca
	}
	dialer, err := readTLS(module.options) // Java takes the endpoint's TLS settings from the module
	if err != nil {
		return nil, err
	}
	client := &http.Client{Timeout: dialTimeout, Transport: &http.Transport{DialTLSContext: dialer.dial}}
	return func(ctx context.Context) (string, error) {
		token, err := config.Token(context.WithValue(ctx, oauth2.HTTPClient, client))
		if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text may repeat the request
			return "", fmt.Errorf("the OAuth token endpoint responded with %s", refusal.Response.Status)
		}
		if err != nil {
			return "", fmt.Errorf("get an OAuth token: %w", err)
		}
		return token.AccessToken, nil
	}, nil
}

// unsecuredToken returns the unsigned token that Kafka's default OAUTHBEARER handlers exchange.
func unsecuredToken(subject string, now time.Time) (string, error) {
	claims, err := json.Marshal(struct {
		Subject string `json:"sub"`
		Issued  int64  `json:"iat"`
		Expires int64  `json:"exp"`
	}{subject, now.Unix(), now.Add(time.Hour).Unix()})
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(claims) + ".", err
}
