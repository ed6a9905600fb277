package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os/exec"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// order is a line to scripts/java/peer/Clients.java.
type order struct {
	ID         int64    `json:"id"`
	Do         string   `json:"do"`
	Client     string   `json:"client,omitempty"`
	Servers    string   `json:"servers,omitempty"`
	Broker     string   `json:"broker,omitempty"`
	Group      string   `json:"group,omitempty"`
	Topic      string   `json:"topic,omitempty"`
	Topics     []string `json:"topics,omitempty"`
	Tag        string   `json:"tag,omitempty"`
	Key        string   `json:"key,omitempty"`
	Bodies     []string `json:"bodies,omitempty"`
	Value      string   `json:"value,omitempty"`    // an answer, a kind of send, a mode, a type or a starting position
	Received   int64    `json:"received,omitempty"` // the open question whose message is sent on
	Millis     int64    `json:"millis,omitempty"`   // a delivery time, or an invisible time
	Threads    int      `json:"threads,omitempty"`
	Retries    int      `json:"retries,omitempty"`
	Queues     int      `json:"queues,omitempty"`
	Offset     int      `json:"offset,omitempty"`
	Callbacks  int      `json:"callbacks,omitempty"`
	Broadcasts bool     `json:"broadcasts,omitempty"`
	Orderly    bool     `json:"orderly,omitempty"`
}

// reply is a line from there: the result of an order, or the question of a client.
type reply struct {
	ID                         int64
	Error, Client, Topic, Body string
	HalfSent                   bool // the producer asks for its local transaction, and not for a check
}

// jvms have the clients of RocketMQ 5.3.3, and the consumers of 4.9.4.
type jvms struct{ java, oldJava *java }

// java steers a JVM with remoting clients.
type java struct {
	numbers atomic.Int64
	results sync.Map // of chan string, by an order's ID
	clients sync.Map // of func(reply) string, by a client's name

	mu sync.Mutex
	in *json.Encoder
}

// newJava connects to a command that is not started yet.
func newJava(cmd *exec.Cmd) (*java, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	j := &java{in: json.NewEncoder(in)}
	go j.read(out)
	return j, nil
}

func (j *java) read(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var r reply
		if json.Unmarshal(lines.Bytes(), &r) != nil {
			log.Print("Java says: ", lines.Text())
		} else if decide, ok := j.clients.Load(r.Client); ok {
			go func() {
				if value := decide.(func(reply) string)(r); value != "" {
					_ = j.write(order{ID: r.ID, Do: "answer", Value: value}) // the next order fails too
				}
			}()
		} else if result, ok := j.results.LoadAndDelete(r.ID); ok {
			result.(chan string) <- r.Error
		}
	}
}

func (j *java) write(o order) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.in.Encode(o)
}

// do carries an order out.
func (j *java) do(o order) error {
	o.ID = j.numbers.Add(1)
	result := make(chan string, 1)
	j.results.Store(o.ID, result)
	if err := j.write(o); err != nil {
		return err
	}
	select {
	case text := <-result:
		if text != "" {
			return errors.New(text)
		}
		return nil
	case <-time.After(3 * time.Minute):
		return errors.New("the JVM does not answer")
	}
}

// start starts a client and returns its name. If decide returns nothing, the client's thread waits for ever.
func (j *java) start(o order, decide func(reply) string) (string, error) {
	o.Client = strconv.FormatInt(j.numbers.Add(1), 10)
	j.clients.Store(o.Client, decide)
	return o.Client, j.do(o)
}
