// The JSON that the console's routes take and return, for the type check of the scripts in assets. The Go types are in
// this package, in records and userapi, and in package manage. A null is a value that was not measured.

type Measured = number | null;

interface Traffic { in: Measured; out: Measured }

interface Summary {
  cluster: string;
  node: number;
  time: number;
  ageMs: number;
  problems: {severity: string; text: string}[];
  totals: Record<'brokers' | 'liveBrokers' | 'topics' | 'partitions' | 'offline' | 'groups' | 'stored', number>;
  history: Point[];
  balancer: string;
  autoscaler: string;
  cost: Bill | null;
}

type Series = 'in' | 'out' | 'produceP50' | 'produceP99' | 'walP99' | 'pending' | 'lag';

interface Point extends Record<Series, Measured> { time: number; partial: boolean }

interface Bill {
  currency: string;
  seconds: number;
  machine: string;
  total: BillLine;
  lines: BillLine[];
  verdict: string;
  conditions: string[];
  assumptions: string[];
  missing: string[];
  zoneWarnings: string[];
}

interface BillLine { name: string; weir: number; kafka: number; msk?: number }

/** The row of each route that returns a table. */
interface Rows {
  nodes: Traffic & {
    node: number; state: string; roles: string; rack: string; address: string; partitions: Measured;
    utilization: Measured; wal: Measured; pending: Measured; produceP99: Measured; connections: Measured;
    crossZone: Measured; unknownZone: Measured; unknownZoneClients: Measured;
  };
  listeners: Traffic & {node: number; protocol: string; address: string; connections: number};
  topics: Traffic & {topic: string; state: string; partitions: number; stored: Measured; groups: number};
  partitions: Traffic & {
    topic: string; partition: number; node: number | null; state: string; epoch: number; start: number; end: Measured;
    pin: number | null;
  };
  configs: {topic: string; key: string; value: string};
  groups: {
    group: string; type: string; state: string; node: number | null; members: Measured; partitions: number;
    lag: Measured;
  };
  members: {member: string; client: string; host: string};
  offsets: Rows['user/offsets'] & {group: string};
  tenants: {
    tenant: string; state: string; requests: number; bytesIn: number; bytesOut: number; connectionHours: number;
    storedByteHours: number; stored: Measured;
  };
  moves: {time: number; topic: string; partition: number; from: number; to: number; reason: string};
  scaling: {time: number; action: string; reason: string};
  costs: {topic: string; partitions: number; stored: number; weir: number; currency: string};

  'user/topics': {topic: string; state: string; partitions: number; rights: string};
  'user/partitions': {
    partition: number; state: string; leader: number | null; start: Measured; stable: Measured; end: Measured;
  };
  'user/settings': {key: string; value: string; source: string; readOnly: boolean; doc: string | null};
  'user/groups': {group: string; type: string; state: string; lag: Measured};
  'user/members': {client: string; host: string; member: string; assignment: string};
  'user/offsets': {topic: string; partition: number; offset: Measured; end: Measured; lag: Measured};
  'user/queues': {
    queue: string; topic: string; type: string; lease: number; delay: number; ttl: number; deadLetter: string;
    visible: Measured; inFlight: Measured; delayed: Measured;
  };
  'user/transactions': {
    id: string; state: string; producer: string; epoch: Measured; started: Measured; timeout: Measured;
    partitions: string;
  };
  'user/acls': Record<'principal' | 'permission' | 'operation' | 'type' | 'name' | 'pattern' | 'host', string>;
  'user/quotas': {user: string; client: string; produce: number | null; fetch: number | null; requests: number | null};
  'user/exchanges': {exchange: string; type: string; autoDelete: boolean; internal: boolean; bindings: number};
  'user/bindings': Record<'exchange' | 'destination' | 'kind' | 'routingKey' | 'subscription', string>;
  'user/connections': {
    id: string; broker: number; protocol: string; address: string; user: string; tenant: string; client: string;
    zone: string; since: number; heldBack?: string; advice?: string; unreadSeconds?: number;
  };
  'user/sessions': {
    client: string; tenant: string; state: string; broker: number | null; since: number | null; expires: number | null;
    inFlight: number; subscriptions: number; filters: string[];
  };
  'user/usage': {resource: string; scope: string; bytes: boolean; used: Measured; limit: number | null};
}

/** A route that sorts numbers its pages. The others have a cursor, or only one page. */
interface TablePage<Row> {
  rows: Row[];
  total?: number;
  page?: number;
  pages?: number;
  next?: string;
  warnings?: string[];
}

interface Session {
  /** It is unknown until the node has responded. */
  access: 'login' | 'user' | 'anonymous' | 'off' | 'unknown';
  reason?: string;
  user?: string;
  tenant?: string;
  operator?: boolean;
}

/** A key or a value: its size, and the base64 of its beginning. With a schema, it has its JSON or an error. */
interface Bytes { size: number; data: string; schema?: SchemaInfo; decoded?: Bytes }

interface SchemaInfo { id?: number; guid?: string; type?: string; message?: string; unknownFields?: number; error?: string }

/** The latest schema of a topic's keys or values, if it has one. */
interface DefaultSchema { schema?: string; error?: string }

interface TopicRecord {
  partition: number;
  offset: number;
  timestamp: number;
  appendTime: boolean;
  key: Bytes | null;
  value: Bytes | null;
  headers: {key: Bytes | null; value: Bytes | null}[];
  headerCount: number;
  state: string;
  codec: string;
  producerId: string;
}

/** The page only sends a cursor back. */
interface Cursor { topicId: string; places: unknown[] }

interface RecordPage {
  records: TopicRecord[];
  next: Cursor | null;
  newer: Cursor | null;
  exhausted: boolean;
  throttled: boolean;
  unread: boolean;
  scanned: number;
  hidAborted: boolean;
  unstable: number;
  failed: number;
  failures: string[];
  undecoded: string;
}

interface Stored { partition: number; offset: number }

interface OffsetChange { topic: string; partition: number; previous: number; offset: number }

interface ResetPlan { changes: OffsetChange[] }

interface Redriven { moved: number; ends?: number[]; refusal?: string; remaining: Measured }

/** The response to a GET of each route. */
type Reads = {[Route in keyof Rows]: TablePage<Rows[Route]>} & {
  summary: Summary;
  'user/session': Session;
  'user/record': TopicRecord;
  'user/schemas': Record<'key' | 'value', DefaultSchema> | null;
  'user/group': Rows['user/groups'] & {protocol: string; members: number};
  'user/reset': ResetPlan;
};

/** The response to a POST of each route. It is unknown where the page does not read it. */
interface Writes {
  'user/login': Session & {secret: string};
  'user/logout': Session;
  'user/records': RecordPage;
  'user/produce': Stored;
  'user/redrive': Redriven;
  'user/reset': unknown;
  'user/create': unknown;
  'user/grow': unknown;
  'user/configure': unknown;
  'user/purge': unknown;
  'user/disconnect': unknown;
  'user/delete-session': unknown;
}
