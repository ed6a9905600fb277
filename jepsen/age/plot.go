package age

import (
	"fmt"
	"html"
	"slices"
	"strings"
	"time"
)

// The plots form a grid of cells. Sizes are in pixels.
const (
	columns               = 3
	cellWidth, cellHeight = 340, 170
	plotWidth, plotHeight = 270, 110
	plotLeft, plotTop     = 55, 30
)

// SVG plots each series. The warm-up is shaded, and a dashed line is the limit for the later median.
func (r *Report) SVG() string {
	var b strings.Builder
	rows := (len(r.series) + columns - 1) / columns
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d"`,
		columns*cellWidth, rows*cellHeight)
	b.WriteString(` font-family="sans-serif" font-size="12"><rect width="100%" height="100%" fill="white"/>` + "\n")
	for i := range r.series {
		fmt.Fprintf(&b, `<g transform="translate(%d %d)">`, i%columns*cellWidth+plotLeft, i/columns*cellHeight+plotTop)
		r.plot(&b, &r.series[i])
		b.WriteString("</g>\n")
	}
	b.WriteString("</svg>\n")
	return b.String()
}

func (r *Report) plot(b *strings.Builder, s *series) {
	v := s.judge(r.times)
	top := 1.1 * max(slices.Max(s.values), v.limit, 1)
	x := func(at time.Duration) float64 { return plotWidth * at.Seconds() / r.length().Seconds() }
	y := func(value float64) float64 { return plotHeight * (1 - value/top) }
	label := func(x, y int, anchor, text string) {
		fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="%s">%s</text>`, x, y, anchor, html.EscapeString(text))
	}
	label(0, -8, "start", s.name+" ("+v.outcome+")")
	label(-5, 10, "end", fmt.Sprintf("%.0f", top))
	label(-5, plotHeight, "end", "0")
	label(plotWidth, plotHeight+15, "end", r.length().Round(time.Second).String())
	warm := x(warmUp(r.length()))
	fmt.Fprintf(b, `<rect width="%.1f" height="%d" fill="#eee"/>`, warm, plotHeight)
	fmt.Fprintf(b, `<rect width="%d" height="%d" fill="none" stroke="gray"/>`, plotWidth, plotHeight)
	fmt.Fprintf(b, `<path d="M%.1f %.1fH%d" stroke="gray" stroke-dasharray="4"/>`, warm, y(v.limit), plotWidth)
	color := "steelblue"
	if v.outcome != levelsOff {
		color = "firebrick"
	}
	fmt.Fprintf(b, `<polyline fill="none" stroke="%s" points="`, color)
	for i, value := range s.values {
		fmt.Fprintf(b, "%.1f,%.1f ", x(r.times[i]), y(value))
	}
	b.WriteString(`"/>`)
}
