package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/fsm/clusterid"
	"raftmq/fsm/objects"

	"github.com/klauspost/compress/zstd"
)

// A target holds points, and the pieces of the log that they share:
//
//	cluster.json                                    whose backups these are, also while the first is under way
//	log/CLUSTER_FROM_TO_SUM                         a piece: the log's bytes [FROM, TO), offsets of 20 digits
//	points/TIME_CLUSTER_INDEX_MIN_END_KIND_SUM      a point: the state at a Raft index, with the log [MIN, END)
//
// SUM is the object's CRC-32C, so a name never stands for other bytes (Written-Once). KIND is manual or auto. A point
// is a zstd frame of
//
//	"raftmq point 1\n" | manifest without files, one line of JSON | a line with each piece's name | "\n" | head
//
// where the head is that of a snapshot (package fsm). The names say all that listing and pruning need.
const (
	pieceDir     = "log"
	pointDir     = objects.PointDir
	pointFormat  = "raftmq point "
	pointVersion = 1
	pointTime    = "20060102T150405.000Z"

	// maxPoint bounds a point before and after compression.
	maxPoint = 1 << 31
)

var (
	pieceName = regexp.MustCompile(`^log/([0-9A-Za-z-]+)_(\d{20})_(\d{20})_([0-9a-f]{8})$`)
	pointName = regexp.MustCompile(`^([0-9T.]+Z)_([0-9A-Za-z-]+)_(\d+)_(\d+)_(\d+)_(manual|auto)_([0-9a-f]{8})$`)
)

// piece is a range of a cluster's log in one object.
type piece struct {
	File
	cluster string
}

func newPiece(cluster string, from, to int64, sum string) piece {
	name := fmt.Sprintf("%s/%s_%020d_%020d_%s", pieceDir, cluster, from, to, sum)
	return piece{File{name, from, to - from, sum}, cluster}
}

func parsePiece(name string) (p piece, ok bool) {
	f := pieceName.FindStringSubmatch(name)
	if f == nil {
		return p, false
	}
	from, bad := strconv.ParseInt(f[2], 10, 64)
	to, err := strconv.ParseInt(f[3], 10, 64)
	return piece{File{name, from, to - from, f[4]}, f[1]}, bad == nil && err == nil && from < to
}

// replaces reports whether a piece has the range of a smaller piece. A former generation may have other bytes there.
func (p piece) replaces(small piece) bool {
	return p.cluster == small.cluster && p.Length > small.Length && p.contains(small.File)
}

// Point is a moment that can be restored.
type Point struct {
	Name          string    `json:"name"`
	Time          time.Time `json:"time"`
	BrokerGroupID string    `json:"clusterId"` // of its generation, which may differ from the manifest's
	RaftIndex     uint64    `json:"raftIndex"`
	LogMin        int64     `json:"logMin"`
	LogEnd        int64     `json:"logEnd"`
	Manual        bool      `json:"manual"` // written by a command, and not by the leader
}

func (m *Manifest) point(name string, manual bool) Point {
	return Point{name, m.Time, m.BrokerGroupID, m.RaftIndex, m.LogMin, m.LogEnd, manual}
}

func (p Point) object() string {
	if p.Name == ManifestFile {
		return p.Name
	}
	return pointDir + "/" + p.Name
}

func parsePoint(name string) (p Point, ok bool) {
	f := pointName.FindStringSubmatch(name)
	if f == nil {
		return p, false
	}
	var errs [4]error
	p = Point{Name: name, BrokerGroupID: f[2], Manual: f[6] == "manual"}
	p.Time, errs[0] = time.Parse(pointTime, f[1])
	p.RaftIndex, errs[1] = strconv.ParseUint(f[3], 10, 64)
	p.LogMin, errs[2] = strconv.ParseInt(f[4], 10, 64)
	p.LogEnd, errs[3] = strconv.ParseInt(f[5], 10, 64)
	return p, errors.Join(errs[:]...) == nil
}

func sumInName(name string) string { return name[strings.LastIndexByte(name, '_')+1:] }

// nameOf returns the name of a moment's point, whose object has the given bytes.
func nameOf(m *Manifest, generation string, manual bool, object []byte) string {
	kind := "auto"
	if manual {
		kind = "manual"
	}
	return fmt.Sprintf("%s_%s_%d_%d_%d_%s_%s", m.Time.UTC().Format(pointTime), generation, m.RaftIndex, m.LogMin,
		m.LogEnd, kind, Sum(object))
}

func encodePoint(m Manifest, head []byte) ([]byte, error) {
	pieces := m.Segments
	m.Segments, m.Snapshot, m.Point = nil, File{}, ""
	line, err := json.Marshal(&m)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	z, err := zstd.NewWriter(&out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(1<<18))
	if err != nil {
		return nil, err
	}
	w := bufio.NewWriter(z) // It keeps the first error for Flush.
	fmt.Fprintf(w, "%s%d\n%s\n", pointFormat, pointVersion, line)
	for _, f := range pieces {
		fmt.Fprintln(w, f.Name)
	}
	fmt.Fprintln(w)
	_, _ = w.Write(head)
	err = errors.Join(w.Flush(), z.Close())
	return out.Bytes(), err
}

// decodePoint returns a manifest without Point, whose Snapshot has no name, and the head.
func decodePoint(object []byte) (*Manifest, []byte, error) {
	z, err := zstd.NewReader(bytes.NewReader(object), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(8<<20))
	if err != nil {
		return nil, nil, err
	}
	defer z.Close()
	plain, err := io.ReadAll(io.LimitReader(z, maxPoint))
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errBackup, err)
	}
	text, head, _ := bytes.Cut(plain, []byte("\n\n"))
	lines := strings.Split(string(text), "\n")
	digits, ok := strings.CutPrefix(lines[0], pointFormat)
	switch version, _ := strconv.Atoi(digits); {
	case ok && version > pointVersion:
		return nil, nil, fmt.Errorf("%w: point of version %d, this one reads %d", errBackupVersion, version,
			pointVersion)
	case !ok || version != pointVersion || len(lines) < 2:
		return nil, nil, fmt.Errorf("%w: it is not a point", errBackup)
	}
	m := new(Manifest)
	if err := json.Unmarshal([]byte(lines[1]), m); err != nil {
		return nil, nil, fmt.Errorf("%w: manifest: %w", errBackup, err)
	}
	m.Snapshot, m.Segments, m.Point = File{Length: int64(len(head)), CRC32C: Sum(head)}, nil, ""
	for _, name := range lines[2:] {
		p, ok := parsePiece(name)
		if !ok {
			return nil, nil, fmt.Errorf("%w: %q is not the name of a piece", errBackup, name)
		}
		m.Segments = append(m.Segments, p.File)
	}
	return m, head, nil
}

// pointsOf returns the points of a list, in order.
func pointsOf(list []objects.Object) (points []Point) {
	for _, o := range list {
		if p, ok := parsePoint(strings.TrimPrefix(o.Name, pointDir+"/")); ok {
			points = append(points, p)
		}
	}
	sortPoints(points)
	return points
}

// sortPoints puts the newest last. Clocks only decide between two clusters of one generation: the leaders of a cluster
// may disagree about the time, and a former generation may still be running in a site that is cut off.
func sortPoints(points []Point) {
	began := map[string]time.Time{}
	for _, p := range points {
		if first, ok := began[p.BrokerGroupID]; !ok || p.Time.Before(first) {
			began[p.BrokerGroupID] = p.Time
		}
	}
	slices.SortFunc(points, func(p, q Point) int {
		if a, b := p.BrokerGroupID, q.BrokerGroupID; a != b {
			return cmp.Or(cmp.Compare(clusterid.Generation(a), clusterid.Generation(b)), began[a].Compare(began[b]),
				cmp.Compare(a, b))
		}
		return cmp.Or(cmp.Compare(p.RaftIndex, q.RaftIndex), p.Time.Compare(q.Time), cmp.Compare(p.Name, q.Name))
	})
}

// Points lists what can be restored from a target, the newest last. It returns an error if there is nothing.
func Points(ctx context.Context, from objects.Target) ([]Point, error) {
	list, err := from.List(ctx, pointDir)
	if err != nil {
		return nil, err
	}
	points := pointsOf(list)
	switch m, err := ReadManifest(ctx, from, ManifestFile); {
	case err == nil && !slices.ContainsFunc(points, func(p Point) bool { return p.Name == m.Point }):
		points = append(points, m.point(ManifestFile, true))
		sortPoints(points)
	case objects.UnlessGone(err) != nil && (len(points) == 0 || !errors.Is(err, errBackup)):
		return nil, err
	}
	if len(points) > 0 {
		return points, nil
	}
	if _, err := from.Get(ctx, ClusterFile, 0, 1); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w in %s: there is no point and no %s; check the path", errBackup,
			from.Where(""), ManifestFile)
	}
	return nil, fmt.Errorf("%w in %s: it was not finished; run raftmq cluster backup again to resume", errBackup,
		from.Where(""))
}

// Choice selects a point: the one with a name, the newest up to a time, or else the newest.
type Choice struct {
	Point string
	At    time.Time
}

// TimeLayout shows the time of a point exactly, so that it selects this point.
const TimeLayout = "2006-01-02T15:04:05.000Z07:00"

func (c Choice) among(points []Point) (Point, error) {
	if c.Point == "" {
		points = withoutUndone(points)
	}
	for _, p := range slices.Backward(points) {
		switch first := points[0].BrokerGroupID; {
		case c.Point == "" && !clusterid.Related(p.BrokerGroupID, first):
			return p, fmt.Errorf("there are points of two clusters, %s and %s: choose one with --point", first,
				p.BrokerGroupID)
		case c.Point == p.Name, c.Point == "" && (c.At.IsZero() || !p.Time.After(c.At)):
			return p, nil
		}
	}
	if c.Point != "" {
		return Point{}, fmt.Errorf("there is no point %s", c.Point)
	}
	return Point{}, fmt.Errorf("there is no point up to %s: the oldest is of %s", c.At.UTC().Format(TimeLayout),
		points[0].Time.Format(TimeLayout))
}
