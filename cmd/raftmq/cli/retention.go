package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"raftmq/commitlog/quantity"
)

// ParseRetention reads the retention of a topic as people write it. 0 means that it has none of its own.
func ParseRetention(text string) (time.Duration, error) {
	const allowed = "allowed: 1s up to file-reserved-time, such as 30m or 2d, or off"
	if strings.EqualFold(text, "off") {
		return 0, nil
	}
	retention, err := quantity.ParseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("%w; %s", err, allowed)
	} else if retention != 0 && retention < time.Second {
		return 0, errors.New(allowed)
	}
	return retention, nil
}
