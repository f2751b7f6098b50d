package launch

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// devToolsTimeout ends a call to a browser that hangs. A script may wait for many requests.
const devToolsTimeout = 5 * time.Minute

// Chromium is one headless tab that can reach only 127.0.0.1, driven by the DevTools protocol over a pipe.
type Chromium struct {
	cmd       *exec.Cmd
	in, out   *os.File
	responses *bufio.Reader
	session   string
	lastID    int
}

type devToolsParams struct {
	URL           string `json:"url,omitempty"`
	TargetID      string `json:"targetId,omitempty"`
	Flatten       bool   `json:"flatten,omitempty"`
	Expression    string `json:"expression,omitempty"`
	AwaitPromise  bool   `json:"awaitPromise,omitempty"`
	ReturnByValue bool   `json:"returnByValue,omitempty"`

	Type       string  `json:"type,omitempty"`
	X          float64 `json:"x,omitempty"`
	Y          float64 `json:"y,omitempty"`
	Button     string  `json:"button,omitempty"`
	ClickCount int     `json:"clickCount,omitempty"`

	*viewport
}

type viewport struct {
	Width  int  `json:"width"`
	Height int  `json:"height"`
	Scale  int  `json:"deviceScaleFactor"`
	Mobile bool `json:"mobile"`
}

type devToolsCommand struct {
	ID      int            `json:"id"`
	Session string         `json:"sessionId,omitempty"`
	Method  string         `json:"method"`
	Params  devToolsParams `json:"params"`
}

type devToolsResult struct {
	TargetID, SessionID string
	Data                []byte
	Result              struct{ Value json.RawMessage }
	ExceptionDetails    json.RawMessage
}

// StartChromium starts the chromium on PATH, with its profile in dir.
func StartChromium(dir string) (*Chromium, error) {
	commands, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	out, responses, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, commands.Close(), in.Close())
	}
	cmd := exec.Command("chromium", "--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-extensions",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--remote-debugging-pipe",
		"--window-size=1280,1000", "--user-data-dir="+dir)
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	cmd.ExtraFiles = []*os.File{commands, responses}
	c := &Chromium{cmd: cmd, in: in, out: out, responses: bufio.NewReader(out)}
	if err = errors.Join(cmd.Start(), commands.Close(), responses.Close()); err == nil {
		err = c.openTab()
	}
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("start chromium: %w", err)
	}
	return c, nil
}

func (c *Chromium) openTab() error {
	tab, err := c.call("Target.createTarget", devToolsParams{URL: "about:blank"})
	if err != nil {
		return err
	}
	attached, err := c.call("Target.attachToTarget", devToolsParams{TargetID: tab.TargetID, Flatten: true})
	c.session = attached.SessionID
	return err
}

// Close ends the browser, which exits when its pipe closes.
func (c *Chromium) Close() {
	_ = c.in.Close()
	_ = c.cmd.Wait()
	_ = c.out.Close()
}

// Navigate opens a page, and does not wait for it to load.
func (c *Chromium) Navigate(url string) error {
	_, err := c.call("Page.navigate", devToolsParams{URL: url})
	return err
}

// Evaluate runs a script, and returns its value as JSON. It awaits a promise.
func (c *Chromium) Evaluate(script string) (json.RawMessage, error) {
	r, err := c.call("Runtime.evaluate", devToolsParams{Expression: script, AwaitPromise: true, ReturnByValue: true})
	if len(r.ExceptionDetails) > 0 {
		return nil, fmt.Errorf("the script failed: %s", r.ExceptionDetails)
	}
	return r.Result.Value, err
}

// DoubleClick uses the browser's own mouse at a point of the window. Unlike events that a script dispatches, it shows
// whether the browser recognizes the gesture.
func (c *Chromium) DoubleClick(x, y float64) error {
	for i, event := range []string{"mousePressed", "mouseReleased", "mousePressed", "mouseReleased"} {
		params := devToolsParams{Type: event, X: x, Y: y, Button: "left", ClickCount: i/2 + 1}
		if _, err := c.call("Input.dispatchMouseEvent", params); err != nil {
			return err
		}
	}
	return nil
}

// Resize sets the size of the page, in CSS pixels.
func (c *Chromium) Resize(width, height int) error {
	size := &viewport{Width: width, Height: height, Scale: 1}
	_, err := c.call("Emulation.setDeviceMetricsOverride", devToolsParams{viewport: size})
	return err
}

// Screenshot writes the visible part of the page to a PNG file.
func (c *Chromium) Screenshot(path string) error {
	r, err := c.call("Page.captureScreenshot", devToolsParams{})
	if err != nil {
		return err
	}
	return os.WriteFile(path, r.Data, 0o644)
}

func (c *Chromium) call(method string, params devToolsParams) (devToolsResult, error) {
	c.lastID++
	command, err := json.Marshal(devToolsCommand{c.lastID, c.session, method, params})
	if err != nil {
		return devToolsResult{}, err
	}
	_, err = c.in.Write(append(command, 0))
	if err = errors.Join(err, c.out.SetReadDeadline(time.Now().Add(devToolsTimeout))); err != nil {
		return devToolsResult{}, fmt.Errorf("%s: %w", method, err)
	}
	for { // events come between the responses
		var response struct {
			ID     int
			Result devToolsResult
			Error  json.RawMessage
		}
		data, err := c.responses.ReadBytes(0)
		if err == nil {
			err = json.Unmarshal(data[:len(data)-1], &response)
		}
		switch {
		case err != nil:
			return devToolsResult{}, fmt.Errorf("%s: %w", method, err)
		case response.ID != c.lastID:
		case len(response.Error) > 0:
			return devToolsResult{}, fmt.Errorf("%s: %s", method, response.Error)
		default:
			return response.Result, nil
		}
	}
}
