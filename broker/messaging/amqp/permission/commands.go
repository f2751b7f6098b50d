package permission

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/shell"
)

// UserCommands returns the shell commands that create a user without any rights. They read its password from a file in
// the current directory.
func UserCommands(user string, namespace tenant.Namespace) []string {
	argument := shell.Quote(user)
	if strings.HasPrefix(user, "-") {
		argument = "-- " + argument
	}
	// A redirection would be hard to read in a raw response, because JSON escapes its <.
	file := shell.Quote("./" + url.PathEscape(user) + ".password")
	commands := []string{fmt.Sprintf("cat %s | weir user set %s", file, argument)}
	if namespace != "" {
		commands = append(commands, fmt.Sprintf("weir tenant add-user --acls-only %s %s", namespace.Name(), argument))
	}
	return commands
}

// Commands returns the shell commands that create the ACLs, one for each resource.
func (t Translation) Commands() (commands []string) {
	var resources []acl.Binding
	operations := map[acl.Binding][]string{}
	for _, b := range t.ACLs {
		resource := b
		resource.Operation = acl.All
		if operations[resource] == nil {
			resources = append(resources, resource)
		}
		operations[resource] = append(operations[resource], strings.ToLower(b.Operation.String()))
	}
	for _, b := range resources {
		command := fmt.Sprintf("weir acl create --principal %s --operation %s --topic %s",
			shell.Quote(b.Principal), strings.Join(operations[b], ","), shell.Quote(b.Name))
		if b.Kind == acl.Prefixed {
			command += " --prefixed"
		}
		if b.Permission == acl.Deny {
			command += " --deny"
		}
		commands = append(commands, command)
	}
	return commands
}
