package broker

import (
	"context"
	"strings"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// updateConfig serves UPDATE_BROKER_CONFIG: settings that can change while the cluster runs are
// kept in the tables and count on all nodes; an empty value goes back to each node's own. Others
// are rejected with the reason, and then nothing is changed. (A 4.9.4 broker ignores unknown
// settings.)
func (b *Broker) updateConfig(r transport.Responder, cmd *remoting.Command) {
	changes := parseProperties(string(cmd.Body))
	for i, c := range changes {
		var err error
		if changes[i].value, err = b.cfg.CheckSetting(c.key, c.value); err != nil {
			r.ReplyError(remoting.ResponseSystemError, err.Error())
			return
		}
	}
	ctx, cancel := context.WithTimeout(b.ctx, changeTimeout)
	defer cancel()
	for _, c := range changes {
		if f := b.changeSetting(ctx, c); f != nil {
			answer.Refused(r, f)
			return
		}
		b.logger.Info("setting changed on all nodes", "setting", c.key, "value", c.value)
	}
	answer.Success(r)
}

func (b *Broker) changeSetting(ctx context.Context, c property) *answer.Refusal {
	var err error
	if c.value == "" {
		if _, ok := b.svc.Tables.KV(metadata.SettingsNamespace, c.key); !ok {
			return nil
		}
		err = b.svc.Change(ctx, command.KindKVDelete,
			command.KVDelete{Namespace: metadata.SettingsNamespace, Key: c.key})
	} else {
		err = b.svc.Change(ctx, command.KindKVPut, command.KVPut{
			Namespace: metadata.SettingsNamespace,
			Key:       c.key,
			Value:     c.value,
		})
	}
	switch {
	case err == nil:
		return nil
	case isUnavailable(err):
		return refusalOf(err)
	}
	return answer.Refuse(remoting.ResponseSystemError, "%v", err)
}

// property is one line of a properties text.
type property struct{ key, value string }

// parseProperties reads the lines key=value that Java's tools write; comments and blank lines are passed over.
func parseProperties(text string) (out []property) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		key, value, _ := strings.Cut(line, "=")
		out = append(out, property{strings.TrimSpace(key), strings.TrimSpace(value)})
	}
	return out
}
