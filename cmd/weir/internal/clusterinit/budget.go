package clusterinit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

// cloudDomains are those of S3 endpoints that are known to charge for requests.
var cloudDomains = []string{".amazonaws.com", ".amazonaws.com.cn", ".googleapis.com", ".aliyuncs.com"}

func (c *cluster) chooseBudget(text string) error {
	if text == "" {
		return nil
	}
	setting := clustersettings.Table[clustersettings.WALBudget]
	budget, err := setting.ParseFlag(text)
	switch {
	case err != nil:
		return fmt.Errorf("--wal-budget %q: %w", text, err)
	case c.WAL != WALObject:
		return errors.New("--wal-budget applies only with --wal object; set that too, or remove it")
	}
	c.Budget = setting.Format(budget)
	return nil
}

// defaultBudget is the PUTs a second of a broker on a bucket without --wal-budget.
const defaultBudget = 10

// putsPerSecond returns the budget of the nodes' WALs. It is 0 or infinite if they have none.
func (c *cluster) putsPerSecond() float64 {
	value, _ := clustersettings.Table[clustersettings.WALBudget].ParseFlag(cmp.Or(c.Budget, "auto")) // see chooseBudget
	store, err := storefile.Parse(c.files[storeFile])
	switch {
	case c.WAL != WALObject:
		return 0
	case value != clustersettings.BudgetAuto:
		return clustersettings.PutsPerSecond(value)
	case c.hasSize():
		return float64(c.size.Budget)
	case err != nil || store.Type == objectstore.TypeFilesystem:
		return 0
	}
	return defaultBudget
}

// lingerSetting returns the lines of a client's file about linger.ms.
func (c *cluster) lingerSetting() string {
	linger := clustersettings.ProducerLinger(c.putsPerSecond())
	if linger == 0 {
		return ""
	}
	return fmt.Sprintf("%slinger.ms=%d\n", lingerHelp, linger.Milliseconds())
}

const lingerHelp = "# For producers: a quarter of the time between two PUTs of a broker's WAL.\n"

// budgetSetting returns the lines of a node's file about the request budget.
func (c *cluster) budgetSetting() string {
	const help = "# The PUTs a second that each broker may make for its WAL. Use none if the store has no request fees.\n"
	switch {
	case c.hasSize(): // sizeSettings has the budget
		return ""
	case c.WAL != WALObject || c.OwnStore && c.Budget == "":
		return ""
	case c.Budget == "":
		return help + "# wal-budget: none\n"
	}
	return help + "wal-budget: " + c.Budget + "\n"
}

// mayBeSelfHosted reports whether the object WAL has the default request budget on an S3 endpoint that is not a known
// cloud's. The budget may then be delaying writes to save requests that are free. Only the user can tell, because many
// other providers charge for requests too.
func (c *cluster) mayBeSelfHosted() bool {
	file, err := storefile.Parse(c.files[storeFile])
	if err != nil || file.Type != objectstore.TypeS3 || c.WAL != WALObject || c.Budget != "" || c.hasSize() {
		return false
	}
	name, _, _ := strings.Cut(strings.ToLower(file.S3.Endpoint), ":")
	return !slices.ContainsFunc(cloudDomains, func(domain string) bool { return strings.HasSuffix(name, domain) })
}
