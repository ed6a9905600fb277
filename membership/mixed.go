package membership

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// While only some of a cluster's nodes have gossip keys (Config.AcceptPlain), a node reads both
// plain and encrypted gossip, and encrypts what it sends to members that have announced keys.
// memberlist encrypts for all members or for none, so it is set to none, and this transport
// encrypts in memberlist's own format (version 1, no label). memberlist cannot change its mind while it runs, so this
// transport also drops what is plain once all nodes have keys.
//
//	packet: u8 1 | 12 nonce | AES-GCM of the message
//	stream: u8 10 | u32 length of the rest | as a packet, with the first 5 bytes authenticated
const (
	encryptionVersion = 1
	encryptedStream   = 10
	streamHead        = 5
)

// mixedTransport encrypts for those members that can decrypt.
type mixedTransport struct {
	*transport
	ring *memberlist.Keyring
	// encrypts reports whether a member with this address is known, and has announced keys.
	encrypts func(addr string) (known, encrypts bool)
	plain    func() bool // Config.AcceptPlain
	streams  chan net.Conn
	packets  chan *memberlist.Packet
	dials    atomic.Uint32 // to addresses of no known member
}

func newMixedTransport(
	t *transport, ring *memberlist.Keyring, encrypts func(addr string) (known, encrypts bool), plain func() bool,
) *mixedTransport {
	return &mixedTransport{
		transport: t,
		ring:      ring,
		encrypts:  encrypts,
		plain:     plain,
		streams:   make(chan net.Conn),
		packets:   make(chan *memberlist.Packet),
	}
}

// accept passes incoming streams on until the membership ends.
func (t *mixedTransport) accept() {
	for {
		select {
		case <-t.ctx.Done():
			return
		case c := <-t.transport.StreamCh():
			select {
			case t.streams <- &mixedConn{Conn: c, t: t, incoming: true}:
			case <-t.ctx.Done():
				c.Close()
			}
		}
	}
}

// receive passes incoming packets on until the membership ends.
func (t *mixedTransport) receive() {
	for {
		select {
		case <-t.ctx.Done():
			return
		case p := <-t.transport.PacketCh():
			if !t.plain() && !t.opens(p.Buf) {
				continue
			}
			select {
			case t.packets <- p:
			case <-t.ctx.Done():
			}
		}
	}
}

// opens reports whether one of the keys has encrypted a packet.
func (t *mixedTransport) opens(packet []byte) bool {
	return slices.ContainsFunc(t.ring.GetKeys(), func(key []byte) bool {
		gcm, err := newGCM(key)
		if err != nil || len(packet) <= 1+gcm.NonceSize() || packet[0] != encryptionVersion {
			return false
		}
		_, err = gcm.Open(nil, packet[1:1+gcm.NonceSize()], packet[1+gcm.NonceSize():], nil)
		return err == nil
	})
}

// Shutdown takes what the listeners still hand over, or they would never end.
func (t *mixedTransport) Shutdown() error {
	ended := make(chan error, 1)
	go func() { ended <- t.transport.Shutdown() }()
	for {
		select {
		case err := <-ended:
			return err
		case <-t.transport.PacketCh():
		case c := <-t.transport.StreamCh():
			c.Close()
		}
	}
}

func (t *mixedTransport) StreamCh() <-chan net.Conn { return t.streams }

func (t *mixedTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

func (t *mixedTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

func (t *mixedTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if _, encrypts := t.encrypts(a.Addr); encrypts || !t.plain() {
		var err error
		if b, err = t.seal(nil, b); err != nil {
			return time.Time{}, err
		}
	}
	return t.transport.WriteToAddress(b, a)
}

func (t *mixedTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout speaks encrypted and plain by turns to nodes that are no known members yet:
// one of both is understood.
func (t *mixedTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	c, err := t.transport.DialAddressTimeout(a, timeout)
	if err != nil {
		return nil, err
	}
	known, encrypts := t.encrypts(a.Addr)
	if !known {
		encrypts = t.dials.Add(1)%2 == 0
	}
	return &mixedConn{Conn: c, t: t, encrypts: encrypts || !t.plain()}, nil
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// seal appends the encrypted message to head, which is authenticated with it.
func (t *mixedTransport) seal(head, message []byte) ([]byte, error) {
	gcm, err := newGCM(t.ring.GetPrimaryKey())
	if err != nil {
		return nil, fmt.Errorf("membership: gossip key: %w", err)
	}
	nonce := make([]byte, gcm.NonceSize())
	rand.Read(nonce) // never fails
	sealed := make([]byte, 0, len(head)+1+len(nonce)+len(message)+gcm.Overhead())
	sealed = append(append(append(sealed, head...), encryptionVersion), nonce...)
	return gcm.Seal(sealed, nonce, message, head), nil
}

// mixedConn is a stream of one message in each direction, each written with one call. An incoming one is answered as it
// came.
type mixedConn struct {
	net.Conn
	t        *mixedTransport
	incoming bool
	encrypts bool
	begun    bool // its first byte has been read
}

func (c *mixedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.begun || n == 0 {
		return n, err
	}
	encrypted := b[0] == encryptedStream
	if c.begun = true; !encrypted && !c.t.plain() {
		c.Conn.Close()
		return 0, errors.New("membership: a stream is not encrypted")
	}
	if c.incoming {
		c.encrypts = encrypted
	}
	return n, err
}

func (c *mixedConn) Write(b []byte) (int, error) {
	if !c.encrypts {
		return c.Conn.Write(b)
	}
	const cost = 1 + 12 + 16 // version, nonce, tag
	var head [streamHead]byte
	head[0] = encryptedStream
	binary.BigEndian.PutUint32(head[1:], uint32(len(b)+cost))
	sealed, err := c.t.seal(head[:], b)
	if err != nil {
		return 0, err
	}
	if _, err := c.Conn.Write(sealed); err != nil {
		return 0, err
	}
	return len(b), nil
}

// SetKeys replaces the keys of gossip; the first one encrypts. All members must have a key before
// one of them encrypts with it.
func (m *Membership) SetKeys(keys [][]byte) error {
	switch {
	case m.ring == nil:
		return errors.New("membership: gossip was started without keys")
	case len(keys) == 0:
		return errors.New("membership: no gossip key")
	}
	change := m.ring.AddKey(keys[0])
	if change == nil {
		change = m.ring.UseKey(keys[0])
	}
	// Last one first: RemoveKey moves those behind a key in memory that memberlist reads meanwhile.
	for _, old := range slices.Backward(slices.Clone(m.ring.GetKeys())[1:]) {
		change = errors.Join(change, m.ring.RemoveKey(old))
	}
	for _, key := range keys[1:] {
		change = errors.Join(change, m.ring.AddKey(key))
	}
	if change != nil {
		return fmt.Errorf("membership: gossip key: %w", change)
	}
	signal(m.wakeSpread) // the tags get a proof with the cluster key that is in use now
	return nil
}
