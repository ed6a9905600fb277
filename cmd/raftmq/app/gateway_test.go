package app

import (
	"strings"
	"testing"
)

func TestGatewayRefusesWrongFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"--listen 127.0.0.1:1":                            "--name-servers is required",
		"-n 127.0.0.1:9876":                               "choose another port",
		"-n 127.0.0.1:1 --listen nowhere":                 "--listen",
		"-n 127.0.0.1:1 --client-timeout 5m":              "allowed: 500ms to 1m0s",
		"-n 127.0.0.1:1 --http-address :9876":             "the address of --listen",
		"-n 127.0.0.1:1 --http-address 0.0.0.0:9876":      "the address of --listen",
		"-n 127.0.0.1:1 --http-address 127.0.0.1:9880":    "for the home group",
		"-n 127.0.0.1:1 --drain-time 2m":                  "allowed: 0s to 1m0s",
		"-n 127.0.0.1:1 --advertise outside":              "--advertise",
		"-n 127.0.0.1:1 --advertise 0.0.0.0:9876":         "a host to which clients can connect",
		"-n 127.0.0.1:1 --advertise outside:65535":        "allowed: ports up to",
		"-n 127.0.0.1:1 --broker-group-ports b=0":         "allowed: ports 1 to 65535",
		"-n 127.0.0.1:1 --listen :7876 --tls-cert my.pem": "a loopback address",
	} {
		_, _, err := runRaftmq(t, "", strings.Fields("gateway "+flags)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", flags, err, want)
		}
	}
}
