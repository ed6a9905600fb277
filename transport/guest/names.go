package guest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// This file keeps Own-Names.

// expiryTime is longer than a name server keeps the address of a silent broker.
const expiryTime = 150 * time.Second

// ErrNameTaken is wrapped by the errors about a name that the host uses.
var ErrNameTaken = errors.New("is already in use at RocketMQ's name server")

var (
	// ErrSeveralGroups says why a cluster cannot both register and have further broker groups.
	ErrSeveralGroups = errors.New("only a cluster of one broker group can register with RocketMQ's name servers: " +
		"add broker groups after you have removed --register-with")
	errCopy = errors.New("this cluster was restored as a copy, and would take the clients of the original: remove " +
		"--register-with, or restore with --replace if the original is gone")
)

func brokerNameTaken(b remoting.BrokerData) error {
	return fmt.Errorf("the broker name %s %w, by %s: RaftMQ needs a --broker-name of its own", b.BrokerName,
		ErrNameTaken, addressesOf(b))
}

func addressesOf(b remoting.BrokerData) string {
	return strings.Join(slices.Sorted(maps.Values(b.BrokerAddrs)), ", ")
}

// checkClusterName refuses a cluster that has other brokers, because tools change all brokers of a cluster together.
func checkClusterName(brokers brokerTable, cluster, own string) error {
	if other := otherBrokerOf(brokers, cluster, own); other != "" {
		return fmt.Errorf("the cluster name %s %w, by broker %s: RaftMQ needs a --cluster-name of its own", cluster,
			ErrNameTaken, other)
	}
	return nil
}

// otherBrokerOf returns the name of a broker of a cluster other than own, or "".
func otherBrokerOf(brokers brokerTable, cluster, own string) string {
	for _, name := range slices.Sorted(maps.Keys(brokers)) {
		if name != own && brokers[name].Cluster == cluster {
			return name
		}
	}
	return ""
}

// checkUnused is for a name server that lists no node of this cluster.
func checkUnused(brokers brokerTable, id identity) error {
	if b, exists := brokers[id.broker]; exists {
		return brokerNameTaken(b)
	}
	return checkClusterName(brokers, id.cluster, id.broker)
}

// ownNames are the topics that every broker has, and by which tools, the proxy and replies find it.
func (g *Guest) ownNames() []string {
	return []string{g.cfg.ClusterName, g.cfg.BrokerName, g.cfg.ClusterName + record.ReplySuffix}
}

// checkOwnTopic refuses a name that is also the name of one of the host's topics.
func checkOwnTopic(name string, r hostRoute) error {
	if len(r.brokers) == 0 || r.hasGuest {
		return nil
	}
	return fmt.Errorf("the name %s %w, as a topic of %s: RaftMQ needs a --cluster-name and a --broker-name of its own",
		name, ErrNameTaken, strings.Join(r.brokers, ", "))
}

// CheckNewNames is called before a cluster is formed, which fixes its names. Any error that is no ErrNameTaken says
// that no name server has responded.
func (g *Guest) CheckNewNames(ctx context.Context) error {
	if g == nil {
		return nil
	}
	var silences []error
	for _, l := range g.links {
		err := g.checkNewNamesAt(client.With(ctx, g.cfg.Options), l.address)
		if errors.Is(err, ErrNameTaken) {
			return err
		}
		if err != nil {
			silences = append(silences, err)
		}
	}
	if len(silences) < len(g.links) {
		return nil
	}
	return fmt.Errorf("no name server of --register-with responds: %w", silences[0])
}

func (g *Guest) checkNewNamesAt(ctx context.Context, nameServer string) error {
	l := newLink(g, nameServer)
	defer l.own.close()
	brokers, err := l.own.brokers(ctx)
	if err != nil {
		return err
	}
	if err := checkUnused(brokers, l.identity); err != nil {
		return err
	}
	return l.readNewRoutes(ctx, brokers, nil)
}

// mayRegister returns why this node must stay away from a name server, or nil.
func (g *Guest) mayRegister(brokers brokerTable, id identity) error {
	switch {
	case g.cfg.Tables.Directory().Several():
		return ErrSeveralGroups
	case len(g.cfg.Tables.OriginalAddresses()) > 0: // Copy-Harms-Nothing
		return errCopy
	case hasAddress(brokers[id.broker], g.cfg.Members()...):
		return nil
	}
	if b, exists := brokers[g.substitute().broker]; exists && !hasAddress(b, g.cfg.Members()...) {
		return g.names.remember(brokerNameTaken(b)) // This cluster may be a clone, whose original will return.
	}
	return g.names.remember(checkUnused(brokers, id))
}

// nameWatch remembers that a name was taken, so that a restart of its owner does not make it free. An owner that
// vanishes within expiryTime may have been this cluster at former addresses.
type nameWatch struct {
	mu          sync.Mutex
	taken       error
	first, last time.Time
}

// remember takes the result of a check, and returns the result that counts.
func (w *nameWatch) remember(taken error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case taken != nil:
		if w.taken == nil {
			w.first = time.Now()
		}
		w.taken = taken
		w.last = time.Now()
	case w.last.Sub(w.first) > expiryTime:
		return fmt.Errorf("%w; if that broker is gone for good, restart this node", w.taken)
	case time.Since(w.last) > returnTime:
		w.taken = nil
	}
	return w.taken
}
