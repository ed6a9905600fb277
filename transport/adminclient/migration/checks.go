package migration

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/adminclient/rocketmq"
	"raftmq/transport/api"
)

// This file finds, before any change, why a topic cannot move between RocketMQ and this cluster.

const (
	// These are values of api.SecurityModes.
	enforcing  = "enforcing"
	permissive = "permissive"
	// defaultTimerSeconds is RocketMQ's default of timerMaxDelaySec. A node that has this default reports 0.
	defaultTimerSeconds = 3 * 24 * 60 * 60
)

func (t *Topic) check(ctx context.Context) error {
	if level := command.Level(t.g.leader.ClusterLevel); level < command.LevelMoves {
		t.refuse("a move needs feature level %d, and the cluster has %d: run raftmq cluster upgrade",
			command.LevelMoves, level)
	}
	if t.move.Settings().MessageType == settings.Lite {
		t.refuse("it is of type LITE, and RaftMQ does not serve the lite requests of RocketMQ's proxy: create a new " +
			"topic here, and switch the applications to it")
	}
	t.checkShares()
	t.checkOrder()
	t.checkZones()
	for _, b := range t.hostBrokers(t.opening()) {
		t.checkWayBack(b)
	}
	if !slices.Contains(t.opening(), t.g.own) {
		return nil
	}
	t.checkRegistrations()
	for _, b := range t.hostBrokers(t.move.Holders()) {
		t.checkNameServers(b)
		t.checkHostTopic(b)
		t.checkHostSettings(b)
	}
	return t.checkCatalog(ctx)
}

func (t *Topic) checkShares() {
	m, own := t.move, t.g.own
	switch {
	case !slices.Contains(m.To, own) && (m.Share(own) == nil || t.unlisted):
		if m.Changes() || len(except(t.others(), []string{own})) > 0 {
			t.refuse("it has never moved to %s, and --on does not name that broker; between RocketMQ's own brokers, "+
				"use mqadmin", own)
		}
		t.Stage = StageDone
	case len(m.From) == 0 && (m.Share(own) == nil || t.unlisted):
		t.refuse("it takes no sends on any broker: open it with mqadmin updateTopic -p 6 first")
	case t.unlisted && m.Share(own).Stored > 0 && !t.options.Now:
		t.refuse("%s has another topic of this name with %d messages, which RocketMQ's consumers would get: delete "+
			"it with raftmq topic delete, or join both topics with --now", own, m.Share(own).Stored)
	}
	for _, broker := range except(t.routedBrokers(), m.Holders()) {
		// A replica can become the master before it has copied the table of topics. It may still have the messages.
		t.refuse("its route names %s, but that broker's master does not have the topic: create it there again with "+
			"mqadmin updateTopic", broker)
	}
	for broker, s := range m.Shares() {
		perm := s.Topic.Perm & readWrite
		if slices.Contains(m.From, broker) && perm != readWrite || broker == own && perm != readWrite && !s.Hidden() {
			t.refuse("its permission on %s is %d, and a move needs 6 (read and write)", broker, perm)
		}
	}
	for _, b := range t.hostBrokers(union(m.Holders(), m.To)) {
		if perm := b.Properties.Number("brokerPermission"); int32(perm)&readWrite != readWrite {
			t.refuse("%s has brokerPermission=%d, which overrides the permissions of topics: set it to 6", b.Name, perm)
		}
	}
}

func (t *Topic) checkOrder() {
	m, o := t.move, t.options
	switch why := m.NeedsPause(); {
	case !m.Changes() || t.Stage == StageDone:
	case m.Settings().DedupWindow > 0 && len(m.To) > 1: // One-Window
		t.refuse("it has a dedup window, so it takes sends on only one broker")
	case o.Now:
	case (o.Pause || why != "") && !t.switchesAtOnce():
		t.refuse("several brokers cannot open or close it at the same moment, so --pause could not keep the order " +
			"of keys: stop the producers, let the consumers finish, and use --now; or give the topic an ordered list " +
			"(docs/getting-started/migration.md#keep-the-order-of-keys)")
	case o.Pause:
	case t.paused:
		t.refuse("it is paused: go on with --pause, or open it at once with --now")
	case why != "":
		t.refuse("it %s, so it moves only with --pause, during which sends fail", why)
	}
}

// switchesAtOnce reports whether one change of the route begins a pause, and one change ends it. Otherwise a producer
// can get a route with only some of the queues, and hashes its keys over those queues.
func (t *Topic) switchesAtOnce() bool {
	lacksList := func(r rocketmq.Route) bool { return r.OrderTopicConf == "" }
	return len(t.move.From) <= 1 && len(t.move.To) == 1 || !slices.ContainsFunc(t.routes, lacksList)
}

// checkZones refuses to take sends away from a broker in a zone. A name server gives a client in zone mode only the
// brokers of its zone, and this cluster has no zone. No server knows whether such clients exist.
func (t *Topic) checkZones() {
	if !slices.Contains(t.move.To, t.g.own) {
		return
	}
	losing := t.closing()
	if slices.Contains(t.opening(), t.g.own) {
		losing = t.move.Holders()
	}
	zones := map[string]string{}
	for _, r := range t.routes {
		for _, b := range r.BrokerDatas {
			zones[b.BrokerName] = cmp.Or(zones[b.BrokerName], b.ZoneName)
		}
	}
	for _, broker := range losing {
		if zones[broker] != "" {
			t.refuse("%s is in the zone %q, and clients in zone mode would not see the queues on %s: start all "+
				"clients without rocketmq.zone.mode, and then the broker without rocketmq.zone",
				broker, zones[broker], t.g.own)
		}
	}
}

// checkNameServers refuses a broker that has more name servers than this cluster. The clients of the other name servers
// would see the old share close, and no new share. Only the numbers are compared, because a server has many names.
func (t *Topic) checkNameServers(b *rocketmq.Broker) {
	theirs := union(quantity.SplitList(b.Properties["namesrvAddr"]))
	if len(theirs) > len(t.g.leader.Registrations) {
		t.refuse("%s has %d name servers (%s), and RaftMQ registers with only %d, so some clients would lose the "+
			"topic: name all of them in --register-with, or remove unused addresses from the broker's namesrvAddr",
			b.Name, len(theirs), strings.Join(theirs, ", "), len(t.g.leader.Registrations))
	}
}

// checkRegistrations makes sure that clients find whichever node leads.
func (t *Topic) checkRegistrations() {
	for _, n := range t.g.nodes {
		for _, address := range t.g.host.NameServers() {
			i := slices.IndexFunc(n.Registrations, func(r api.Registration) bool { return r.NameServer == address })
			if i < 0 {
				t.refuse("the --register-with of node %s lacks %s: give all nodes the same list", n.NodeID, address)
			} else if problem := n.Registrations[i].Problem; problem != "" && n.CaughtUp {
				t.refuse("node %s cannot register with %s: %s", n.NodeID, address, problem)
			}
		}
	}
}

// checkHostTopic refuses the kinds of topic that this cluster does not have.
func (t *Topic) checkHostTopic(b *rocketmq.Broker) {
	config, _ := b.Topic(t.Name)
	if b.IsStatic(t.Name) {
		t.refuse("it is a static topic on %s, and RaftMQ has no static topics", b.Name)
	}
	served := map[string][]string{
		settings.MessageTypeAttribute: append([]string{settings.AnyMessageType}, settings.MessageTypes...),
		"cleanup.policy":              {"DELETE"},
		"queue.type":                  {"SimpleCQ"},
	}
	for _, name := range slices.Sorted(maps.Keys(served)) {
		if value, set := config.Attributes[name]; set && !slices.Contains(served[name], value) {
			t.refuse("it has %s=%s on %s, and RaftMQ serves only %s%s", name, value, b.Name,
				strings.Join(served[name], ", "), settings.Alternative(name, value))
		}
	}
	for _, g := range t.groups() {
		if b.Forbids(g.GroupName, t.Name) {
			t.refuse("%s forbids consumer group %s to read it, and RaftMQ would not", b.Name, g.GroupName)
		}
	}
}

// groups returns all consumer groups of the topic, sorted by name.
func (t *Topic) groups() []api.CatalogGroup {
	byName := t.move.Consumers()
	for _, g := range t.move.Broadcasters() {
		byName[g.GroupName] = g
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b api.CatalogGroup) int {
		return strings.Compare(a.GroupName, b.GroupName)
	})
}

// checkHostSettings refuses a broker that serves sends which this cluster would refuse or treat differently.
func (t *Topic) checkHostSettings(b *rocketmq.Broker) {
	here, there := t.g.properties, b.Properties
	t.checkDelayLevels(b)
	if size := there.Number("maxMessageSize"); size > here.Number("maxMessageSize") {
		t.refuse("%s takes messages of %d bytes, and RaftMQ only of %s: raise --max-message-size", b.Name, size,
			here["maxMessageSize"])
	}
	limit := cmp.Or(here.Number("timerMaxDelaySec"), defaultTimerSeconds)
	if seconds := there.Number("timerMaxDelaySec"); seconds > limit {
		t.refuse("%s takes timer messages for %d s, and RaftMQ only for %d s: raise --timer-max-delay", b.Name,
			seconds, limit)
	}
	if there.IsOn("enableLmq") {
		t.refuse("%s has light message queues (enableLmq), and RaftMQ would not fill them", b.Name)
	}
	guarded := there.IsOn("aclEnable", "authenticationEnabled", "authorizationEnabled")
	switch mode := t.g.guest.Security.AccessControl; {
	case guarded && mode != enforcing && mode != permissive:
		t.refuse("%s has access control, and RaftMQ would serve everybody: turn access control on, and run raftmq "+
			"acl import", b.Name)
	case !guarded && mode == enforcing:
		t.refuse("%s has no access control, so RaftMQ would refuse its clients: use --access-control permissive "+
			"until they have users", b.Name)
	}
	if t.g.guest.Security.TLS == enforcing && !t.g.host.UsesTLS() {
		t.refuse("%s serves clients without TLS, which RaftMQ would refuse: use --tls-mode permissive, or give "+
			"--host-tls-ca if all clients use TLS", b.Name)
	}
}

func (t *Topic) checkDelayLevels(b *rocketmq.Broker) {
	const name = "messageDelayLevel"
	here, _ := record.ParseDelayLevels(t.g.properties[name])
	there, err := record.ParseDelayLevels(b.Properties[name])
	if err != nil || !slices.Equal(here, there) {
		t.refuse("%s has the delay levels %q, and RaftMQ has %q: form the cluster with the same --message-delay-level",
			b.Name, b.Properties[name], t.g.properties[name])
	}
}

// checkCatalog lets the leader check the settings that it would get.
func (t *Topic) checkCatalog(ctx context.Context) error {
	var change api.CatalogChange
	change.Groups = t.groups()
	if t.move.Share(t.g.own) == nil {
		change.Topics = []api.CatalogTopic{*t.move.Settings()}
		change.Only = []string{} // With it, the leader checks the quotas too.
	}
	var refusals []api.CatalogRefusal
	err := adminclient.Operate(ctx, t.g.a, t.g.own, api.CheckCatalog, change, &refusals)
	for _, r := range refusals {
		t.refuse("RaftMQ refuses the settings of %s: %s", r.Topic+r.Group, r.Reason)
	}
	return err
}

// checkWayBack refuses to open a share on RocketMQ that some clients could not use.
func (t *Topic) checkWayBack(b *rocketmq.Broker) {
	if t.move.Share(b.Name) == nil {
		t.checkDelayLevels(b)
	}
	for _, c := range t.g.guest.DirectClients {
		if c.Topic == t.Name && !t.options.Now && t.isUnseen(b.Name) {
			t.refuse("a client on %s gets its route from RaftMQ, and would not see %s: give it RocketMQ's name "+
				"servers or proxy again, and wait 70 s", c.Host, b.Name)
		}
	}
	for _, g := range t.groups() {
		if g.Modes[t.Name].Pop && !b.IsVersion5() {
			t.refuse("consumer group %s uses POP, which %s does not have", g.GroupName, b.Name)
		}
	}
}
