package mqadmin

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/messaging"
	"raftmq/transport/remoting"
)

// updateConfig serves UPDATE_BROKER_CONFIG. The settings that can change while the cluster runs are kept in the tables
// and count on all nodes; an empty value restores each node's own. Any other setting is refused with the reason, and
// then nothing is changed.
func (p *Processor) updateConfig(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	values := map[string]string{}
	for line := range strings.Lines(string(cmd.Body)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		key, value, _ := strings.Cut(line, "=")
		key = strings.TrimSpace(key)
		value, err := p.cfg.CheckSetting(key, strings.TrimSpace(value))
		if err != nil {
			return result(err)
		}
		values[key] = value
	}
	if err := p.catalog.ChangeSettings(ctx, values); err != nil {
		return result(err)
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		p.svc.Logger.Info("setting changed on all nodes", "setting", key, "value", values[key])
	}
	return success()
}

// brokerConfig serves GET_BROKER_CONFIG with one key=value per line, sorted.
func (p *Processor) brokerConfig(*remoting.Command) *remoting.Command {
	s, _ := p.tables.Settings()
	flush := "ASYNC_FLUSH"
	if p.store.Mode() == store.SyncFlush {
		flush = "SYNC_FLUSH"
	}
	id, role := int64(0), "SYNC_MASTER" // a message is on a majority before it is acknowledged
	if !p.cfg.Leader.Leads() {
		id, role = max(p.cfg.BrokerID(), 1), "SLAVE"
	}
	lines := maps.Collect(maps.All(p.cfg.Properties))
	maps.Copy(lines, map[string]string{
		"brokerClusterName":           p.svc.ClusterName,
		"brokerName":                  p.svc.BrokerName,
		"brokerId":                    strconv.FormatInt(id, 10),
		"brokerIP1":                   p.svc.StoreHost.Addr().String(),
		"listenPort":                  strconv.Itoa(int(p.svc.StoreHost.Port())),
		"flushDiskType":               flush,
		"maxMessageSize":              strconv.Itoa(p.svc.MaxMessageSize),
		"regionId":                    messaging.Region,
		"mappedFileSizeCommitLog":     strconv.FormatInt(s.SegmentSize, 10),
		"autoCreateTopicEnable":       strconv.FormatBool(s.AutoCreateTopic),
		"autoCreateSubscriptionGroup": strconv.FormatBool(s.AutoCreateGroup),
		"defaultTopicQueueNums":       strconv.Itoa(s.DefaultTopicQueues),
		"enablePropertyFilter":        "true",
		"longPollingEnable":           "true",
		"slaveReadEnable":             strconv.FormatBool(p.cfg.SlaveReadEnable),
		"traceTopicEnable":            strconv.FormatBool(p.svc.TraceTopicEnable),
		// mqadmin's exportConfigs fails without these, and exportMetrics takes the last for the number of CPUs.
		"brokerRole":                    role,
		"filterServerNums":              "0",
		"traceOn":                       "true",
		"msgTraceTopicName":             record.TraceTopic,
		"useTLS":                        "false",
		"clientCallbackExecutorThreads": strconv.Itoa(runtime.NumCPU()),
	})
	maps.Copy(lines, p.tables.ChangedSettings())
	var body strings.Builder
	for _, key := range slices.Sorted(maps.Keys(lines)) {
		body.WriteString(key + "=" + propertyEscape.Replace(lines[key]) + "\n")
	}
	version := p.tables.TopicVersion()
	text := fmt.Sprintf(`{"counter":%d,"timestamp":%d}`, version.Counter, version.Timestamp)
	resp := &remoting.Command{Body: []byte(body.String())}
	resp.Set("version", text)
	return resp
}

var propertyEscape = strings.NewReplacer("\\", "\\\\", "\n", "\\n", "\r", "\\r")
