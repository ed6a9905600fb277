package broker

import (
	"testing"

	"raftmq/membership/clients"
	"raftmq/transport/remoting"
)

func TestWhichBroadcastersKeepTheirOffsets(t *testing.T) {
	for _, c := range []struct {
		language    uint8
		version     int32
		consumeType string
		keeps       bool
	}{
		{remoting.LanguageJava, remoting.Version4_9_4, remoting.ConsumePassively, false},
		{remoting.LanguageJava, remoting.Version5_3_3, remoting.ConsumePassively, true},
		{remoting.LanguageJava, remoting.Version5_3_3, remoting.ConsumeActively, false},
		{remoting.LanguageGo, 317, remoting.ConsumePassively, true},
		{remoting.LanguageCPP, remoting.Version5_3_3, remoting.ConsumePassively, false},
	} {
		client := clients.Client{Language: c.language, Version: c.version}
		if got := keepsOffsets(&client, c.consumeType); got != c.keeps {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
