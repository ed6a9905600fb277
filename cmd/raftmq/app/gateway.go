package app

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/cmd/raftmq/systemd"
	"raftmq/commitlog/mistake"
	"raftmq/transport/client"
	"raftmq/transport/gateway"
	"raftmq/transport/metrics"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
)

// gatewayFlags are the settings of "raftmq gateway".
type gatewayFlags struct {
	gateway.Config
	nameServers, httpAddress string
	advertise                string
	drainTime                time.Duration
	logLevel, logFormat      string
	tls                      cli.TLS
}

func newGatewayCommand() *cobra.Command {
	var f gatewayFlags
	cmd := &cobra.Command{
		Use:   "gateway",
		Short: "Run a gateway, which hides changes of the leader from an application",
		Long: `Runs a gateway until it gets SIGTERM or SIGINT. Run it on the application's machine or in its pod,
and give the application the gateway's address as its only name server. When the leader changes, the
gateway repeats the open requests at the next leader. The application sees one slow response instead
of failed sends, and each message is stored once.

The gateway has no data and needs no user: the clients' signatures pass through it. It starts while
the cluster is down. Beside the port of --listen it opens the port 4 above, and one more port for
each further broker group.

After the signal it serves its clients until they have left, but at most for --drain-time. A second
signal stops it within a second. SIGHUP, SIGUSR1 and SIGUSR2 are ignored.`,
		Example: `  raftmq gateway --name-servers '10.0.0.1:9876;10.0.0.2:9876;10.0.0.3:9876'
  NAMESRV_ADDR=127.0.0.1:9876 java -jar application.jar

  # on a machine where a node has the default ports
  raftmq gateway --name-servers 127.0.0.1:9876 --listen 127.0.0.1:19876`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.read(cmd); err != nil {
				return mistake.Mark(err)
			}
			return f.run(cmd)
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&f.nameServers, "name-servers", "n", "",
		"client `addresses` of the nodes, separated by ; or , (required)")
	flags.StringVar(&f.Address, "listen", "127.0.0.1:9876", "name server `address` for the application")
	flags.StringVar(&f.advertise, "advertise", "",
		"`host:port` at which clients reach --listen through NAT; the other ports must keep their distances")
	flags.DurationVar(&f.drainTime, "drain-time", gateway.DefaultDrainTime,
		"the longest `duration` for which connected clients are still served after SIGTERM")
	flags.StringVar(&f.httpAddress, "http-address", config.Auto,
		"`address` of health checks and metrics; auto is the port 3 above --listen, and off serves none")
	flags.DurationVar(&f.ClientTimeout, "client-timeout", gateway.DefaultClientTimeout,
		"the shortest send timeout of the clients; no send is repeated after this `duration`")
	flags.StringToIntVar(&f.Ports, "broker-group-ports", nil,
		"ports of further broker groups as `NAME=PORT,...`, if a port that follows from a name is not free")
	flags.StringVar(&f.logLevel, "log-level", "info", "`level` of the log: debug, info, warn or error")
	flags.StringVar(&f.logFormat, "log-format", "text", "`format` of the log: text or json")
	f.tls.Register(cmd)
	return cmd
}

// read completes the flags from the environment and checks them.
func (f *gatewayFlags) read(cmd *cobra.Command) error {
	if err := setting.FromEnv(cmd.Flags(), cli.EnvPrefix); err != nil {
		return err
	}
	if f.nameServers == "" {
		return errors.New("--name-servers is required: give the client addresses of the nodes, separated by ; or ,")
	}
	var err error
	f.NameServers, err = (&cli.Flags{NameServers: f.nameServers}).Addresses()
	if err != nil {
		return err
	}
	host, port, err := setting.SplitAddress(f.Address)
	if err != nil {
		return setting.FlagError("listen", f.Address, err.Error())
	}
	ip, _ := netip.ParseAddr(host)
	switch {
	case port > gateway.MaxListenPort:
		return setting.FlagError("listen", f.Address,
			fmt.Sprintf("allowed: ports up to %d, because the gateway also needs a higher port", gateway.MaxListenPort))
	case slices.Contains(f.NameServers, f.Address):
		return setting.FlagError("listen", f.Address, "this address is in --name-servers; choose another port")
	case cmd.Flag("tls-cert").Value.String() != "" && !ip.IsLoopback():
		return setting.FlagError("listen", f.Address,
			"allowed with --tls-cert: a loopback address, because every client of the gateway uses that certificate")
	case f.ClientTimeout < gateway.MinClientTimeout || f.ClientTimeout > gateway.MaxClientTimeout:
		return setting.FlagError("client-timeout", f.ClientTimeout,
			fmt.Sprintf("allowed: %s to %s", gateway.MinClientTimeout, gateway.MaxClientTimeout))
	case f.drainTime < 0 || f.drainTime > gateway.MaxDrainTime:
		return setting.FlagError("drain-time", f.drainTime, fmt.Sprintf("allowed: 0s to %s", gateway.MaxDrainTime))
	case hclog.LevelFromString(f.logLevel) == hclog.NoLevel:
		return setting.FlagError("log-level", f.logLevel, "allowed: debug, info, warn, error")
	case f.logFormat != "text" && f.logFormat != logJSON:
		return setting.FlagError("log-format", f.logFormat, "allowed: text, json")
	}
	for name, port := range f.Ports {
		if port < 1 || port > math.MaxUint16 {
			return setting.FlagError("broker-group-ports", fmt.Sprint(name, "=", port), "allowed: ports 1 to 65535")
		}
	}
	if err := f.readAdvertise(); err != nil {
		return setting.FlagError("advertise", f.advertise, err.Error())
	}
	if f.httpAddress == config.Auto {
		f.httpAddress = net.JoinHostPort(host, strconv.Itoa(int(port)+3))
	}
	if err := f.checkHTTPAddress(host, int(port)); err != nil {
		return setting.FlagError("http-address", f.httpAddress, err.Error())
	}
	if err := f.tls.Use(cmd); err != nil {
		return err
	}
	f.TLS = client.OptionsOf(cmd.Context()).TLS
	return nil
}

// checkHTTPAddress accepts every port that a listener accepts, also 0 and the name of a service.
func (f *gatewayFlags) checkHTTPAddress(listenHost string, listenPort int) error {
	home := net.JoinHostPort(listenHost, strconv.Itoa(listenPort+gateway.HomeDistance))
	switch {
	case f.httpAddress == config.Off, f.httpAddress == "":
		return nil
	case setting.SameListener(f.httpAddress, f.Address):
		return errors.New("this is the address of --listen; choose another port")
	case setting.SameListener(f.httpAddress, home):
		return errors.New("the gateway needs this port for the home group; choose another port")
	}
	_, port, err := net.SplitHostPort(f.httpAddress)
	if err != nil {
		return errors.New("allowed: a host:port, auto or off")
	}
	_, err = net.LookupPort("tcp", port)
	return err
}

func (f *gatewayFlags) readAdvertise() (err error) {
	if f.advertise == "" {
		return nil
	}
	f.AdvertisedHost, f.AdvertisedPort, err = setting.SplitAddress(f.advertise)
	switch {
	case err != nil:
		return err
	case f.AdvertisedHost == "" || net.ParseIP(f.AdvertisedHost).IsUnspecified():
		return errors.New("allowed: a host to which clients can connect")
	case f.AdvertisedPort > gateway.MaxNameServerPort:
		return fmt.Errorf("allowed: ports up to %d, because the ports of broker groups are higher",
			gateway.MaxNameServerPort)
	}
	return nil
}

func (f *gatewayFlags) run(cmd *cobra.Command) error {
	stop, hurry, finish := watchStopSignals(cmd.Context())
	defer finish()
	f.Logger = newLogger(f.logLevel, f.logFormat, cmd.ErrOrStderr()).Named("gateway")
	defer ignoreSignals(f.Logger, "gateway")()
	warnAboutVariables(cmd, f.Logger)
	if f.TLS != nil {
		f.TLS.Logger = f.Logger
	}
	f.Logger.Info("starting", "version", config.Version, "listen", f.Address, "http-address", f.httpAddress)
	g, err := gateway.Start(f.Config)
	if err != nil {
		return setting.FlagError("listen", f.Address, err.Error())
	}
	defer g.Close()
	if f.httpAddress != config.Off {
		pages, err := metrics.New(metrics.Config{Listen: f.httpAddress, Logger: f.Logger})
		if err != nil {
			return setting.FlagError("http-address", f.httpAddress, err.Error())
		}
		defer pages.Close()
		err = pages.Serve(metrics.Pages{
			Parts:  g.Metrics,
			Status: func() any { return g.Status() },
			Ready:  g.Ready,
			Leader: func() error { return errors.New("this is a gateway") },
		})
		if err != nil {
			return err
		}
	}
	systemd.Ready("listening on " + f.Address)
	<-stop.Done()
	defer context.AfterFunc(hurry, g.Close)() // Close logs the commits that it drops.
	f.Logger.Info("stopping", "connections", g.Status().Connections, "drain-time", f.drainTime)
	g.Drain(f.drainTime)
	return nil
}
