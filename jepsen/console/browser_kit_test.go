package console

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"raftmq/jepsen/cluster"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

var screenshots = flag.String("screenshots", "", "save pictures of the pages in this `folder`")

const unusedFeatures = "Translate,InitialWebUI,WebUIReloadButton,WebUIOmniboxPopup,WebUIOmniboxAimPopup," +
	"WebUIOmniboxFullPopup,PreloadTopChromeWebUI,SpareRendererForSitePerProcess,AutofillServerCommunication," +
	"OptimizationHints,MediaRouter,BackForwardCache"

// tab is a browser with one page. An exception in it, or a breach of its content policy, fails the test.
type tab struct {
	t   *testing.T
	ctx context.Context
}

func consoleOf(n *cluster.Node) string { return "http://" + n.Addrs.HTTP + "/ui/" }

func openTab(t *testing.T, base string) *tab {
	path := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		found, _ := exec.LookPath(name)
		path = cmp.Or(path, found)
	}
	if path == "" {
		t.Skip("chromium is not on PATH")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.DisableGPU,
		chromedp.IgnoreCertErrors, chromedp.StartTimeout(patience), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("no-proxy-server", true), chromedp.Flag("no-sandbox", os.Geteuid() == 0),
		// The browser reaches nothing but loopback.
		chromedp.Flag("host-resolver-rules", "MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	// It does without further processes and parts that no page needs, which take a third of its processor time.
	options = append(options, chromedp.Flag("disable-features", unusedFeatures),
		chromedp.Flag("no-zygote", os.Geteuid() == 0), chromedp.Flag("in-process-gpu", true),
		chromedp.Flag("disable-software-rasterizer", true), chromedp.Flag("disable-gpu-compositing", true),
		chromedp.Flag("disable-smooth-scrolling", true))
	ctx, stop := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, closeTab := chromedp.NewContext(ctx)
	messages := chromedp.Console(ctx)
	var reading sync.WaitGroup
	reading.Go(func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.IsException() || m.Type == "error" && m.Source != "network" {
				t.Errorf("the browser reports: %s", m)
			} else if m.Type == "error" {
				t.Logf("the browser reports: %s", m)
			}
		}
	})
	t.Cleanup(func() {
		closeTab()
		stop()
		reading.Wait()
	})
	b := &tab{t, ctx}
	b.do(chromedp.EmulateViewport(1280, 800), chromedp.Navigate(base))
	b.loaded()
	return b
}

func run[T any](b *tab, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	return chromedp.Run(ctx, action)
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	_, err := run(b, chromedp.Steps(steps...))
	must(b.t, err)
}

// eval returns the value of an expression as a text.
func (b *tab) eval(expression string) (string, error) {
	return run(b, chromedp.Evaluate[string]("(async () => String(await ("+expression+")))()",
		chromedp.EvalAwaitPromise))
}

// until waits until an expression is true.
func (b *tab) until(expression string) {
	b.t.Helper()
	eventually(b.t, func() error {
		if got, err := b.eval(expression); got != "true" {
			page, _ := b.eval("document.body.innerText")
			return fmt.Errorf("%s is %s (%v) on: %.2000q", expression, got, err, page)
		}
		return nil
	})
}

func (b *tab) loaded() {
	b.t.Helper()
	b.until(`document.querySelector('h1') && !document.getElementById('loading')`)
}

// sees waits until the page shows all texts.
func (b *tab) sees(wants ...string) {
	b.t.Helper()
	eventually(b.t, func() error {
		text, err := b.eval("document.body.innerText")
		return cmp.Or(err, lacks(text, wants...))
	})
}

// visit changes the address to another page's.
func (b *tab) visit(place string, wants ...string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`location.hash === %[1]q || new Promise(resolve => {
		addEventListener('hashchange', () => resolve(true), {once: true});
		location.hash = %[1]q;
	})`, "#/"+place))
	b.loaded()
	b.sees(wants...)
}

func (b *tab) keys(text string) {
	b.t.Helper()
	b.do(chromedp.KeyEvent(text))
}

// filter types the shortcut and a text. keys would send the slash as a character even if the page prevents that.
func (b *tab) filter(text string) {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, input.DispatchKeyEvent,
		input.DispatchKeyEventParams{Type: "keyDown", Key: "/", Text: "/"})
	must(b.t, err)
	b.keys(text)
}

// focus puts the focus on the control with a text or a name, which the Tab key must be able to reach.
func (b *tab) focus(name string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`[...document.querySelectorAll('a, button, input, select, textarea, summary')].some(e => {
		if (![e.textContent, e.name, e.id].includes(%q) || e.tabIndex < 0) return false;
		e.focus();
		e.select?.();
		return document.activeElement === e;
	})`, name))
}

// press uses a link or button by keyboard.
func (b *tab) press(text string, wants ...string) {
	b.t.Helper()
	b.focus(text)
	b.keys(kb.Enter)
	b.sees(wants...)
}

// open presses a button, and waits until its dialog takes keys. It presses again if no dialog comes, because the key is
// lost if a page that has just appeared takes the focus at that moment.
func (b *tab) open(button string) {
	b.t.Helper()
	const opened = `new Promise(resolve => {
		const end = Date.now() + 10000, look = () => document.activeElement.closest('dialog[open]') ? resolve(true) :
			Date.now() > end ? resolve(false) : setTimeout(look, 10);
		look();
	})`
	for range 3 {
		b.press(button)
		if got, _ := b.eval(opened); got == "true" {
			return
		}
	}
	b.t.Fatalf("%s opens no dialog", button)
}

// enter replaces what a field has, or chooses the option that begins with the text.
func (b *tab) enter(name, text string) {
	b.t.Helper()
	b.focus(name)
	b.keys(text)
}

// set fills a field without keys: those of a time depend on the browser's language, those of a list on their timing.
func (b *tab) set(name, value string) {
	b.t.Helper()
	b.focus(name)
	b.until(fmt.Sprintf(`document.activeElement.value = %q,
		document.activeElement.dispatchEvent(new Event('input', {bubbles: true}))`, value))
}

// confirmMove submits the dialog that moves the leader, and again while it is refused because the target lags.
func (b *tab) confirmMove(wants ...string) {
	b.t.Helper()
	b.press("Move")
	b.until(`document.querySelector('dialog[open] form')?.requestSubmit(), !document.querySelector('dialog')`)
	b.sees(wants...)
}

func (b *tab) rows(want int) {
	b.t.Helper()
	b.until(fmt.Sprintf(`document.querySelectorAll('main tbody tr').length === %d`, want))
}

func (b *tab) picture(name string) {
	if *screenshots != "" {
		png, err := run(b, chromedp.FullScreenshot(100))
		must(b.t, cmp.Or(err, os.WriteFile(filepath.Join(*screenshots, name+".png"), png, 0o644)))
	}
}
