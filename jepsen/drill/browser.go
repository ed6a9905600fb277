package drill

import (
	"context"
	"fmt"
	"os"
	"sync"

	"github.com/chromedp/chromedp"
)

// Browser is a headless Chromium that reaches nothing but loopback. All drills share its one tab.
type Browser struct {
	mu    sync.Mutex
	tab   context.Context
	close func()
}

// NewBrowser starts the program at path.
func NewBrowser(ctx context.Context, path string) (*Browser, error) {
	ctx, stop := chromedp.NewExecAllocator(ctx, append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(path), chromedp.DisableGPU, chromedp.StartTimeout(patience),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("no-sandbox", os.Geteuid() == 0), chromedp.Flag("accept-lang", "en"),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))...)
	tab, closeTab := chromedp.NewContext(ctx)
	b := &Browser{tab: tab, close: func() { closeTab(); stop() }}
	if _, err := chromedp.Run(tab, chromedp.EmulateViewport(1280, 800)); err != nil {
		b.Close()
		return nil, fmt.Errorf("start %s: %w", path, err)
	}
	return b, nil
}

// Close ends the browser.
func (b *Browser) Close() { b.close() }

const loadedText = `new Promise(resolve => {
	const look = () => document.querySelector('h1') && !document.getElementById('loading')
		? resolve(document.body.innerText) : setTimeout(look, 100)
	look()
})`

// firstPage returns the text of the console's first page at a node's HTTP address.
func (b *Browser) firstPage(addr string) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	ctx, cancel := context.WithTimeout(b.tab, patience)
	defer cancel()
	if _, err := chromedp.Run(ctx, chromedp.Navigate("http://"+addr+"/ui/")); err != nil {
		return "", err
	}
	text, err := chromedp.Run(ctx, chromedp.Evaluate[string](loadedText, chromedp.EvalAwaitPromise))
	if err == nil {
		_, err = chromedp.Run(ctx, chromedp.Navigate("about:blank")) // The page would go on refreshing itself.
	}
	return text, err
}
