package broker

import (
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/metadata"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// runtimeInfo serves GET_BROKER_RUNTIME_INFO with the keys that tools read. This broker has no
// thread pools, so their queues are shown as empty; writes that wait for a leader are shown as the
// send queue.
func (b *Broker) runtimeInfo(r transport.Responder, _ *remoting.Command) {
	answer.Body(r, (&remoting.KVTable{Table: b.runtimeTable()}).Encode())
}

func (b *Broker) runtimeTable() map[string]string {
	table := map[string]string{
		"brokerVersionDesc": "V" + strings.ReplaceAll(remoting.VersionName(remoting.Version4_9_4), ".", "_"),
		"brokerVersion":     strconv.Itoa(int(remoting.Version4_9_4)),
		"brokerActive":      strconv.FormatBool(b.leader.Leads()),
		"bootTimestamp":     strconv.FormatInt(b.start.UnixMilli(), 10),
		"runtime":           runtimeText(b.svc.Now().Sub(b.start)),

		"heldWrites":  strconv.FormatInt(b.writes.Stats().Waiting, 10),
		"parkedPulls": strconv.FormatInt(b.svc.Stats().ParkedPulls, 10),
	}
	for _, key := range zeroRuntimeKeys {
		table[key] = "0"
	}
	b.fillTraffic(table)
	b.fillStore(table)
	return table
}

// fillTraffic fills in the numbers of stored and consumed messages.
func (b *Broker) fillTraffic(table map[string]string) {
	c, st := &b.svc.Counts, b.svc.Store.Stats()
	put := max(st.PutMessages, 1) // as RocketMQ, which divides by it
	given := c.Rates.TPS(false, stats.RateGiven)
	for key, text := range map[string]string{
		"putTps":            c.Rates.TPS(false, stats.RatePut),
		"getFoundTps":       c.Rates.TPS(false, stats.RateFound),
		"getMissTps":        c.Rates.TPS(false, stats.RateMiss),
		"getTotalTps":       c.Rates.TPS(true, stats.RateFound, stats.RateMiss),
		"getTransferedTps":  given,
		"getTransferredTps": given, // 4.9 and 5.x spelling

		"putMessageEntireTimeMax":  strconv.FormatInt(c.Puts.Slowest(), 10),
		"putMessageTimesTotal":     strconv.FormatUint(put, 10),
		"putMessageFailedTimes":    strconv.FormatUint(b.svc.Stats().FailedWrites, 10),
		"putMessageSizeTotal":      strconv.FormatUint(st.PutBytes, 10),
		"putMessageAverageSize":    stats.JavaDouble(float64(st.PutBytes) / float64(put)),
		"putMessageDistributeTime": c.Puts.Distribution(),
		"putLatency99":             fmt.Sprintf("%.2f", c.Puts.Percentile(0.99)),
		"putLatency999":            fmt.Sprintf("%.2f", c.Puts.Percentile(0.999)),
		"getMessageEntireTimeMax":  strconv.FormatInt(c.SlowGet.Value(), 10),

		"msgGetTotalTodayNow": strconv.FormatUint(b.svc.Stats().PulledMessages, 10),

		"sendThreadPoolQueueSize":     strconv.FormatInt(b.writes.Stats().Waiting, 10),
		"sendThreadPoolQueueCapacity": strconv.Itoa(b.cfg.MaxHeldWrites),
		"pageCacheLockTimeMills":      strconv.FormatInt(b.svc.Store.LockTime().Milliseconds(), 10),
	} {
		table[key] = text
	}
	c.FillTotals(table)
}

// fillStore fills in the store's offsets and disk use.
func (b *Broker) fillStore(table map[string]string) {
	st, space := b.svc.Store.Stats(), b.svc.Store.Space()
	ratio := stats.JavaDouble(space.CommitLog.Ratio())
	for key, text := range map[string]string{
		"commitLogMinOffset":                         strconv.FormatInt(st.MinOffset, 10),
		"commitLogMaxOffset":                         strconv.FormatInt(st.MaxOffset, 10),
		"commitLogDiskRatio":                         ratio,
		"commitLogDiskRatio_" + space.CommitLog.Path: ratio,
		"consumeQueueDiskRatio":                      stats.JavaDouble(space.ConsumeQueue.Ratio()),
		"commitLogDirCapacity": fmt.Sprintf("Total : %s, Free : %s.",
			gibibytes(space.CommitLog.Total), gibibytes(space.CommitLog.Free)),
		"earliestMessageTimeStamp":        strconv.FormatInt(b.earliestStored(st), 10),
		"dispatchBehindBytes":             strconv.FormatInt(st.MaxOffset-st.DispatchedTo, 10),
		"remainHowManyDataToFlush":        strconv.FormatInt(st.MaxOffset-st.FlushedTo, 10) + " B",
		"remainTransientStoreBufferNumbs": strconv.Itoa(freeBuffers(st)),
		"remainHowManyDataToCommit":       strconv.FormatInt(st.Uncommitted, 10) + " B",
		"runningFlags":                    b.svc.Store.Flags().String(),
	} {
		table[key] = text
	}
	for level := range b.svc.MaxDelayLevel() {
		if end := b.svc.Store.MaxOffset(record.ScheduleTopic, level); end > 0 {
			table[fmt.Sprintf("scheduleMessageOffset_%d", level+1)] = fmt.Sprintf("%d,%d",
				b.svc.Tables.DelayProgress(int(level+1)), end)
		}
	}
}

// freeBuffers is how many buffers of the transient store pool are free; RocketMQ's number where there is no pool.
func freeBuffers(st store.Stats) int {
	if st.FreeBuffers < 0 {
		return math.MaxInt32
	}
	return st.FreeBuffers
}

// gibibytes prints a size as RocketMQ's MixAll.humanReadableByteCount does for disks.
func gibibytes(n int64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}
	size, unit := float64(n), 0
	for size >= 1024 && unit < len(units)-1 {
		size, unit = size/1024, unit+1
	}
	return fmt.Sprintf("%.1f %s", size, units[unit])
}

// earliestStored is the store time of the log's first record, -1 without one.
func (b *Broker) earliestStored(st store.Stats) int64 {
	rec, release, err := b.svc.Store.RecordAt(st.MinOffset)
	if err != nil {
		return -1
	}
	defer release()
	return record.View(rec).StoreTimestamp()
}

// zeroRuntimeKeys must be there for clusterList, brokerStatus and the dashboard, and have no
// meaning here.
var zeroRuntimeKeys = [...]string{
	"sendThreadPoolQueueHeadWaitTimeMills", "pullThreadPoolQueueSize", "pullThreadPoolQueueCapacity",
	"pullThreadPoolQueueHeadWaitTimeMills",
	"queryThreadPoolQueueSize", "queryThreadPoolQueueCapacity", "queryThreadPoolQueueHeadWaitTimeMills",
	"EndTransactionQueueSize", "EndTransactionThreadPoolQueueCapacity", "ackThreadPoolQueueSize",
	"ackThreadPoolQueueCapacity", "ackThreadPoolQueueHeadWaitTimeMills",
	"timerReadBehind", "timerOffsetBehind", "timerCongestNum", "timerEnqueueTps", "timerDequeueTps",
	"dispatchMaxBuffer", "startAcceptSendRequestTimeStamp",
}

// brokerStats serves VIEW_BROKER_STATS_DATA: one item's minute, hour and day, of this node.
func (b *Broker) brokerStats(r transport.Responder, cmd *remoting.Command) {
	name, key := cmd.GetString("statsName"), cmd.GetString("statsKey")
	item := b.svc.Counts.Items.Find(name, key)
	if item == nil {
		answer.EmptyExt(r, remoting.ResponseSystemError, fmt.Sprintf("The stats <%s> <%s> not exist", name, key))
		return
	}
	minute, hour, day := item.Windows()
	answer.JSON(r, remoting.BrokerStatsData{Minute: statsItem(minute), Hour: statsItem(hour), Day: statsItem(day)})
}

func statsItem(w stats.Window) remoting.BrokerStatsItem {
	return remoting.BrokerStatsItem{Sum: w.Sum, TPS: w.TPS, Average: w.Average}
}

func runtimeText(d time.Duration) string {
	s := int64(d.Seconds())
	return fmt.Sprintf("[ %d days, %d hours, %d minutes, %d seconds ]", s/86400, s/3600%24, s/60%60, s%60)
}

// brokerConfig serves GET_BROKER_CONFIG: properties text, one key=value a line, sorted.
func (b *Broker) brokerConfig(r transport.Responder, _ *remoting.Command) {
	s, _ := b.svc.Tables.Settings()
	flush := "ASYNC_FLUSH"
	if b.svc.Store.Mode() == store.SyncFlush {
		flush = "SYNC_FLUSH"
	}
	id, role := int64(0), "SYNC_MASTER" // a message is on a majority before it is acknowledged
	if !b.leader.Leads() {
		id, role = max(b.cfg.Peers.BrokerID(b.nodeOfAddr()), 1), "SLAVE"
	}
	lines := maps.Clone(b.cfg.Properties)
	if lines == nil {
		lines = map[string]string{}
	}
	maps.Copy(lines, map[string]string{
		"brokerClusterName":           b.svc.ClusterName,
		"brokerName":                  b.svc.BrokerName,
		"brokerId":                    strconv.FormatInt(id, 10),
		"brokerIP1":                   b.svc.StoreHost.Addr().String(),
		"listenPort":                  strconv.Itoa(int(b.svc.StoreHost.Port())),
		"flushDiskType":               flush,
		"maxMessageSize":              strconv.Itoa(b.svc.MaxMessageSize),
		"regionId":                    messaging.Region,
		"mappedFileSizeCommitLog":     strconv.FormatInt(s.SegmentSize, 10),
		"autoCreateTopicEnable":       strconv.FormatBool(s.AutoCreateTopic),
		"autoCreateSubscriptionGroup": strconv.FormatBool(s.AutoCreateGroup),
		"defaultTopicQueueNums":       strconv.Itoa(s.DefaultTopicQueues),
		"enablePropertyFilter":        "true",
		"longPollingEnable":           "true",
		"slaveReadEnable":             strconv.FormatBool(b.cfg.SlaveReadEnable),
		"traceTopicEnable":            strconv.FormatBool(b.svc.TraceTopicEnable),
		// mqadmin's exportConfigs fails without these, and exportMetrics takes the last for the number of CPUs.
		"brokerRole":                    role,
		"filterServerNums":              "0",
		"traceOn":                       "true",
		"msgTraceTopicName":             record.TraceTopic,
		"useTLS":                        "false",
		"clientCallbackExecutorThreads": strconv.Itoa(runtime.NumCPU()),
	})
	maps.Copy(lines, b.svc.Tables.KVNamespace(metadata.SettingsNamespace))
	var body strings.Builder
	for _, key := range slices.Sorted(maps.Keys(lines)) {
		body.WriteString(key + "=" + propertyEscape.Replace(lines[key]) + "\n")
	}
	_, version := b.svc.Tables.Topics()
	text := fmt.Sprintf(`{"counter":%d,"timestamp":%d}`, version.Counter, version.Timestamp)
	resp := remoting.Command{Body: []byte(body.String())}
	resp.Set("version", text)
	r.Reply(&resp)
}

var propertyEscape = strings.NewReplacer("\\", "\\\\", "\n", "\\n", "\r", "\\r")

// nodeOfAddr finds this node in the tables by its client address.
func (b *Broker) nodeOfAddr() string {
	for _, n := range b.svc.Tables.Nodes() {
		if n.ClientAddr == b.cfg.ClientAddr {
			return n.ID
		}
	}
	return ""
}
