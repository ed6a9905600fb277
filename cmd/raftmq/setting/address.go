package setting

import (
	"errors"
	"net"
	"net/netip"
	"regexp"
)

var nodeIDPattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$`)

// NodeID is the name of a node, or of a client in its certificate.
func NodeID(text string) (string, error) {
	if !nodeIDPattern.MatchString(text) {
		return "", ErrNotAllowed
	}
	return text, nil
}

// hostNamePattern is a name that clients can cut out of a route. Its last part has a letter, or it
// would be a mistyped IP address.
var hostNamePattern = regexp.MustCompile(`^([a-zA-Z0-9_-]+\.)*[a-zA-Z0-9_-]*[a-zA-Z][a-zA-Z0-9_-]*\.?$`)

// AdvertisedHost is a host that others can reach.
func AdvertisedHost(host string) (string, error) {
	ip, err := netip.ParseAddr(host)
	switch {
	case err != nil && !hostNamePattern.MatchString(host):
		return "", ErrNotAllowed
	case err == nil && (ip.IsUnspecified() || ip.IsMulticast()):
		return "", ErrNotAllowed
	case err == nil && ip.Zone() != "":
		return "", errors.New("has a zone, which other machines do not know")
	}
	return host, nil
}

// AdvertisedAddress is host:port that others can reach.
func AdvertisedAddress(text string) (string, error) {
	host, _, err := SplitAddress(text)
	if err == nil {
		_, err = AdvertisedHost(host)
	}
	return text, err
}

// IPAddress is an advertised address without a host name, as message ids can hold it.
func IPAddress(text string) (string, error) {
	if _, err := netip.ParseAddrPort(text); err != nil {
		return "", ErrNotAllowed
	}
	return AdvertisedAddress(text)
}

// ListenAddress is host:port to listen on.
func ListenAddress(text string) (string, error) {
	_, _, err := SplitAddress(text)
	return text, err
}

// SameListener reports whether two listen addresses would take the same port of the same interface.
func SameListener(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB {
		return false
	}
	all := func(host string) bool {
		ip, err := netip.ParseAddr(host)
		return host == "" || err == nil && ip.IsUnspecified()
	}
	return hostA == hostB || all(hostA) || all(hostB)
}
