package operator

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/suggest"
	"raftmq/fsm/audit"
	"raftmq/fsm/phrase"
	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// answerStatus serves api.GetStatus. It is no api.Handler, because it needs the port and an ext field of the request,
// and must respond while the node stops.
func (o *Service) answerStatus(r transport.Responder, cmd *remoting.Command) {
	status := o.Status()
	if r.External {
		o.showExternal(&status)
	}
	if to := cmd.GetString(api.ChecksumToField); to != "" {
		end, err := strconv.ParseInt(to, 10, 64)
		if err == nil {
			var sum uint32
			status.LogMin, sum, err = checksumRetained(o.cfg.Store, status.LogMin, end)
			if err == nil {
				status.ChecksumTo, status.LogChecksum = end, fmt.Sprintf("%08x", sum)
			}
		}
		if err != nil {
			r.ReplyError(remoting.ResponseSystemError,
				fmt.Sprintf("checksum of log bytes [%d,%s): %v", status.LogMin, to, err))
			return
		}
	}
	b, err := json.Marshal(&status)
	if err != nil {
		r.ReplyError(remoting.ResponseSystemError, err.Error())
		return
	}
	r.Reply(&remoting.Command{Code: remoting.ResponseSuccess, Body: b})
}

// Status is this node's status, as it sees itself.
func (o *Service) Status() api.NodeStatus {
	c := &o.cfg
	state, idx, st := c.Raft.State(), c.Raft.Indexes(), c.Store.Stats()
	settings, _ := c.Tables.Settings()
	s := c.Self
	s.BrokerGroupID = settings.BrokerGroupID
	s.UptimeSeconds = time.Since(o.started).Seconds()
	s.ClockMillis = c.Now().UnixMilli()
	s.ClusterLevel = int(c.Tables.Level())

	s.Role, s.Term, s.LeaderID, s.Ready = string(state.Role), state.Term, state.LeaderID, state.Ready
	s.AppliedIndex, s.CommitIndex = c.FSM.Applied(), idx.Commit
	s.LastRaftIndex, s.SnapshotIndex = idx.Last, idx.Snapshot
	s.CaughtUp, s.LastContactMillis = c.Peers.CaughtUp(), contactMillis(state, idx.LastContact)
	s.NeverVotes = c.Peers.NeverVotes()

	s.LogMin, s.LogMax, s.LogFileMin = st.MinOffset, st.MaxOffset, st.FileMin
	s.FlushedTo, s.DispatchedTo = st.FlushedTo, st.DispatchedTo
	s.Queues, s.Segments = st.Queues, st.Segments
	s.RunningFlags = c.Store.Flags().String()
	o.diskStatus(&s)
	o.quotaStatus(&s)
	if count, last := c.Messaging.Transactions.GivenUp(); count > 0 {
		s.GivenUp = &api.GivenUpTransactions{Count: count, LastMillis: last}
	}
	if p := c.Raft.DiskProblem(); p != nil {
		s.DiskProblem = p.Reason
	}
	if c.Drain.On() {
		d := o.drainStatus()
		s.Drain = &d
	}
	s.Stopping = c.Drain.stopping.Load()
	s.CatchUp = o.catchUpStatus()
	s.Peers = o.peers(state)
	for _, r := range c.Members.Refused() {
		s.Refused = append(s.Refused, api.RefusedNode{
			NodeID:     r.NodeID,
			GossipAddr: r.GossipAddr,
			Reason:     strings.TrimPrefix(r.Reason.Error(), "membership: "),
		})
	}
	for _, p := range c.Clients.Problems() {
		s.GroupProblems = append(s.GroupProblems, api.GroupProblem{Group: p.Group, Problem: p.Text})
	}
	o.rollbackStatus(&s)
	s.Standby = c.StandbyStatus()
	s.Standby.Unreached = c.Broker.StandbyUnreached()
	o.storeHealth(&s)
	s.Aside, s.Backup = Aside(c.DataDir), o.bucketStatus()
	if state.Role == raftnode.Leader {
		s.Replicas = replicaStatus(c.Auditor.Last())
	}
	s.Problem = o.problem(state, s.Peers, s.Repair)
	s.Warnings = o.readings(state).warnings()
	s.Warnings = append(s.Warnings, c.AddressWarnings()...)
	s.Warnings = append(s.Warnings, c.Messaging.LightQueues.Warnings()...)
	s.Warnings = append(s.Warnings, c.Guest.Warnings()...)
	liteStats := c.Messaging.Lite.Stats()
	s.LiteIndexUnready = liteStats.IsUnready()
	s.Warnings = append(s.Warnings, liteStats.Warnings(state.Ready)...)
	c.AddTiering(&s)
	s.Registrations = c.Guest.Registrations()
	s.LeaderAddress = c.LeaderAddress()
	o.addBrokerGroups(&s)
	return s
}

// replicaStatus is nil before the first comparison.
func replicaStatus(r audit.Result) *api.ReplicaStatus {
	if r.At.IsZero() {
		return nil
	}
	return &api.ReplicaStatus{
		AtMs:    r.At.UnixMilli(),
		Index:   r.Index,
		Equal:   r.Equal,
		Alarm:   r.Alarm,
		Unasked: r.Unasked,
	}
}

// contactMillis is how long ago the leader last sent a request.
func contactMillis(state raftnode.State, last time.Time) int64 {
	switch {
	case state.Role == raftnode.Leader:
		return 0
	case last.IsZero():
		return -1
	}
	return time.Since(last).Milliseconds()
}

// peerList collects the status of each member, by node id.
type peerList struct {
	peers  []api.PeerStatus
	at     map[string]int
	leader string
}

// of returns the entry of a node, new if need be. It is valid until the next call.
func (l *peerList) of(id string) *api.PeerStatus {
	i, ok := l.at[id]
	if !ok {
		i = len(l.peers)
		l.at[id] = i
		l.peers = append(l.peers, api.PeerStatus{
			NodeID:   id,
			Gossip:   "unknown",
			Suffrage: "none",
			Leader:   id == l.leader,
		})
	}
	return &l.peers[i]
}

// addServers takes in Raft's configuration, as the node with the given id and incarnation has it.
func (l *peerList) addServers(servers []raftnode.Server, self, incarnation string) {
	for _, s := range servers {
		p := l.of(s.ID)
		if s.ID == self && s.Incarnation != incarnation {
			continue // this node before it lost its data: the vote is not this node's
		}
		p.RaftAddr, p.Suffrage = s.RaftAddr, "nonvoter"
		if s.Voter {
			p.Suffrage = "voter"
		}
	}
}

// peers combines Raft's configuration, the tables and gossip.
func (o *Service) peers(state raftnode.State) []api.PeerStatus {
	list := peerList{at: map[string]int{}, leader: state.LeaderID}
	o.addRaftPeers(&list, state.Role == raftnode.Leader)
	for _, m := range o.cfg.Members.Members() {
		if m.BrokerGroup != o.cfg.Self.BrokerGroup || m.ClusterName != o.cfg.Self.ClusterName {
			continue
		}
		p := list.of(m.NodeID)
		p.Gossip, p.GossipAddr, p.ClientAddr, p.HTTPAddr = string(m.State), m.GossipAddr, m.ClientAddr, m.HTTPAddr
		p.ExternalAddr, p.ClockAheadMillis = m.ExternalAddr, m.ClockAhead.Milliseconds()
		if p.RaftAddr == "" {
			p.RaftAddr = m.RaftAddr
		}
	}
	for i := range list.peers {
		p := &list.peers[i]
		node, ok := o.cfg.Tables.Node(p.NodeID)
		if !ok {
			continue
		}
		p.NeverVotes = node.NeverVotes && p.Suffrage == "nonvoter"
		if !p.Leader {
			p.BrokerID = node.Number
		}
		if p.ClientAddr == "" {
			p.ClientAddr, p.HTTPAddr = node.ClientAddr, node.HTTPAddr
		}
	}
	return list.peers
}

func (o *Service) addRaftPeers(list *peerList, leads bool) {
	servers, err := o.cfg.Raft.Servers()
	if err != nil {
		servers = nil // shutting down
	}
	list.addServers(servers, o.cfg.Self.NodeID, o.cfg.Incarnation)
	if !leads {
		return
	}
	for _, c := range o.cfg.Raft.Contacts() {
		p := list.of(c.ID)
		p.LastContactMillis, p.LastRaftIndex = -1, c.LastIndex
		if !c.At.IsZero() {
			p.LastContactMillis = time.Since(c.At).Milliseconds()
		}
	}
	for id, lag := range o.neverVoterLags() {
		list.of(id).LagMillis = lag.Milliseconds()
	}
}

// problem describes the most important problem in one sentence, with what to do.
func (o *Service) problem(state raftnode.State, peers []api.PeerStatus, repair *api.RepairStatus) string {
	voters, alive := 0, 0
	var down []string
	for _, p := range peers {
		if p.Suffrage != "voter" {
			continue
		}
		voters++
		if p.Gossip == string(membership.Alive) || p.NodeID == o.cfg.Self.NodeID {
			alive++
		} else {
			down = append(down, p.NodeID)
		}
	}
	member := slices.ContainsFunc(peers, func(p api.PeerStatus) bool {
		return p.NodeID == o.cfg.Self.NodeID && p.Suffrage != "none"
	})
	lost := o.cfg.Raft.LostMajority()
	switch p := o.cfg.Raft.DiskProblem(); {
	case p != nil:
		return fmt.Sprintf("the disk is failing or stalled, so this node does not lead: %s; it resumes by itself "+
			"when the disk works again", p.Reason)
	case o.waitsForLevel():
		return "it " + levelTooLowText
	case voters > 0 && !member:
		return fmt.Sprintf("not a member of the group: the leader adds it when gossip reaches it, unless it was "+
			"removed by force (then: %s)", suggest.Command("cluster add", o.cfg.Self.NodeID))
	case voters == 0:
		return o.NoClusterText()
	case lost != nil:
		return lostMajorityText(lost)
	case state.LeaderID == "" && alive*2 <= voters:
		return fmt.Sprintf("no quorum: %d of %d voters answer gossip; start %v", alive, voters, down)
	case state.LeaderID == "":
		return "no leader: an election is under way, or this node is cut off from the Raft ports of its peers"
	case o.cfg.RaftScrub.Problem() != "":
		return o.cfg.RaftScrub.Problem()
	case repair.Problem() != "":
		return repair.Problem()
	case !o.cfg.Store.Flags().Writeable():
		disks := o.cfg.Store.Space()
		space := disks.CommitLog
		if o.cfg.Store.RaftDiskFull(disks) {
			space = disks.RaftLog
		}
		return fmt.Sprintf("this node's store refuses messages (%s): %.0f %% of the disk of %s is in use, %s are "+
			"usable; free some space, then it accepts messages again",
			o.cfg.Store.Flags(), 100*space.Ratio(), space.Path, api.FormatBytes(space.Usable))
	case o.cfg.Peers.DisksFull():
		return "messages are refused because the disks of other voters are full and no majority could store them; " +
			"free some space there, then they are accepted again"
	case len(down) > 0:
		return phrase.VotersDown + strings.Join(down, " ") + phrase.StartVoters +
			"the cluster works while a majority is up"
	case !o.cfg.Peers.CaughtUp() && o.catchUpStatus() == nil: // whose status is more precise
		return "catching up with what it had applied before it stopped"
	}
	return ""
}

// NoClusterText describes what a node without a configuration waits for.
func (o *Service) NoClusterText() string {
	bootstrapExpect := o.cfg.BootstrapExpect
	if bootstrapExpect == 0 && !o.cfg.Joins {
		return "not part of a cluster, and it waits until one adds it (raftmq cluster add --gossip): start it with " +
			"--bootstrap-expect 1 for a cluster of this node alone, or with --join and the gossip address of a member"
	}
	const check = "check that --join names the gossip port, 9878 by default, of "
	if bootstrapExpect == 0 {
		return "not part of a cluster yet: no leader has added it; " + check + "a running member"
	}
	return fmt.Sprintf("not part of a cluster yet: it forms one when %d nodes have met (--bootstrap-expect); "+check+
		"the others", bootstrapExpect)
}

// lostMajorityText describes which messages may be lost, and what an operator must decide.
func lostMajorityText(lost *raftnode.LostMajority) string {
	return fmt.Sprintf("%s came back without data, which is at least half of the voters that this node knows: "+
		"messages that were acknowledged after %s (entry %d, the last one here) may be missing here, so this node "+
		"does not lead by itself. Start all other nodes, and bring the missing data back if you can. If they elect no "+
		"leader: stop all nodes, run raftmq cluster recover on the data folder with the most recent Raft log, and "+
		"start that node", strings.Join(lost.Nodes, " and "), lost.LastTime.UTC().Format(time.RFC3339), lost.LastIndex)
}

// storeHealth fills in the status of scrub and repair.
func (o *Service) storeHealth(s *api.NodeStatus) {
	scrub, repair := o.cfg.Store.ScrubStats(), o.cfg.Store.RepairStats()
	size := o.cfg.Store.SegmentSize()
	s.Scrub = &api.ScrubStatus{
		At:       scrub.At,
		End:      scrub.End,
		Rate:     scrub.Rate,
		Passes:   scrub.Passes,
		Segments: int(max(s.LogMax/size-(s.LogMin+size-1)/size, 0)),
		Agreed:   o.cfg.Tables.SegmentSums(),
	}
	if !scrub.Began.IsZero() {
		s.Scrub.BeganMs = scrub.Began.UnixMilli()
	}
	if !scrub.Ended.IsZero() {
		s.Scrub.EndedMs = scrub.Ended.UnixMilli()
	}
	s.Repair = &api.RepairStatus{
		Found:         repair.Found,
		Repaired:      repair.Repaired,
		RepairedBytes: repair.RepairedBytes,
		Units:         scrub.UnitsRepaired,
	}
	for _, d := range repair.Damaged {
		r := api.DamagedRange{From: d.From, To: d.To, File: d.File, Pos: d.Pos, Reason: d.Reason, Tried: d.Tried}
		if !d.Since.IsZero() {
			r.SinceMs = d.Since.UnixMilli()
		}
		s.Repair.Damaged = append(s.Repair.Damaged, r)
	}
}

// catchUpStatus is nil when nothing is under way.
func (o *Service) catchUpStatus() *api.CatchUpStatus {
	s := o.cfg.CatchUp.Status()
	if s.State == "" {
		return nil
	}
	status := &api.CatchUpStatus{
		State:          s.State,
		From:           s.From,
		At:             s.At,
		To:             s.To,
		Replaces:       s.Replaces,
		Leader:         s.Leader,
		FetchedBytes:   s.Fetched,
		BytesPerSecond: int64(s.BytesPerSecond),
		Problem:        s.Problem,
	}
	if !s.Began.IsZero() {
		status.Seconds = time.Since(s.Began).Seconds()
	}
	return status
}
