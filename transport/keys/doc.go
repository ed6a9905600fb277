// Package keys makes and reads the folder that --security-dir names: a node's certificate, the
// certificate authority that signs all nodes' certificates, and the cluster's shared secrets.
// A Keyring follows the folder while a server runs and secures each of its ports.
//
//	ca.pem             certificates of the authorities that sign nodes' certificates
//	node.pem           this node's certificate, with its chain
//	node-key.pem       the private key of node.pem
//	gossip.key         keys of gossip, base64, one a line; the first one encrypts
//	cluster.key        keys of 32 bytes, base64, one a line; the first one signs and seals
//	administrator.yml  the first administrator, in the format of RocketMQ's tools.yml
//	http.token         tokens for the HTTP pages, one a line
//	metrics.token      tokens for /metrics and an autoscaler's lag only, one a line
//	modes.yml          modes that "raftmq security mode" has set; may be absent
//
// A folder is complete or refused. Secrets that every user of the machine can read are refused too.
package keys
