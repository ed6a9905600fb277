package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/transport/api"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// graphsDrawn is true when each graph of a page has its axes.
const graphsDrawn = `[...document.querySelectorAll('figure')].every(e => e.querySelector('svg text'))`

// graphReader is a function that reads the graph with a title as a user does: it finds places by the labels of the
// axes, and tells shapes apart by their colors, which it knows by the names of their CSS variables.
const graphReader = `(title => {
	const graph = document.querySelector('[role=img][aria-label="' + title + '"]'), svg = graph.querySelector('svg');
	const frame = svg.getBoundingClientRect(), all = selector => [...svg.querySelectorAll(selector)];
	const labels = axis => all('.' + axis + '-axis text').map(label => {
		const {x, y, width, height} = label.getBoundingClientRect();
		const whole = x >= frame.x && x + width <= frame.right;
		return {text: label.textContent, x: x + width / 2, y: y + height / 2, whole};
	}).filter(label => label.whole);
	const along = (axis, coordinate, read, text) => {
		const first = labels(axis)[0], last = labels(axis).at(-1);
		return first[coordinate] + (last[coordinate] - first[coordinate]) *
			(read(text) - read(first.text)) / (read(last.text) - read(first.text));
	};
	const millis = time => Date.parse('2000-01-01T' + time + 'Z');
	const place = (time, value) => [along('time', 'x', millis, time), along('value', 'y', parseFloat, value)];
	const shapes = name => {
		graph.style.color = 'var(--' + name + ')';
		const color = getComputedStyle(graph).color;
		graph.style.color = '';
		return all('path, line, circle').filter(shape => shape.getTotalLength() > 0 &&
			getComputedStyle(shape)[shape.matches('circle') ? 'fill' : 'stroke'] === color);
	};
	const near = [-2, -1, 0, 1, 2].flatMap((dx, _, others) => others.map(dy => [dx, dy]));
	const covers = (shape, [x, y]) => near.some(([dx, dy]) => {
		const point = Object.assign(svg.createSVGPoint(), {x: x + dx - frame.x, y: y + dy - frame.y});
		return shape.matches('circle') ? shape.isPointInFill(point) : shape.isPointInStroke(point);
	});
	return {
		place, shapes,
		axes: () => ['value', 'time'].map(axis => labels(axis).map(label => label.text).join(' ')).join(' | '),
		colorsAt: (time, value) => ['line0', 'line1', 'warn', 'edge']
			.filter(name => shapes(name).some(shape => covers(shape, place(time, value)))).join(' '),
	};
})`

// reads waits until a method of graphReader returns a text.
func (b *tab) reads(title, call, want string) {
	b.t.Helper()
	eventually(b.t, func() error {
		if got, err := b.eval(fmt.Sprintf("%s(%q).%s", graphReader, title, call)); got != want || err != nil {
			return fmt.Errorf("%s: %s is %q (%v), want %q", title, call, got, err, want)
		}
		return nil
	})
}

// painted waits until a graph has something in a color.
func (b *tab) painted(title, color string) {
	b.t.Helper()
	b.reads(title, fmt.Sprintf("shapes(%q).length > 0", color), "true")
}

// drawnAt waits until a graph has just these colors at a time and a value, both written as its axes write them.
func (b *tab) drawnAt(title, at, value string, colors ...string) {
	b.t.Helper()
	b.reads(title, fmt.Sprintf("colorsAt(%q, %q)", at, value), strings.Join(colors, " "))
}

func (b *tab) placeOf(title, at, value string) (x, y float64) {
	b.t.Helper()
	place, err := b.eval(fmt.Sprintf("%s(%q).place(%q, %q)", graphReader, title, at, value))
	must(b.t, err)
	_, err = fmt.Sscanf(place, "%f,%f", &x, &y)
	must(b.t, err)
	return x, y
}

// tap touches a graph until the page shows a text: on a busy machine a touch can last too long to count as a tap.
func (b *tab) tap(title, at, value, want string) {
	b.t.Helper()
	x, y := b.placeOf(title, at, value)
	eventually(b.t, func() error {
		for _, event := range []input.DispatchTouchEventParams{
			{Type: "touchStart", TouchPoints: []*input.TouchPoint{{X: x, Y: y}}},
			{Type: "touchEnd", TouchPoints: []*input.TouchPoint{}},
		} {
			_, err := chromedp.Call(b.ctx, input.DispatchTouchEvent, event)
			must(b.t, err)
		}
		text, err := b.eval("document.body.innerText")
		return cmp.Or(err, lacks(text, want))
	})
}

// knownHistory ends at 11:00 in Kathmandu, where a round time is not round in UTC. Its hour has a gap in the traffic
// with one point in it, and a change of the leader. Its day has only just begun.
func knownHistory(day bool) api.History {
	end := time.Date(2026, 3, 1, 11, 0, 0, 0, time.FixedZone("", (5*60+45)*60))
	run := func(n int, value float32) api.Points { return slices.Repeat(api.Points{value}, n) }
	gap := func(n int) api.Points { return run(n, api.Unknown) }
	if day {
		return api.History{
			Start: end.Add(-24 * time.Hour).UnixMilli(), Step: 600_000, LeaderChanges: []api.LeaderChange{},
			Series: map[string]api.Points{"lag": slices.Concat(gap(141), run(3, 5))},
		}
	}
	return api.History{
		Start: end.Add(-time.Hour).UnixMilli(), Step: 15_000,
		Series: map[string]api.Points{
			"in":       slices.Concat(run(80, 200), gap(39), run(1, 100), gap(40), run(79, 400), gap(1)),
			"out":      slices.Concat(run(80, 50), gap(80), run(79, 300), gap(1)),
			"lag":      slices.Concat(run(120, 12_345), run(120, 20_000)),
			"failed":   run(240, 0),
			"sendMean": run(240, 0.04),
		},
		Disks:         map[string]api.Points{"n1": run(240, 0.25)},
		LeaderChanges: []api.LeaderChange{{At: end.Add(-10 * time.Minute).UnixMilli(), Leader: "n2"}},
	}
}

// openKnownHistory shows the console of a node behind a proxy that answers with knownHistory.
func openKnownHistory(t *testing.T) *tab {
	node := &url.URL{Scheme: "http", Host: startSite(t, 1).leader().Addrs.HTTP}
	mux := http.NewServeMux()
	mux.Handle("/", httputil.NewSingleHostReverseProxy(node))
	mux.HandleFunc("/v1/history", func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(knownHistory(r.FormValue("span") == "day")) // the browser may have left
	})
	proxy := httptest.NewServer(mux)
	t.Cleanup(proxy.Close)
	b := openTab(t, proxy.URL+"/ui/")
	_, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride,
		emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Kathmandu"})
	must(t, err)
	b.speak("en")
	return b
}

// TestChart: what a user reads from a graph is what the history says.
func TestChart(t *testing.T) {
	t.Parallel()
	const traffic, lag, disk = "Messages per second", "Lag in messages", "Disk in use, in %"
	const newest = traffic + " in 400 out 300"
	b := openKnownHistory(t)
	b.sees(newest, lag+" lag 20,000", "mean 0.04", disk+" n1 25", "Leader changes: 10:50:00 n2")
	b.reads(traffic, "axes()", "0 200 400 | 10:15 10:30 10:45 11:00")
	b.reads(lag, "axes()", "0 10K 20K | 10:15 10:30 10:45 11:00")
	b.reads("Failures per second", "axes()", "0 0.5 1 | 10:15 10:30 10:45 11:00")
	b.reads("Send latency in ms", "axes()", "0 0.02 0.04 | 10:10 10:20 10:30 10:40 10:50 11:00")
	b.reads(disk, "axes()", "0 50 100 | 10:10 10:20 10:30 10:40 10:50 11:00")
	drawn := func() {
		b.drawnAt(traffic, "10:10", "200", "line0")
		b.drawnAt(traffic, "10:10", "50", "line1")
		b.drawnAt(traffic, "10:55", "400", "line0")
		b.drawnAt(traffic, "10:30", "100", "line0") // the point in the gap
		b.drawnAt(traffic, "10:25", "150")          // no line leads to it,
		b.drawnAt(traffic, "10:30", "175")          // across the gap,
		b.drawnAt(traffic, "10:25", "0")            // or down to 0
		b.drawnAt(traffic, "10:50", "100", "warn")
		b.drawnAt(disk, "10:50", "25", "line0", "warn")
	}
	drawn()
	b.picture("chart")

	// The phone comes before the mouse, since the browser would return to the mouse's place after a tap.
	b.enter("theme", "D")
	b.until(dark)
	b.do(chromedp.EmulateViewport(300, 1200, chromedp.EmulateTouch))
	b.reads(traffic, "axes()", "0 200 400 | 10:30 11:00")
	drawn()
	b.tap(traffic, "10:10", "300", traffic+" in 200 out 50")
	b.picture("chart-phone")
	b.do(chromedp.EmulateViewport(1280, 800))
	b.reads(traffic, "axes()", "0 200 400 | 10:15 10:30 10:45 11:00")

	// All graphs follow the pointer. A pixel is about one step, so it may be at the point before or after.
	x, y := b.placeOf(traffic, "10:10", "300")
	b.do(chromedp.MouseEvent("mouseMoved", x, y))
	b.sees(traffic+" in 200 out 50", lag+" lag 12,345")
	b.until(`[...document.querySelectorAll('figure')].every(e => /10:(09:45|10:00|10:15)/.test(e.innerText))`)
	b.drawnAt(lag, "10:10", "5K", "edge")
	x, y = b.placeOf(lag, "10:35", "5K")
	b.do(chromedp.MouseEvent("mouseMoved", x, y))
	b.sees(traffic+" in – out –", lag+" lag 20,000")
	b.do(chromedp.MouseEvent("mouseMoved", 0, 0))
	b.sees(newest)
	b.reads(lag, "shapes('edge').length", "0")

	b.speak("zh")
	b.reads("消息堆积量", "axes()", "0 1万 2万 | 10:15 10:30 10:45 11:00")
	b.picture("chart-chinese")

	b.speak("en")
	b.press("Last day", lag+" lag 5")
	b.reads(lag, "axes()", "0 2 4 | 09:00 09:30 10:00 10:30 11:00")
	b.drawnAt(lag, "10:50", "5", "line0")
	b.drawnAt(lag, "10:30", "5")
	b.picture("chart-day")
}
