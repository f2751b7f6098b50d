//go:build integration

package helm_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestChartOpensOnlyThePortsThatItsValuesName(t *testing.T) {
	const (
		logins  = "sasl.mechanisms={SCRAM-SHA-512},sasl.bootstrapSecret=admin,"
		nodeTLS = "clusterTLS.secret=nodes,"
		outside = "external.protocols={kafka},external.brokers.type=PodIP,"
	)
	flag := regexp.MustCompile(`--allow-anonymous\S*`)
	for set, want := range map[string]struct {
		refusal string
		flags   []string // of the controllers, and of the brokers
	}{
		"":                                       {refusal: "allowAnonymous={kafka,cluster}"},
		"allowAnonymous=null":                    {refusal: "allowAnonymous={kafka,cluster}"},
		logins:                                   {refusal: "Set clusterTLS.secret;"},
		nodeTLS:                                  {refusal: "Set sasl.mechanisms and sasl.bootstrapSecret;"},
		logins + nodeTLS + "protocols.mqtt=1883": {},
		logins + nodeTLS + "clusterTLS.mode=prefer":                    {refusal: "allowAnonymous={cluster}"},
		nodeTLS + "clientTLS.secret=tls,clientTLS.clientAuth=required": {},
		nodeTLS + "clientTLS.secret=tls,clientTLS.clientAuth=optional": {refusal: "allowAnonymous={kafka}"},
		nodeTLS + "allowAnonymous={kafka},protocols.mqtt=1883":         {refusal: "allowAnonymous={kafka,mqtt}"},
		logins + nodeTLS + "settings.allow-anonymous=true":             {refusal: "list the ports in allowAnonymous"},
		logins + nodeTLS + "allowAnonymous={true}":                     {refusal: "allowAnonymous"},
		logins + nodeTLS + outside:                                     {refusal: "set clientTLS.secret"},
		logins + nodeTLS + outside + "external.allowUnencrypted=true":  {},
		nodeTLS + outside + "allowAnonymous={kafka}":                   {refusal: "would admit anyone"},
		nodeTLS + outside + "external.allowUnauthenticated=true": {
			flags: []string{"--allow-anonymous=kafka,kafka-external"},
		},
		"allowAnonymous={kafka,cluster}": {flags: []string{"--allow-anonymous=cluster", "--allow-anonymous=kafka,cluster"}},
	} {
		out, err := helm(t, os.DevNull, "template", "weir", "weir", imageAndStore, "--set="+set)
		if want.refusal != "" {
			assert.Error(t, err, set)
			assert.Contains(t, out, want.refusal, set)
		} else {
			assert.NoError(t, err, "%s\n%s", set, out)
			assert.Equal(t, want.flags, flag.FindAllString(out, -1), set)
		}
	}
}
