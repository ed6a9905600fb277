package modeltest

import (
	"slices"
	"strings"
)

// values are what an argument may be, the simplest first.
type values = []string

func oneOf(words string) values { return strings.Fields(words) }

var (
	// Group a in topic b_c, group a_b in topic c and group a_b_c have the same name for a retry topic. So do group a
	// in topic b and group a_b.
	groups = oneOf("a a_b a_b_c")
	topics = oneOf("b c b_c")

	members = oneOf("oldest newest")
	tags    = oneOf("x y")
	counts  = oneOf("1 2 3 7")
	// A listener takes these letters in turn, one for each message:
	//
	//	o  it succeeds
	//	f  it fails
	//	s  it succeeds after the invisible time
	//	m  likewise, but a simple consumer asks for more time first
	//	r  it fails, and a consumer that pulls sends the retry itself, because it could not send the message back
	//	l  it sends the message again with a delay, to try later
	//	-  it stops, and the other messages stay in the client
	listeners = oneOf("o f of fo oof s os m r l o- f-")
	decisions = oneOf("commit rollback")
	outcomes  = oneOf("lost committed")
	sides     = oneOf("home further") // the broker groups, by number
	habits    = oneOf("ends checked unsure away late slow")
)

// kind is a kind of step.
type kind struct {
	name      string
	weight    int
	always    bool // every program may have it
	arguments []values
	run       func(*world, step)
}

// openings are the steps with which most programs begin, by the number of broker groups. The seed chooses the arguments
// that are * or missing. With two, a consumer group starts during a fault, or the cluster grows under it.
var openings = map[int][]string{
	1: {"topic, limit, mode, start, topic, limit, mode, start, send"},
	2: {
		"grow, topic, limit, mode, start, topic, limit, mode, start, send",
		"topic b, limit, mode, start * b, send b, grow, place b, send b",
		"grow, topic b, mode * b, send b 7, cool, down, start * b, heal, send b",
		"grow, topic b, send b 7, cool, link, hide, start * b, send b 7, wait, elect-further, elect, reveal, consume",
		"grow, topic b, send b 7, cool, hide further, start * b * * last, place b further, send b 7, vacate b",
		"grow, topic b, send b 7, hide home, start * b, send b, place b further, vacate b",
	},
}

// kinds are all kinds of steps.
var kinds = slices.Concat(kindsOfOne, kindsOfTwo, kindsOfTier, kindsOfLite)

// kindsOfTier turn tiered storage on. Only tiered programs have them, so the seeds of the other programs stay valid.
var kindsOfTier = []kind{
	{"offload", 12, true, oneArgument("all old"), (*world).offload},
	{"outlive", 6, false, oneArgument("long unread"), (*world).outlive},
	{"bucket-away", 5, false, []values{oneOf("warm cold"), oneOf("1 7")}, (*world).loseBucket},
}

// notTiered are the kinds of steps that tiered programs lack. They expect that what leaves the log is gone, or that the
// backup has its bucket alone.
var notTiered = oneOf("retention trickle idle crowd clock lite-clock quota bucket")

// kindsOfTwo make the cluster one of two broker groups.
var kindsOfTwo = []kind{
	{"grow", 0, true, nil, (*world).grow},
	{"place", 3, true, []values{topics, oneOf("both home further")}, (*world).place},
	{"vacate", 3, false, []values{topics, oneOf("now consumed")}, (*world).vacate},
	{"down", 3, false, []values{sides}, (*world).takeDown},
	{"outage", 1, false, []values{sides, listeners}, (*world).outage},
	{"hide", 3, false, []values{sides}, (*world).hide},
	{"link", 3, false, oneArgument("broken silent slow"), (*world).harmLink},
	{"heal", 4, true, nil, (*world).heal},
	{"reveal", 3, false, nil, (*world).reveal},
	{"elect-further", 2, false, oneArgument("same other"), (*world).electFurther},
	{"interrupt-further", 2, false, []values{outcomes, oneOf("0 1 2 4")}, (*world).interruptFurther},
}

var kindsOfOne = []kind{
	{"thresholds", 0, true, thresholdValues, func(*world, step) {}}, // thresholdsOf reads it

	// Producers.
	{"bodies", 1, false, oneArgument("0 3 1"), (*world).setBodies},
	{"send", 10, true, []values{topics, counts, tags}, (*world).sendPlain},
	{"relay", 3, false, []values{topics, counts, tags}, (*world).sendPlain},
	{"batch", 2, false, []values{topics, counts, tags}, (*world).sendBatch},
	{"delay", 2, false, []values{topics, oneOf("1 2 3"), tags}, (*world).sendDelayed},
	{"timer", 3, false, []values{topics, oneOf("1 2 6"), tags}, (*world).sendTimer},
	{"recall", 2, false, nil, (*world).recall},
	{"transaction", 3, false, []values{topics, decisions, habits}, (*world).transact},
	{"transactions", 1, false, []values{topics, decisions, decisions}, (*world).transactAgain},
	{"end", 2, false, oneArgument("decided contrary"), (*world).endLate},
	{"forward", 4, false, []values{groups, topics, oneOf("now later")}, (*world).forward},

	// Consumers.
	{"start", 4, true, []values{groups, topics, stockClients, oneOf("all x"), oneOf("last first")}, (*world).start},
	{"consume", 12, true, []values{groups, members, listeners}, (*world).consume},
	{"fetch", 3, false, []values{groups, members, oneOf("32 1 3")}, (*world).fetchOnly},
	{"work", 3, false, []values{groups, members, listeners}, (*world).workOnly},
	{"own-limit", 1, false, []values{groups, oneOf("16 1 0")}, (*world).setOwnLimit},
	{"stop", 2, false, []values{groups, members, oneOf("vanish close")}, (*world).stop},
	{"visit", 3, false, []values{groups, topics, tags, oneOf("unregisters vanishes stays")}, (*world).visit},
	{"wrong-offset", 1, false, []values{topics, oneOf("pull commit"), oneOf("1 77 -1")}, (*world).nameWrongOffset},

	// Operators.
	{"topic", 1, true, []values{topics, oneOf("normal fifo window priority"), oneOf("1 2 3")}, (*world).createTopic},
	{"queues", 2, false, []values{topics, oneOf("1 2 4")}, (*world).setQueues},
	{"shrink", 0, false, []values{topics}, (*world).shrinkTopic},
	{"window", 2, false, []values{topics, oneOf("1m 0")}, (*world).setWindow},
	{"limit", 1, false, []values{groups, oneOf("16 2 1 0")}, (*world).setLimit},
	{"orderly", 1, false, []values{groups}, (*world).setOrderly},
	{"mode", 3, false, []values{groups, topics, oneOf("pop pull")}, (*world).setMode},
	{"reset", 2, false, []values{groups, topics, oneOf("all 0"), oneOf("+1 -1 +3 -3 first last")}, (*world).reset},
	{"resend", 3, false, []values{groups, oneOf("all newest")}, (*world).resend},
	{"release", 3, false, []values{groups, oneOf("oldest newest client")}, (*world).release},
	{"dead-letter", 3, false, []values{groups, members}, (*world).makeDeadLetter},
	{"discard", 1, false, []values{groups}, (*world).discard},
	{"delete-topic", 1, false, []values{topics}, (*world).deleteTopic},
	{"delete-group", 1, false, []values{groups}, (*world).deleteGroup},
	{"purge", 1, false, []values{topics}, (*world).purge},
	{"expire", 2, false, []values{topics, oneOf("1 4 60")}, (*world).expire},
	{"quota", 2, false, []values{groups, topics, oneOf("o f of r"), oneOf("stays same other")}, (*world).fillQuota},
	{"decide", 3, false, []values{oneOf("end check"), oneOf("0 7 31")}, (*world).decide},
	{"backup", 1, false, nil, (*world).backUp},
	{"bucket", 1, false, bucketValues, (*world).useBucket},
	{"restore", 1, false, nil, (*world).restore},
	{"rollback", 1, false, []values{oneOf("restore folders overtaken"), topics, counts, listeners}, (*world).rollBack},

	// Users.
	{"snoop", 3, false, nil, (*world).snoop},
	{"forge", 3, false, []values{groups, oneOf("dead retry"), topics, topics}, (*world).forge},

	// Time and faults.
	{"wait", 6, true, oneArgument("1 3 7 31"), (*world).wait},
	{"retention", 2, false, oneArgument("0 2 8"), (*world).deleteOld},
	{"trickle", 1, false, []values{topics}, (*world).trickle},
	{"idle", 1, false, []values{topics}, (*world).idle},
	{"crowd", 2, false, []values{oneOf("1 0 2 99"), oneOf("3600 8")}, (*world).crowd},
	{"lag", 2, false, []values{groups, topics, stockClients, counts}, (*world).lagDispatch},
	{"unreadable", 3, false, oneArgument("0 2 5"), (*world).failReads},
	{"cool", 2, false, nil, (*world).cool},
	{"clock", 1, false, []values{topics, oneOf("ahead behind"), oneOf("0 2")}, (*world).misdate},
	{"elect", 1, false, oneArgument("same other"), (*world).elect},
	{"interrupt", 3, false, []values{outcomes, oneOf("0 1 2 4")}, (*world).interrupt},
}

func oneArgument(words string) []values { return []values{oneOf(words)} }
