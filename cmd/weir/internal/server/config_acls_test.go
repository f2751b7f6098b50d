package server

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestACLFlagsRefuseMistakes(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{nil, ""},
		{[]string{"--acls", "--acl-super-users", "User:admin; User:CN=ops,O=example"}, ""},
		{[]string{"--acls"}, "needs --acl-super-users"},
		{[]string{"--acls", "--acl-super-users", "admin"}, "User:NAME"},
		{[]string{"--acls", "--acl-super-users", "User:*"}, "without wildcards"},
		{[]string{"--acls", "--acl-super-users", "User:a,User:b"}, "semicolons"},
		{[]string{"--acl-super-users", "User:admin"}, "need --acls"},
		{[]string{"--acls", "--acl-ignore-stored"}, "contradict"},
	} {
		var s aclSettings
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		s.flags(f)
		require.NoError(t, f.Parse(c.args))
		if err := s.validate(nil); c.want == "" {
			assert.NoError(t, err, c.args)
		} else {
			assert.ErrorContains(t, err, c.want, c.args)
		}
	}
}
