package app

import "raftmq/cmd/raftmq/setting"

var consoleSettings = settings{
	{
		Name:    "console",
		Kind:    setting.Bool(),
		Default: "true",
		Help:    "Serve the web console (/ui/) and its API (/v1/) on the HTTP port",
	},
	{
		Name: "console-hosts",
		Kind: setting.List("names", "host names without a port", func(name string) error {
			_, err := setting.AdvertisedHost(name)
			return err
		}),
		Help: "Additional host names under which the console responds, such as the name of a proxy. It always " +
			"responds under IP addresses, localhost, the machine's name and the host of http-advertise",
	},
}
