package clusterinit

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/internal/config/yamlfile"
)

const (
	// pricesFile is a node's copy of the user's price table.
	pricesFile = "prices.yaml"
	// sizePrices is the built-in table that has the machines of the sizes.
	sizePrices = "usd"
	pricesHelp = "# For weir cost, the cost metrics and the console. weir cost prices prints a table and its machines.\n"
)

// choosePrices must follow chooseSize.
func (c *cluster) choosePrices(o Options) error {
	text, err := c.readPrices(o.Prices)
	if err != nil {
		return fmt.Errorf("--prices: %w", err)
	}
	table, err := costfile.ParsePrices(o.Prices, text)
	if err != nil {
		return fmt.Errorf("--prices: %w", err)
	}
	if o.Machine != "" {
		table, err = costfile.OnMachine(table, o.Machine)
		c.Machine = table.Machine
		return err
	}
	_, err = table.OnNamed(c.size.Machine)
	if err == nil && c.Prices == pricesFile { // a resize could choose a machine that this table lacks
		c.Machine = c.size.Machine
	}
	return nil
}

// readPrices returns the text of a table, and records where the nodes find it. A file goes before a built-in table.
func (c *cluster) readPrices(name string) ([]byte, error) {
	if name == "" {
		c.Prices = sizePrices
		return []byte(costfile.USDPricesYAML), nil
	}
	data, err := yamlfile.ReadFile(name)
	builtIn, isBuiltIn := costfile.BuiltInPrices(name)
	if isBuiltIn && errors.Is(err, fs.ErrNotExist) {
		c.Prices = strings.ToLower(name)
		return []byte(builtIn), nil
	}
	c.Prices = pricesFile
	c.files[pricesFile] = data
	return data, err
}

func (c *cluster) sizeDecidesMachine() bool {
	return c.hasSize() && c.Machine == "" && c.Prices == sizePrices
}

// machine returns the name in the nodes' files, if they have one.
func (c *cluster) machine() string {
	if c.sizeDecidesMachine() {
		return c.size.Machine
	}
	return c.Machine
}

// priceSettings returns the lines of a node's file that a resize keeps.
func (c *cluster) priceSettings() string {
	table := cmp.Or(c.Prices, sizePrices)
	if table == pricesFile {
		table = ConfigDir + "/" + pricesFile
	}
	text := "\n" + pricesHelp + "prices: " + table + "\n"
	if c.Machine != "" {
		text += fmt.Sprintf("machine: %q\n", c.Machine)
	}
	return text
}

// sizeMachineSetting returns the line that follows sizeSettings.
func (c *cluster) sizeMachineSetting() string {
	if !c.sizeDecidesMachine() {
		return ""
	}
	return "machine: " + c.size.Machine + "\n"
}

// resizeMachine gives a node's file the size's machine, unless the user has since chosen a table that may lack it.
func (c *cluster) resizeMachine(e edit, current []string) edit {
	if c.sizeDecidesMachine() && slices.Contains(current, "prices: "+sizePrices+"\n") {
		e.old = append(slices.Clone(e.old), "machine:")
		e.text += c.sizeMachineSetting()
	}
	return e
}
