// Command raftmq is RaftMQ in one binary: the server, and the tools for its operators.
package main

import "raftmq/cmd/raftmq/app"

func main() { app.Main() }
