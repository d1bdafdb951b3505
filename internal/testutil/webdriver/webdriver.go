// Package webdriver lets tests control Chromium through ChromeDriver, as users of web pages do.
package webdriver

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

const (
	// commandTimeout limits each command; loading a page is one, too.
	commandTimeout = 2 * time.Minute
	// elementKey is the name under which the protocol returns references to elements (W3C WebDriver, section 12.1).
	elementKey = "element-6066-11e4-a52e-4f735466cecf"
)

// Browser is a headless browser with one window, until the test ends. Its methods fail the test on errors.
type Browser struct {
	t       testing.TB
	session string
	// Patience is how long Await waits; 30 s by default.
	Patience time.Duration
}

// New starts Chromium with more command-line arguments, such as "--force-dark-mode". It accepts any certificate.
func New(t testing.TB, args ...string) *Browser {
	t.Helper()
	driver, err := exec.LookPath("chromedriver")
	if err != nil {
		t.Fatal("chromedriver is not installed: apt-get install chromium-driver")
	}
	at := nettest.Free(t)
	cmd := exec.Command(driver, fmt.Sprintf("--port=%d", at.Port()))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	b := &Browser{t: t, session: "http://" + at.String(), Patience: 30 * time.Second}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	for end := time.Now().Add(b.Patience); ; time.Sleep(5 * time.Millisecond) {
		c, err := net.Dial("tcp", at.String())
		if err == nil {
			c.Close()
			break
		}
		if time.Now().After(end) {
			t.Fatalf("chromedriver does not accept connections: %v", err)
		}
	}
	args = append([]string{"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync", "--user-data-dir=" + t.TempDir()}, args...)
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // as root it does not start with its sandbox
	}
	var s struct{ SessionID string }
	if err := json.Unmarshal(b.Do("POST", "/session", map[string]any{"capabilities": map[string]any{"alwaysMatch": map[string]any{
		"browserName": "chrome", "acceptInsecureCerts": true, "timeouts": map[string]int64{"script": commandTimeout.Milliseconds(), "pageLoad": commandTimeout.Milliseconds()}, "goog:loggingPrefs": map[string]string{"browser": "ALL"}, "goog:chromeOptions": map[string]any{"args": args},
	}}}), &s); err != nil {
		t.Fatal(err)
	}
	b.session += "/session/" + s.SessionID
	t.Cleanup(func() {
		r, _ := http.NewRequest("DELETE", b.session, nil)
		if res, err := http.DefaultClient.Do(r); err == nil {
			res.Body.Close()
		}
	})
	return b
}

// command sends a command of the protocol, and returns the value of the response.
func (b *Browser) command(method, path string, in any) (json.RawMessage, error) {
	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(b.t.Context(), commandTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, b.session+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	var out struct{ Value json.RawMessage }
	if err := json.NewDecoder(res.Body).Decode(&out); err != nil || res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s %.500s %v", method, path, res.Status, out.Value, err)
	}
	return out.Value, nil
}

// Do sends any command of the protocol, with a path relative to the session.
func (b *Browser) Do(method, path string, in any) json.RawMessage {
	b.t.Helper()
	v, err := b.command(method, path, in)
	if err != nil {
		b.t.Fatal(err)
	}
	return v
}

func text(v json.RawMessage) string {
	var s string
	if json.Unmarshal(v, &s) == nil {
		return s
	}
	return string(v)
}

// Run runs the body of a function in the page, and returns its result: a string as it is, anything else as JSON. It waits for promises.
func (b *Browser) Run(script string, args ...any) string {
	b.t.Helper()
	return text(b.Do("POST", "/execute/sync", map[string]any{"script": script, "args": append([]any{}, args...)}))
}

// Await runs a script until its result contains want. Errors count as other results, because the page can change at any time.
func (b *Browser) Await(script, want string, args ...any) {
	b.t.Helper()
	for end := time.Now().Add(b.Patience); ; time.Sleep(50 * time.Millisecond) {
		v, err := b.command("POST", "/execute/sync", map[string]any{"script": script, "args": append([]any{}, args...)})
		got := text(v)
		if err == nil && strings.Contains(got, want) {
			return
		}
		if time.Now().After(end) {
			b.t.Fatalf("%s: got %.2000q, %v, want %q", script, got, err, want)
		}
	}
}

// Open loads a page.
func (b *Browser) Open(url string) {
	b.t.Helper()
	b.Do("POST", "/url", map[string]string{"url": url})
}

// Resize sets the size of the page in pixels, which can be smaller than Chromium's windows.
func (b *Browser) Resize(width, height int) {
	b.t.Helper()
	b.Do("POST", "/goog/cdp/execute", map[string]any{"cmd": "Emulation.setDeviceMetricsOverride", "params": map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}})
}

// act applies a command to the first element that matches a CSS selector, as soon as there is one that accepts it.
func (b *Browser) act(selector, command string, in any) {
	b.t.Helper()
	for end := time.Now().Add(b.Patience); ; time.Sleep(50 * time.Millisecond) {
		var element map[string]string
		v, err := b.command("POST", "/element", map[string]string{"using": "css selector", "value": selector})
		if err == nil {
			err = json.Unmarshal(v, &element)
		}
		if err == nil {
			_, err = b.command("POST", "/element/"+element[elementKey]+command, in)
		}
		if err == nil {
			return
		}
		if time.Now().After(end) {
			b.t.Fatalf("%s of %s at %s: %v", command, selector, b.Run("return location.href + '\\n' + document.body.innerText"), err)
		}
	}
}

// Click clicks on an element.
func (b *Browser) Click(selector string) {
	b.t.Helper()
	b.act(selector, "/click", struct{}{})
}

// Type types into an element. For an <input type="file">, the text is the path of the file.
func (b *Browser) Type(selector, text string) {
	b.t.Helper()
	b.act(selector, "/value", map[string]string{"text": text})
}

// Cookie is a cookie of the browser.
type Cookie struct {
	Name, Value, Domain, Path string
	Secure, HTTPOnly          bool
}

// Cookies returns the cookies that the browser would send for the current page.
func (b *Browser) Cookies() []Cookie {
	b.t.Helper()
	var list []Cookie
	if err := json.Unmarshal(b.Do("GET", "/cookie", nil), &list); err != nil {
		b.t.Fatal(err)
	}
	return list
}

// Screenshot writes a picture of the page to a directory, or does nothing if dir is empty.
func (b *Browser) Screenshot(dir, name string) {
	b.t.Helper()
	if dir == "" {
		return
	}
	png, err := base64.StdEncoding.DecodeString(text(b.Do("GET", "/screenshot", nil)))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name+".png"), png, 0o644)
	}
	if err != nil {
		b.t.Error(err)
	}
}

// Console returns the errors and warnings that the browser's console has received since the last call, one per line.
func (b *Browser) Console() string {
	b.t.Helper()
	var list []struct{ Level, Message string }
	if err := json.Unmarshal(b.Do("POST", "/se/log", map[string]string{"type": "browser"}), &list); err != nil {
		b.t.Fatal(err)
	}
	out := ""
	for _, x := range list {
		if x.Level == "SEVERE" || x.Level == "WARNING" {
			out += x.Message + "\n"
		}
	}
	return out
}

// AwaitOnScreen waits until an element that contains a text is completely visible without scrolling.
func (b *Browser) AwaitOnScreen(selector, text string) {
	b.t.Helper()
	b.Await(`return [...document.querySelectorAll(arguments[0])].some((e) => {
		const r = e.getBoundingClientRect();
		return e.innerText.includes(arguments[1]) && r.height > 0 && r.top >= 0 && r.bottom <= innerHeight && r.right <= innerWidth;
	})`, "true", selector, text)
}
