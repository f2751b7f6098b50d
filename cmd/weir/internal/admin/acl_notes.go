package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

const userPrefix = "User:"

// noteLikelySlips points out new ACLs of one principal that are valid, but probably match nothing. self is the user who
// has logged in, who may be a bootstrap user without a stored password.
func noteLikelySlips(ctx context.Context, cmd *cobra.Command, client *kgo.Client, self string, created []aclBinding) {
	notes := []string{unknownUserNote(ctx, kadm.NewClient(client), self, created[0].Principal)}
	for _, b := range created {
		notes = append(notes, wildcardNote(b))
	}
	slices.Sort(notes)
	for _, note := range slices.Compact(notes) {
		if note != "" {
			cmd.PrintErrln("note:", note)
		}
	}
}

// unknownUserNote is empty if the principal has a password, needs none, or the broker does not list its users.
func unknownUserNote(ctx context.Context, adm *kadm.Client, self, principal string) string {
	name, isUser := strings.CutPrefix(principal, userPrefix)
	if !isUser {
		return "every client's principal begins with " + userPrefix + ", so none is " + cli.Printable(principal)
	}
	if slices.Contains([]string{"*", "ANONYMOUS", self}, name) {
		return ""
	}
	users, err := adm.DescribeUserSCRAMs(ctx)
	if err != nil {
		return ""
	}
	var names []string
	for _, user := range users.Sorted() {
		names = append(names, user.User)
	}
	if slices.Contains(names, name) {
		return ""
	}
	hint := "create it with weir user set, unless it logs in with a certificate or a token"
	near := cli.Suggest(name, names)
	if near != "" {
		hint = "did you mean " + cli.Printable(near) + "?"
	}
	return fmt.Sprintf("there is no user %s; %s", cli.Printable(name), hint)
}

// wildcardNote is empty unless the ACL's name has a * that is no wildcard.
func wildcardNote(b aclBinding) string {
	matchesAll := b.ResourceName == "*" && b.ResourcePatternType != kmsg.ACLResourcePatternTypePrefixed
	if matchesAll || !strings.Contains(b.ResourceName, "*") {
		return ""
	}
	return fmt.Sprintf("the * in %s matches only a *; for all names with one beginning, give that with --prefixed",
		cli.Printable(b.ResourceName))
}

// noteRemainingACLs says that a deleted user's ACLs would apply to a new user of its name.
func noteRemainingACLs(ctx context.Context, cmd *cobra.Command, client *kgo.Client, user string) {
	left, _ := ListACLs(ctx, client, []aclBinding{{Principal: userPrefix + user}}) // the broker may have no ACLs
	if len(left) > 0 {
		cmd.PrintErrf("note: %s, for any later user of this name; to delete them, run weir acl delete --principal %s\n",
			cli.Count(len(left), "ACL remains", "ACLs remain"), cli.Printable(cli.ShellQuote(userPrefix+user)))
	}
}
