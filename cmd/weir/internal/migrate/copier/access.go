package copier

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
)

// CopyACLs adds all of the source's ACLs to weir. Those that deny come first, and if weir refuses one of them none
// that allows follows, so that nobody ever has more rights on weir than on the source.
func (im *Importer) CopyACLs(ctx context.Context, notice func(string)) error {
	acls, err := im.Source.ACLs(ctx)
	if err != nil {
		return err
	}
	var denying, allowing []kafkaio.ACL
	for _, acl := range acls {
		if acl.PermissionType == kmsg.ACLPermissionTypeDeny {
			denying = append(denying, acl)
		} else {
			allowing = append(allowing, acl)
		}
	}
	refused, err := im.Weir.CreateACLs(ctx, denying)
	if err == nil && len(refused) == 0 {
		refused, err = im.Weir.CreateACLs(ctx, allowing)
		if err == nil && (len(refused) == 0 || len(refused) < len(acls)) {
			announce(notice, "ACL", len(acls), refused)
			return nil
		}
	}
	if err != nil {
		return err
	}
	const shown = 5
	return fmt.Errorf("copied no ACL that allows anything, because weir refused %d, including:\n%s",
		len(refused), strings.Join(refused[:min(shown, len(refused))], "\n"))
}

// CopyQuotas sets all of the source's client quotas on weir.
func (im *Importer) CopyQuotas(ctx context.Context, notice func(string)) error {
	quotas, err := im.Source.Quotas(ctx)
	if err != nil {
		return err
	}
	refused, err := im.Weir.SetQuotas(ctx, quotas)
	if err == nil {
		announce(notice, "quota", len(quotas), refused)
	}
	return err
}

func announce(notice func(string), kind string, total int, refused []string) {
	notice(fmt.Sprintf("copied %d of %d %ss", total-len(refused), total, kind))
	for _, line := range refused {
		notice("left out the " + kind + " " + line)
	}
}
