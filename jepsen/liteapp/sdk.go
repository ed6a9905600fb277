package liteapp

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"

	sdk "github.com/apache/rocketmq-clients/golang/v5"
	"google.golang.org/grpc"
)

// prepareSDK keeps the log of the SDK out of the user's home folder, and lets stopped clients close their connections.
var prepareSDK = sync.OnceFunc(func() {
	_ = os.Setenv(sdk.CLIENT_LOG_ROOT, filepath.Join(os.TempDir(), "raftmq-storm-sdk")) // The name is valid.
	sdk.ResetLogger()
	connect := sdk.NewRpcClient
	closing := sdk.WithRpcClientConnOption(sdk.WithDialOptions(grpc.WithChainUnaryInterceptor(closeAfterTermination)))
	sdk.NewRpcClient = func(target string, options ...sdk.RpcClientOption) (sdk.RpcClient, error) {
		return connect(target, append(options, closing)...)
	}
})

// closeAfterTermination does what the end of an application's process would do. The SDK keeps the connections of a
// stopped client for half an hour, which would look like a leak in the servers.
func closeAfterTermination(
	ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption,
) error {
	if strings.HasSuffix(method, "/NotifyClientTermination") {
		defer conn.Close()
	}
	return invoke(ctx, method, request, response, conn, options...)
}

// start does not wait beyond the end of ctx. The SDK's own start waits for its settings without a limit.
func start(ctx context.Context, c interface{ Start() error }) error {
	started := make(chan error, 1)
	go func() { started <- c.Start() }()
	select {
	case err := <-started:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
