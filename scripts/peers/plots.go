package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"image/color"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// palette has colours of Okabe and Ito, which readers with colour blindness can tell apart, and grey.
var palette = []color.RGBA{
	{0, 114, 178, 255}, {213, 94, 0, 255}, {0, 158, 115, 255}, {204, 121, 167, 255},
	{230, 159, 0, 255}, {86, 180, 233, 255}, {0, 0, 0, 255}, {140, 140, 140, 255},
}

// chart is one plot, with a line for each system.
type chart struct {
	file, title, xLabel string
	xTicks              plot.Ticker
	points              func(series) plotter.XYs
}

// draw writes the plots of a workload.
func (c comparison) draw(dir string) (err error) {
	nines := plot.ConstantTicks{{Value: math.Log10(2), Label: "50"}}
	for i, label := range []string{"90", "99", "99.9", "99.99", "99.999"} {
		nines = append(nines, plot.Tick{Value: float64(i + 1), Label: label})
	}
	const percentile = "percentile of the messages of all turns"
	seconds := "seconds of the turn with the median p99"
	if c.Event != "" {
		seconds += fmt.Sprintf("; the %s begins after %v", c.Event, c.eventLead())
	}
	for _, ch := range []chart{
		{"percentiles", "Latency to the consumer", percentile, nines, byPercentile(toConsumer)},
		{"acknowledgements", "Latency to the acknowledgement", percentile, nines, byPercentile(toAcknowledgement)},
		{"time", "Latency to the consumer, p99 of each second", seconds, plot.TickerFunc(secondTicks), overTime},
	} {
		err = errors.Join(err, ch.draw(c, filepath.Join(dir, c.Name+"-"+ch.file+".svg")))
	}
	return err
}

// byPercentile counts the nines of the percentile on the x axis, as far as there are messages for them.
func byPercentile(of func(*measurement) distribution) func(series) plotter.XYs {
	return func(s series) (points plotter.XYs) {
		all := distribution{}
		for _, m := range s.completeTurns() {
			all.add(of(m))
		}
		const steps, mostNines = 20, 5
		for step := steps / 4; step <= mostNines*steps; step++ {
			nines := float64(step) / steps
			if math.Pow(10, nines) <= float64(all.count()) {
				points = append(points, plotter.XY{X: nines, Y: all.millis(100 - 100*math.Pow(10, -nines))})
			}
		}
		return points
	}
}

// overTime shows one turn, because a mean of turns would hide spikes. It shows a partial turn if none is complete.
func overTime(s series) (points plotter.XYs) {
	turns := s.completeTurns()
	if len(turns) == 0 {
		turns = slices.Clone(s.turns)
	}
	slices.SortFunc(turns, func(a, b *measurement) int {
		return cmp.Compare(a.Received.millis(99), b.Received.millis(99))
	})
	for i, second := range turns[len(turns)/2].Seconds {
		if second.P99 > 0 {
			points = append(points, plotter.XY{X: float64(i), Y: second.P99})
		}
	}
	return points
}

func (ch chart) draw(c comparison, path string) error {
	const width, height, legendWidth, margin = 720, 360, 130, 10
	plot.DefaultFont = font.Font{Typeface: "Liberation", Variant: "Sans"}
	p, legend, grid := plot.New(), plot.NewLegend(), plotter.NewGrid()
	p.Title.Text = fmt.Sprintf("%s\n%v", ch.title, c.workload)
	p.Title.Padding = margin
	p.X.Label.Text, p.X.Tick.Marker = ch.xLabel, ch.xTicks
	grid.Horizontal.Color, grid.Vertical.Color = color.Gray{Y: 190}, color.Gray{Y: 190}
	p.Add(grid)
	for _, s := range c.rows {
		line, err := plotter.NewLine(ch.points(s))
		if err != nil {
			return err
		}
		line.Color, line.Width = palette[s.index%len(palette)], 1.5
		if s.index >= len(palette) {
			line.Dashes = []vg.Length{4, 2}
		}
		if line.Len() > 0 {
			p.Add(line)
			legend.Add(s.system, line)
		}
	}
	if p.Y.Min > p.Y.Max { // No system has a line.
		return nil
	}
	ticks := latencyTicks(p.Y.Min, p.Y.Max)
	p.Y.Label.Text, p.Y.Scale, p.Y.Tick.Marker = "ms", plot.LogScale{}, ticks
	p.Y.Min, p.Y.Max = ticks[0].Value, ticks[len(ticks)-1].Value

	svg := vgsvg.New(width, height)
	page := draw.New(svg)
	page.SetColor(color.White)
	page.Fill(page.Rectangle.Path())
	p.Draw(draw.Crop(page, margin, -legendWidth-margin, margin, -margin))
	legend.Top, legend.Left, legend.Padding = true, true, 4
	legend.Draw(draw.Crop(page, width-legendWidth, 0, 0, -5*margin))
	var text bytes.Buffer
	if _, err := svg.WriteTo(&text); err != nil {
		return err
	}
	// Most readers do not have this font. Arial has the same widths.
	portable := bytes.ReplaceAll(text.Bytes(), []byte("Liberation Sans"), []byte("Liberation Sans,Arial,sans-serif"))
	return os.WriteFile(path, portable, 0o644)
}

// roundNumber returns 1, 2, 5, 10, 20 and so on.
func roundNumber(i int) float64 { return []float64{1, 2, 5}[i%3] * math.Pow10(i/3) }

func tickAt(value float64) plot.Tick {
	return plot.Tick{Value: value, Label: strconv.FormatFloat(value, 'f', -1, 64)}
}

// latencyTicks returns round numbers of milliseconds that enclose a range.
func latencyTicks(low, high float64) (ticks plot.ConstantTicks) {
	for i := 0; ; i++ {
		value := roundNumber(i) / 1000
		if value <= low {
			ticks = nil
		}
		ticks = append(ticks, tickAt(value))
		if value > high {
			return ticks
		}
	}
}

func secondTicks(_, last float64) (ticks []plot.Tick) {
	i := 0
	for roundNumber(i)*12 < last {
		i++
	}
	for value := 0.0; value <= last; value += roundNumber(i) {
		ticks = append(ticks, tickAt(value))
	}
	return ticks
}
