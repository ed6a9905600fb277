package remoting

import "time"

// SlowestLink is the lowest rate, in bytes per second, for which time limits allow where they cannot see progress.
const SlowestLink = 32 << 10

// TransferTime returns the whole seconds that some bytes take on the slowest link.
func TransferTime(bytes int) time.Duration { return time.Duration(bytes/SlowestLink) * time.Second }
