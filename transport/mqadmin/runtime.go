package mqadmin

import (
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/messaging/stats"
	"raftmq/transport/remoting"
)

// runtimeInfo serves GET_BROKER_RUNTIME_INFO with the keys that tools read. This broker has no
// thread pools, so their queues are shown as empty; writes that wait for a leader are shown as the
// send queue.
func (p *Processor) runtimeInfo(*remoting.Command) *remoting.Command {
	return encoded(&remoting.KVTable{Table: p.runtimeTable()})
}

// standbyRuntimeInfo is runtimeInfo without traffic, which the leader's client port reports.
func (p *Processor) standbyRuntimeInfo() *remoting.Command {
	table := p.runtimeTable()
	table["brokerActive"] = "true"
	for key := range table {
		switch {
		case strings.HasSuffix(key, "Tps") && table[key] != "0":
			table[key] = "0.0 0.0 0.0"
		case key == "putMessageTimesTotal":
			table[key] = "1" // as RocketMQ, which divides by it
		case strings.Contains(key, "Total"), key == "timerCongestNum":
			table[key] = "0"
		}
	}
	return encoded(&remoting.KVTable{Table: table})
}

func (p *Processor) runtimeTable() map[string]string {
	table := map[string]string{
		"brokerVersionDesc": "V" + strings.ReplaceAll(remoting.VersionName(remoting.Version4_9_4), ".", "_"),
		"brokerVersion":     strconv.Itoa(int(remoting.Version4_9_4)),
		"brokerActive":      strconv.FormatBool(p.cfg.Leader.Leads()),
		"bootTimestamp":     strconv.FormatInt(p.start.UnixMilli(), 10),
		"runtime":           runtimeText(p.svc.Now().Sub(p.start)),

		"heldWrites":  strconv.FormatInt(p.cfg.Writes.Stats().Waiting, 10),
		"parkedPulls": strconv.FormatInt(p.svc.Stats().ParkedPulls, 10),
	}
	for _, key := range zeroRuntimeKeys {
		table[key] = "0"
	}
	p.fillTraffic(table)
	p.fillStore(table)
	return table
}

// fillTraffic fills in the numbers of stored and consumed messages.
func (p *Processor) fillTraffic(table map[string]string) {
	c, st := &p.svc.Counts, p.store.Stats()
	put := max(st.PutMessages, 1) // as RocketMQ, which divides by it
	given := c.Rates.TPS(false, stats.RateGiven)
	maps.Copy(table, map[string]string{
		"putTps":            c.Rates.TPS(false, stats.RatePut),
		"getFoundTps":       c.Rates.TPS(false, stats.RateFound),
		"getMissTps":        c.Rates.TPS(false, stats.RateMiss),
		"getTotalTps":       c.Rates.TPS(true, stats.RateFound, stats.RateMiss),
		"getTransferedTps":  given,
		"getTransferredTps": given, // 4.9 and 5.x spelling

		"putMessageEntireTimeMax":  strconv.FormatInt(c.Puts.Slowest(), 10),
		"putMessageTimesTotal":     strconv.FormatUint(put, 10),
		"putMessageFailedTimes":    strconv.FormatUint(p.svc.Stats().FailedWrites, 10),
		"putMessageSizeTotal":      strconv.FormatUint(st.PutBytes, 10),
		"putMessageAverageSize":    stats.JavaDouble(float64(st.PutBytes) / float64(put)),
		"putMessageDistributeTime": c.Puts.Distribution(),
		"putLatency99":             fmt.Sprintf("%.2f", c.Puts.Percentile(0.99)),
		"putLatency999":            fmt.Sprintf("%.2f", c.Puts.Percentile(0.999)),
		"getMessageEntireTimeMax":  strconv.FormatInt(c.SlowGet.Value(), 10),

		"msgGetTotalTodayNow": strconv.FormatUint(p.svc.Stats().PulledMessages, 10),

		"sendThreadPoolQueueSize":     strconv.FormatInt(p.cfg.Writes.Stats().Waiting, 10),
		"sendThreadPoolQueueCapacity": strconv.Itoa(p.cfg.Writes.Stats().MaxWaiting),
		"pageCacheLockTimeMills":      strconv.FormatInt(p.store.LockTime().Milliseconds(), 10),
	})
	c.FillTotals(table)
}

// fillStore fills in the store's offsets and disk use.
func (p *Processor) fillStore(table map[string]string) {
	st, space := p.store.Stats(), p.store.Space()
	ratio := stats.JavaDouble(space.CommitLog.Ratio())
	maps.Copy(table, map[string]string{
		"commitLogMinOffset":                         strconv.FormatInt(st.MinOffset, 10),
		"commitLogMaxOffset":                         strconv.FormatInt(st.MaxOffset, 10),
		"commitLogDiskRatio":                         ratio,
		"commitLogDiskRatio_" + space.CommitLog.Path: ratio,
		"consumeQueueDiskRatio":                      stats.JavaDouble(space.ConsumeQueue.Ratio()),
		"commitLogDirCapacity": fmt.Sprintf("Total : %s, Free : %s.",
			gibibytes(space.CommitLog.Total), gibibytes(space.CommitLog.Free)),
		"earliestMessageTimeStamp":        strconv.FormatInt(p.earliestStored(), 10),
		"dispatchBehindBytes":             strconv.FormatInt(st.MaxOffset-st.DispatchedTo, 10),
		"remainHowManyDataToFlush":        strconv.FormatInt(st.MaxOffset-st.FlushedTo, 10) + " B",
		"remainTransientStoreBufferNumbs": strconv.Itoa(freeBuffers(st)),
		"remainHowManyDataToCommit":       strconv.FormatInt(st.Uncommitted, 10) + " B",
		"runningFlags":                    p.store.Flags().String(),
	})
	timers := p.svc.Timers.Stats()
	table["timerCongestNum"] = strconv.FormatInt(timers.Pending, 10)
	table["timerReadBehind"] = strconv.FormatInt(int64(timers.Overdue.Seconds()), 10)
	for level := range p.svc.MaxDelayLevel() {
		if end := p.store.MaxOffset(record.ScheduleTopic, level); end > 0 {
			table[fmt.Sprintf("scheduleMessageOffset_%d", level+1)] = fmt.Sprintf("%d,%d",
				p.tables.DelayProgress(int(level+1)), end)
		}
	}
}

// freeBuffers returns how many buffers of the transient store pool are free, or RocketMQ's number if there is no pool.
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
		size /= 1024
		unit++
	}
	return fmt.Sprintf("%.1f %s", size, units[unit])
}

// earliestStored returns the store time of the log's first record, or -1 if there is none.
func (p *Processor) earliestStored() int64 {
	millis, _ := p.svc.Queues.EarliestStoreTime()
	return millis
}

// zeroRuntimeKeys must be there for clusterList, brokerStatus and the dashboard, and have no
// meaning here.
var zeroRuntimeKeys = [...]string{
	"sendThreadPoolQueueHeadWaitTimeMills", "pullThreadPoolQueueSize", "pullThreadPoolQueueCapacity",
	"pullThreadPoolQueueHeadWaitTimeMills",
	"queryThreadPoolQueueSize", "queryThreadPoolQueueCapacity", "queryThreadPoolQueueHeadWaitTimeMills",
	"EndTransactionQueueSize", "EndTransactionThreadPoolQueueCapacity", "ackThreadPoolQueueSize",
	"ackThreadPoolQueueCapacity", "ackThreadPoolQueueHeadWaitTimeMills",
	"timerOffsetBehind", "timerEnqueueTps", "timerDequeueTps",
	"dispatchMaxBuffer", "startAcceptSendRequestTimeStamp",
}

// brokerStats serves VIEW_BROKER_STATS_DATA with this node's figures of one item for a minute, an hour and a day.
func (p *Processor) brokerStats(cmd *remoting.Command) *remoting.Command {
	name, key := cmd.GetString("statsName"), cmd.GetString("statsKey")
	item := p.svc.Counts.Items.Find(name, key)
	if item == nil {
		return withExt(refusal(remoting.ResponseSystemError, "The stats <%s> <%s> not exist", name, key))
	}
	minute, hour, day := item.Windows()
	return asJSON(remoting.BrokerStatsData{Minute: statsItem(minute), Hour: statsItem(hour), Day: statsItem(day)})
}

func statsItem(w stats.Window) remoting.BrokerStatsItem {
	return remoting.BrokerStatsItem{Sum: w.Sum, TPS: w.TPS, Average: w.Average}
}

func runtimeText(d time.Duration) string {
	s := int64(d.Seconds())
	return fmt.Sprintf("[ %d days, %d hours, %d minutes, %d seconds ]", s/86400, s/3600%24, s/60%60, s%60)
}
