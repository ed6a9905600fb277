// The types that the JSDoc comments in ui/ use: the parts of a page, and the answers of the HTTP API.

/** What an element can contain. false, null, undefined and '' are left out. */
type Child = Node | string | number | boolean | null | undefined | Child[];
type Attributes = Record<string, string | number | bigint | boolean | null | undefined | ((event: any) => unknown)>;
type Query = Record<string, string | number | boolean | null | undefined>;
type Values = Record<string, string>;
/** A whole number. One that a Number would round is a BigInt. */
type Whole = number | bigint;

/** What the address names. */
interface Place { path: string[]; query: Values }

interface Page<T> {
  title: string;
  /** Its result is given to show and actions. */
  load(): T | Promise<T>;
  show(data: T): Child;
  actions?(data: T): Child;
  /** A refresh leaves it alone. */
  form?: HTMLElement;
  /** The page is not loaded again after a success. */
  once?: boolean;
  graphs?: Graphs;
}

interface Graphs {
  /** Puts the graphs into their place on the page, if it has one, and brings them up to date. */
  refresh(): void;
  close(): void;
}

/** Title, cell and class of a column, and the link that sorts by it. */
type Column<T> = [string, (row: T) => Child, string?, {href: string, active: boolean}?];

interface Session {
  right: 'none' | 'overview' | 'operate' | 'administer';
  tokens?: boolean; users?: boolean; user?: string; node?: string; cluster?: string;
}
type Allowed = Partial<Record<'seeCluster' | 'moveLeader' | 'read' | 'send' | 'changeTopic' | 'deleteTopic' |
  'changeGroup' | 'deleteGroup' | 'reset' | 'resend' | 'readDeadLetters', boolean>>;
interface List<T> { items: T[]; next?: string }

interface Peer { nodeId: string; httpAddr?: string; suffrage: string }
interface NodeStatus {
  homeGroup?: string;
  clusterName: string; clusterId: string; clusterLevel?: number; group: string; version: string; durability: string;
  role: string; ready: boolean; term: Whole; uptimeSeconds: number; drain?: object; peers?: Peer[];
  logMin: Whole; logMax: Whole; queues: number; diskRatio: number; diskTotal?: number; diskProblem?: string;
  disk?: DiskOutlook; neverVotes?: boolean;
  backup?: {place: string, ageMillis: number, notes?: string[]};
  tiered?: {on: boolean, objectBytes: Whole, secondsWithoutBucket: Whole, holder?: Holder};
  registrations?: {nameServer: string, listed: boolean, problem?: string}[];
}
interface Holder { topic: string; group?: string; messages: Whole; tiered: Whole }
interface DiskOutlook { state: string; limitPercent: number; deletes: boolean; secondsLeft: number }
interface ClusterNode {
  address: string; nodeId?: string; brokerGroup?: string; status?: NodeStatus; behind?: {entries: Whole, bytes: Whole};
}
/** The name is empty in a cluster of one broker group. */
interface BrokerGroup { name: string; leader: string; nodes: ClusterNode[] }
interface Cluster {
  leader: string; nodes: ClusterNode[]; problems: string[]; groups?: TroubledGroups; unprotected?: string;
  brokerGroups?: {name: string, leader: string}[];
}

type Points = (number | null)[];
interface FigureHistory {
  start: number; step: number; series: Record<string, Points>; disks?: Record<string, Points>; leftOut?: boolean;
  leaderChanges: {at: number, leader: string}[]; missing?: string[];
}

interface TopicSummary {
  topic: string; broker: string; readQueues: number; writeQueues: number; perm: number; state?: string;
  messageType?: string; order?: boolean; system?: boolean; messages: Whole; bytes: Whole; putTps: number;
}
interface TopicSettings { readQueueNums: number; writeQueueNums: number; perm: number; order: boolean }
interface ChangedTopic extends TopicSettings { cautions?: string[]; notes?: string[] }
interface Setting {
  name: string; label: string; help: string; type: string; choices?: string[]; example: string; advanced?: boolean;
  default: string; value: string; clusterMillis?: number;
}
interface Topic {
  topic: string; settings: TopicSettings; messages: Whole; bytes: Whole; putTps: number; putBytesPerSecond: number;
  retentionMillis: number; dedupWindowMillis: number; duplicatesDropped: Whole; storedInDoubt: Whole;
  messageType?: string; shares?: Values; appliedRetentionMillis?: number; inheritsRetention?: boolean;
  liteExpirationMillis?: number; keepUnread?: boolean; tiered?: {messages: Whole, bytes: Whole, holders?: Holder[]};
  queues: {broker: string, queue: number, minOffset: Whole, maxOffset: Whole, lastStored: number}[];
  groups: {group: string, lag: Whole}[];
}
interface Purge { messages: Whole; retries: Whole; unread: {group: string, messages: Whole}[] }

interface Progress {
  group: string; lag: Whole; lagMillis: number; retries: Whole; deadLetters: Whole; consumeTps: number;
  inFlight: Whole; waitingRetries: Whole; failTps: number; troubles?: string[]; lost: Whole;
  protocol?: string; mode?: string; lite?: LiteLag;
}
interface LiteLag { parent: string; unknown?: boolean; subscribed: Whole; others: Whole; names: Whole; expired: Whole }
interface LiteTopic {
  name: string; broker: string; minOffset: Whole; maxOffset: Whole; lastStored: number; consumerOffset: Whole;
  lag: Whole; lagMillis: number; inFlight: Whole; retrying: Whole; subscribers?: string[];
}
interface LiteTopicPage { items: LiteTopic[]; total: number; next?: string }
interface LiteReset { liteTopics: Whole; skipped: Whole; repeated: Whole; notes?: string[] }
interface Loss { topic: string; messages: Whole; byDisk?: Whole; lastMillis: number }
interface GroupSummary extends Progress { members: number; topics: number }
interface TroubledGroups { inTrouble: number; worst: GroupSummary[]; error?: string }
interface GroupSettings { consumeEnable: boolean }
interface GroupQueue {
  topic: string; broker: string; queue: number; consumerOffset: Whole; maxOffset: Whole; lag: Whole; lagMillis: number;
  owner?: string; inFlight?: number; priority?: number;
}
interface Client { clientId: string; address: string; language: string; version: string }
interface Connection extends Client { group: string; lastSeen?: number }
interface Member extends Client { queues: number; silent?: boolean }
interface Group extends Progress {
  messageModel?: string; settings?: GroupSettings; queues: GroupQueue[]; members: Member[];
  subscriptions: {topic: string, type: string, expression: string}[]; losses?: Loss[];
}
interface ResetQueue {
  broker: string; queue: number; from: Whole; to: Whole; limited?: boolean; unset?: boolean;
  skipped?: Whole; repeated?: Whole;
}
interface Reset {
  topic: string; queues: ResetQueue[]; forward?: boolean; running?: boolean; applied: boolean; notified: number;
  waits?: boolean;
}
interface DeadLetters {
  group: string; total: Whole; waiting: number; resent: Whole; lastStored: number; firstWaiting: Record<string, Whole>;
  discarded: Whole; settled?: Record<string, {from: Whole, to: Whole, discarded?: boolean}[]>;
}

interface Message {
  id: string; topic: string; queue: number; offset: Whole; born: string; bornHost: string; stored: string;
  tag?: string; keys?: string; properties: Values; reconsumeTimes?: number;
  body: string; bodyBase64?: string; compression?: string; problem?: string; truncated?: boolean;
}
interface Newest extends List<Message> { searched: number; skipped: boolean }
interface Delivery { at: string; tookMillis: number; success: boolean }
interface Trace {
  sent?: {group: string}; moreGroups?: number;
  groups: {
    group: string, state: string, retries?: number, deliveries?: Delivery[],
    interventions?: {action: string, millis: number}[],
  }[];
}

interface InFlightMessage {
  id: string; uniqueKey: string; topic: string; storedMillis: number; keys: string; messageGroup: string; state: string;
  client: string; attempt: number; deadlineMillis: number; behind: Whole; moreBehind?: boolean; pulled?: boolean;
}
interface InFlightPage { group: string; messages: InFlightMessage[]; next?: string }

interface Timer {
  topic: string; id: string; uniqueKey: string; dueMillis: number; tag: string; keys: string; size: number;
  recallHandle: string; mayRecall: boolean;
}
interface Timers { pending: Whole; messages: Timer[]; more: boolean }

interface Transaction {
  id: string; state: 'open' | 'givenUp'; topic: string; producerGroup: string; producer: string; ageMillis: number;
  checks: number; uniqueKey: string; keys?: string; mayEnd: boolean;
}
interface Transactions extends List<Transaction> { totals?: {open: Whole, givenUp: Whole} }

interface Quota {
  name: string; maxStored?: Whole; maxSendRate?: Whole; maxQueues?: Whole; stored: Whole; sendRate: Whole;
  queues: Whole; slowed: Whole; refused: Whole; state: 'ok' | 'nearly full' | 'full' | 'refusing';
  liteTopics?: Whole; maxLiteTopics?: Whole;
}

interface User { name: string; administrator: boolean; enabled: boolean; oldSecret?: boolean }
interface Permission {
  resource: string; decision: 'allow' | 'deny'; actions: string[]; sources?: string[];
  default?: boolean; exclusive?: boolean;
}
interface Keys { accessKey: string; secretKey?: string }
