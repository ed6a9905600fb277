// Package signature is how RocketMQ's clients prove who they are: three ext fields in each request, one of them an
// HMAC-SHA1 over the values of the others and the body. It is pure computation; who may do what is package auth's.
//
// What these clients sign are the ext fields' values, ordered by field name, without separators, and then
// the body. Names, request code and time are not, so a recorded request can be sent again, and its bytes
// can be divided into other fields: only TLS prevents that.
//
// Requests of RaftMQ's nodes and tools have RequestField. For them the names and lengths of all fields are signed too,
// with a key of its own that is derived from the secret, so neither form can be turned into the other.
//
// Source: RocketMQ 4.9.4 and 5.3.3, classes AclClientRPCHook, AclUtils and AclSigner; Go client's interceptor.
package signature

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"hash"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/transport/remoting"
)

// Ext fields that a signed request has besides its own.
const (
	AccessKeyField     = "AccessKey"
	SignatureField     = "Signature"
	SecurityTokenField = "SecurityToken"
)

// maxKept is how much memory a Key keeps for the next request's values.
const maxKept = 64 << 10

// Length is how long a signature is as text.
const Length = 28

// Ext fields that some clients add after signing, or leave out of what they sign.
const (
	uniqueKeyQueryField = "_UNIQUE_KEY_QUERY"
	zoneNameField       = "__ZONE_NAME"
	zoneModeField       = "__ZONE_MODE"
)

// Variant says which fields a client has left out of what it signed. A connection keeps to one.
type Variant uint8

// Variants, in the order in which they are tried.
const (
	SignsAll         Variant = iota
	WithoutUniqueKey         // Java up to 4.9.3, when it queries messages by unique key
	WithoutToken             // Go clients with a security token
	WithoutZone              // Java 5.3 with rocketmq.zone
	variants
)

// always is left out by all clients.
const always = variants

// leftOut is the variant that leaves a field out, SignsAll for one that all clients sign.
func leftOut(key string) Variant {
	switch key {
	case SignatureField:
		return always
	case uniqueKeyQueryField:
		return WithoutUniqueKey
	case SecurityTokenField:
		return WithoutToken
	case zoneNameField, zoneModeField:
		return WithoutZone
	}
	return SignsAll
}

// Key computes signatures with one user's secret. Its memory is reused: one goroutine at a time.
type Key struct {
	secret  string
	mac     hash.Hash
	exact   hash.Hash // for requests with RequestField, nil before the first
	names   []string  // of the newest request's fields, as they came
	order   []place   // of these names
	isExact bool      // RequestField is one of them
	content []byte
	sum     [sha1.Size]byte
	text    [Length]byte
}

// place is a field's index in a request, and the variant that leaves it out.
type place struct {
	index int
	out   Variant
}

// NewKey returns a Key for a secret.
func NewKey(secret string) *Key { return &Key{secret: secret, mac: hmac.New(sha1.New, []byte(secret))} }

// exactMAC returns the MAC for requests with RequestField. Its key is made with another hash than signatures are, so no
// signature can reveal it.
func (k *Key) exactMAC() hash.Hash {
	if k.exact == nil {
		derive := hmac.New(sha256.New, []byte(k.secret))
		derive.Write([]byte("raftmq exact requests"))
		k.exact = hmac.New(sha1.New, derive.Sum(nil))
	}
	return k.exact
}

// Verify reports whether cmd carries the signature of this key, in constant time. variant is the one that this
// connection used last, and is set to the one that fits.
func (k *Key) Verify(cmd *remoting.Command, variant *Variant) bool {
	given := cmd.Get(SignatureField)
	if len(given) != Length || !k.sort(cmd) {
		return false
	}
	if k.fits(cmd, *variant, given) {
		return true
	}
	if k.isExact { // it has no variants
		return false
	}
	for v := range variants {
		if v != *variant && k.differs(v, *variant) && k.fits(cmd, v, given) {
			*variant = v
			return true
		}
	}
	return false
}

// differs reports whether two variants sign different texts of the request that was sorted.
func (k *Key) differs(a, b Variant) bool {
	return slices.ContainsFunc(k.order, func(p place) bool { return p.out != SignsAll && (p.out == a || p.out == b) })
}

func (k *Key) fits(cmd *remoting.Command, v Variant, given []byte) bool {
	return subtle.ConstantTimeCompare(k.compute(cmd, v), given) == 1
}

// sort orders a request's ext fields by name. False: a name is there twice, so that what was signed and what a handler
// reads may differ. Most requests have the fields of the one before, whose order is known then.
func (k *Key) sort(cmd *remoting.Command) bool {
	if !k.sameNames(cmd) {
		k.names, k.order, k.isExact = k.names[:0], k.order[:0], false
		for i := range cmd.Ext {
			k.isExact = k.isExact || cmd.Ext[i].Key == RequestField
			k.names = append(k.names, cmd.Ext[i].Key)
			k.order = append(k.order, place{i, leftOut(cmd.Ext[i].Key)})
		}
		slices.SortFunc(k.order, func(a, b place) int { return strings.Compare(k.names[a.index], k.names[b.index]) })
		for i := 1; i < len(k.order); i++ {
			if k.names[k.order[i].index] == k.names[k.order[i-1].index] {
				k.names, k.order = k.names[:0], k.order[:0]
				return false
			}
		}
	}
	return true
}

func (k *Key) sameNames(cmd *remoting.Command) bool {
	if len(k.names) != len(cmd.Ext) {
		return false
	}
	for i := range cmd.Ext {
		if cmd.Ext[i].Key != k.names[i] {
			return false
		}
	}
	return true
}

// compute returns the signature of the request that was sorted; it is valid until the next call.
func (k *Key) compute(cmd *remoting.Command, v Variant) []byte {
	mac := k.mac
	k.content = k.content[:0]
	if k.isExact {
		mac = k.exactMAC()
		k.appendExact(cmd)
	} else {
		for _, p := range k.order {
			if p.out == SignsAll || p.out != v && p.out != always {
				k.content = append(k.content, cmd.Ext[p.index].Value...)
			}
		}
	}
	mac.Reset()
	mac.Write(k.content)
	mac.Write(cmd.Body)
	if cap(k.content) > maxKept {
		k.content = nil
	}
	base64.StdEncoding.Encode(k.text[:], mac.Sum(k.sum[:0]))
	return k.text[:]
}

// appendExact appends all fields but the signature, each name and value after its length, and before them the length of
// it all, so that the body begins where it did when the request was signed.
func (k *Key) appendExact(cmd *remoting.Command) {
	k.content = append(k.content, 0, 0, 0, 0)
	for _, p := range k.order {
		if p.out == always {
			continue
		}
		f := &cmd.Ext[p.index]
		k.content = binary.BigEndian.AppendUint32(k.content, uint32(len(f.Key)))
		k.content = append(k.content, f.Key...)
		k.content = binary.BigEndian.AppendUint32(k.content, uint32(len(f.Value)))
		k.content = append(k.content, f.Value...)
	}
	binary.BigEndian.PutUint32(k.content, uint32(len(k.content)))
}

// Signer signs one user's requests. Its memory is reused: one goroutine at a time.
type Signer struct {
	key       *Key
	accessKey []byte
	ext       []remoting.Field
	request   []byte
}

// NewSigner returns a Signer.
func NewSigner(accessKey, secretKey string) *Signer {
	return &Signer{key: NewKey(secretKey), accessKey: []byte(accessKey)}
}

// SetSecret changes the secret key of the following requests. It costs nothing if that is the same.
func (s *Signer) SetSecret(secretKey string) {
	if secretKey != s.key.secret {
		s.key = NewKey(secretKey)
	}
}

// Sign replaces cmd's ext fields by signed ones, which are valid until the next call. cmd's own are not changed.
func (s *Signer) Sign(cmd *remoting.Command, now time.Time) {
	s.ext = s.ext[:0]
	for _, f := range cmd.Ext {
		switch f.Key {
		case AccessKeyField, SignatureField, SecurityTokenField, RequestField:
		default:
			s.ext = append(s.ext, f)
		}
	}
	s.request = appendRequest(s.request[:0], cmd.Code, now)
	s.ext = append(s.ext, remoting.Field{Key: AccessKeyField, Value: s.accessKey},
		remoting.Field{Key: RequestField, Value: s.request})
	cmd.Ext = s.ext
	s.key.sort(cmd)
	s.ext = append(s.ext, remoting.Field{Key: SignatureField, Value: s.key.compute(cmd, SignsAll)})
	cmd.Ext = s.ext
}

// SignForRocketMQ adds a signature as stock clients make it. RocketMQ's brokers cannot check that of a Signer.
func SignForRocketMQ(cmd *remoting.Command, accessKey, secretKey string) {
	cmd.Set(AccessKeyField, accessKey)
	key := NewKey(secretKey)
	key.sort(cmd)
	cmd.Set(SignatureField, string(key.compute(cmd, SignsAll)))
}

// RequestField is what RaftMQ's own tools and nodes sign besides: "code unixSeconds", which a
// signature of RocketMQ does not cover. So a recorded request cannot become another one, nor an
// operator's be repeated later. A request that has it is signed field by field.
const RequestField = "raftmqRequest"

func appendRequest(dst []byte, code int32, now time.Time) []byte {
	dst = strconv.AppendInt(dst, int64(code), 10)
	dst = append(dst, ' ')
	return strconv.AppendInt(dst, now.Unix(), 10)
}

// Request reads RequestField: the code that was signed, and when. False: the request has none, or it is malformed.
func Request(cmd *remoting.Command) (code int32, signed time.Time, ok bool) {
	first, second, _ := bytes.Cut(cmd.Get(RequestField), []byte{' '})
	n, err := strconv.ParseInt(string(first), 10, 32)
	seconds, err2 := strconv.ParseInt(string(second), 10, 64)
	return int32(n), time.Unix(seconds, 0), err == nil && err2 == nil
}
