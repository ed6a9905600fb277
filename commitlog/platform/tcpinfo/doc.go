// Package tcpinfo tells what the system knows about a TCP connection.
package tcpinfo
