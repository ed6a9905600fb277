// Package systemd tells systemd the state of a service of Type=notify, with the protocol of sd_notify(3). In any other
// process its functions have no effect.
package systemd

import (
	"fmt"
	"net"
	"os"
	"strings"
	"time"
)

// StatusNoRestart is the exit status that the units name in RestartPreventExitStatus. It is EX_CONFIG of sysexits.h.
const StatusNoRestart = 78

const (
	socketVariable = "NOTIFY_SOCKET"
	// maxStatusBytes keeps a notification below 4,096 bytes. systemd ignores a longer notification.
	maxStatusBytes = 2000
	// sendTimeout limits the wait for a systemd that does not read its socket.
	sendTimeout = time.Minute
)

// Supervises reports whether systemd expects notifications from this process.
func Supervises() bool { return os.Getenv(socketVariable) != "" }

// Ready lets "systemctl start" succeed, and sets the status. It may be called again.
func Ready(status string) { notify("READY=1\n" + statusLine(status)) }

// Status sets the text that "systemctl status" shows.
func Status(status string) { notify(statusLine(status)) }

// statusLine returns one line of valid UTF-8, as systemd requires.
func statusLine(status string) string {
	status = strings.ReplaceAll(status, "\n", "; ")
	status = status[:min(len(status), maxStatusBytes)]
	return "STATUS=" + strings.ToValidUTF8(status, "?")
}

// notify only reports a failure to the journal, because the service works without its notifications.
func notify(text string) {
	if !Supervises() {
		return
	}
	if err := send(os.Getenv(socketVariable), text); err != nil {
		fmt.Fprintln(os.Stderr, "raftmq: could not notify systemd:", err)
	}
}

func send(socket, text string) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(text))
	return err
}
