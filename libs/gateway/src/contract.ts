/**
 * The gateway's data, in the order that it flows: the leader turns service labels into routes and sends them to the
 * gateways as assignment items, and each gateway renders those into the desired state of its HAProxy.
 */
import type { NodeId, RevisionId, ServiceId, TaskId } from '#libs/model';

export type Scheme = 'http' | 'https';

/** A condition on a request. Every `pattern` is a checked regular expression in PCRE2 syntax. */
export type Match =
  | { kind: 'all' | 'any'; of: Match[] }
  | { kind: 'not'; of: Match }
  /** In lower case, without a trailing dot. `*.example.com` stands for exactly one more label. */
  | { kind: 'host'; name: string }
  /** Not percent-encoded. A prefix counts characters, not segments: `/api` matches `/apiary`. */
  | { kind: 'path' | 'path-prefix'; path: string }
  | { kind: 'host-pattern' | 'path-pattern'; pattern: string }
  | { kind: 'method'; method: string }
  | { kind: 'header' | 'query'; name: string; value: string }
  | { kind: 'header-pattern' | 'query-pattern'; name: string; pattern: string }
  | { kind: 'client'; range: string };

export interface Rule {
  /** As the user wrote it: `app.example.com/api`, or a Traefik rule. */
  text: string;
  match: Match;
  /** If several rules match a request, the one with the highest priority wins. */
  priority: number;
}

/** A regular expression and its replacement, which consists of literal text and capture group numbers. */
export interface Replacement {
  pattern: string;
  parts: (string | number)[];
}

/** Names and values of headers. An empty value removes the header. */
export type HeaderChanges = [name: string, value: string][];

export interface BasicAuth {
  kind: 'basic-auth';
  /** Hashes as `htpasswd` writes them: bcrypt, `$apr1$`, `$1$` or `{SHA}`. */
  users: { name: string; hash: string }[];
  realm: string;
  removesHeader: boolean;
  /** The request header that receives the user's name. */
  userHeader?: string;
}

export interface ForwardAuth {
  kind: 'forward-auth';
  /** An `http:` or `https:` URL. */
  address: string;
  /**
   * The service that the URL's host names. The request goes to one of its endpoints, never through DNS. Undefined if
   * the host is outside the cluster.
   */
  serviceId?: ServiceId;
  /** The request headers to send. Defaults to all of them. */
  requestHeaders?: string[];
  /** Headers of a 2xx answer that are copied to the request. The client's own copies are always removed. */
  responseHeaders: string[];
  /** Like `responseHeaders`, for all headers whose names start with this prefix. All these names are in lower case. */
  responseHeaderPrefix?: string;
  /** The names of the cookies of a 2xx answer that are passed on to the client, such as a renewed session. */
  responseCookies?: string[];
  skipsTlsVerification: boolean;
}

/** Admits the people whom the cluster's login has vouched for. */
export interface Login {
  kind: 'login';
  /** `group:NAME` and `user:MAIL`. */
  allowed: string[];
  /** Where visitors log in, and the key that verifies their tickets, as a JWK in JSON. Without it, nobody is admitted. */
  issuer?: { host: string; publicKey: string };
}

export interface Cors {
  origins: string[];
  originPatterns: string[];
  /** The headers for the response to a preflight request. `response` has those for all other responses. */
  preflight: HeaderChanges;
  response: HeaderChanges;
  addsVary: boolean;
}

/** Where a client's address comes from: the connection, or the `depth`-th entry from the end of `X-Forwarded-For`. */
export interface ClientSource {
  depth?: number;
}

export type Middleware =
  | BasicAuth
  | ForwardAuth
  | Login
  | { kind: 'redirect-scheme'; scheme: Scheme; port?: number; isPermanent: boolean }
  | { kind: 'redirect-pattern'; replacement: Replacement; isPermanent: boolean }
  /** `pattern` matches the prefix. Middlewares see and write paths percent-encoded. */
  | { kind: 'strip-prefix'; pattern: string }
  | { kind: 'add-prefix'; prefix: string }
  | { kind: 'replace-path'; path: string }
  | { kind: 'replace-pattern'; replacement: Replacement }
  | { kind: 'headers'; request: HeaderChanges; response: HeaderChanges; httpsResponse: HeaderChanges }
  | ({ kind: 'cors' } & Cors)
  /** With `admitsDirect`, the connection's address is checked if no trusted proxy has supplied a client address. */
  | ({ kind: 'allow-list'; ranges: string[]; status: number; admitsDirect?: true } & ClientSource)
  /** A token bucket for each client, or for each value of `header`. It gains a token every `intervalMs`. */
  | ({ kind: 'rate-limit'; intervalMs: number; burst: number; header?: string } & ClientSource)
  | { kind: 'compress'; types: string[] }
  | { kind: 'body-limit'; requestBytesMax?: number; responseBytesMax?: number };

export interface StickyCookie {
  name: string;
  /** For example `HttpOnly` and `SameSite=Lax`. */
  attributes: string[];
}

export interface HealthCheck {
  path: string;
  method: string;
  host?: string;
  port?: number;
  /** Defaults to any status from 200 to 399. */
  status?: number;
  intervalMs: number;
  timeoutMs: number;
}

/** Where a route's requests go. */
export interface Target {
  serviceId: ServiceId;
  /** Defaults to each endpoint's `exposedPort`. */
  port?: number;
  protocol: 'http' | 'h2c' | 'https';
  /** For `https`: the server's certificate must have this name, from this CA. */
  verifies?: { name: string; caPem: string };
  /** How long a task may send nothing during a request. If undefined, the gateway's default applies. */
  timeoutMs?: number;
  sticky?: StickyCookie;
  healthCheck?: HealthCheck;
  /** The service's name, to send as the `Host` header instead of the client's value. */
  host?: string;
  /** Requests wait while the service has no task, instead of failing with 503. */
  holds?: true;
  /** The service's traffic may be split between revisions, which takes a second backend. */
  splits?: true;
}

export interface Route {
  /** `ROUTER@swarm` for a Traefik router, as in Traefik's metrics, and `SERVICE@enxame[-PORT|-redirect]` for `enxame.http`. */
  name: string;
  rules: Rule[];
  schemes: Scheme[];
  /** Names that need a certificate; empty without `https`. */
  certificateNames: string[];
  /** Plain HTTP is redirected once the requested host has a certificate. */
  redirectsToHttps?: true;
  /** In the order that a request passes them. Chains are already expanded. */
  middlewares: Middleware[];
  /** Undefined if only the middlewares respond (`noop@internal`), or if the route is closed. */
  target?: Target;
  /**
   * The route's configuration is incomplete, so it returns 404. Its requests do not fall through to another route,
   * because the missing part may be its authentication.
   */
  isClosed?: true;
}

/** The routes that one service declares, with conflicts and references to other services resolved. */
export interface RoutesItem {
  kind: 'gateway/routes';
  id: ServiceId;
  name: string;
  routes: Route[];
}

export interface GatewayEndpoint {
  taskId: TaskId;
  revisionId: RevisionId;
  nodeId: NodeId;
  /** The task's address on its first network, or the node's address if `isOnHost`. */
  address: string;
  isOnHost?: true;
  /** The TCP port that the task's image exposes, if there is exactly one. */
  exposedPort?: number;
  /**
   * For a task of an earlier revision: the port and protocol that it still uses, keyed by the `listenerKey` of each
   * target that has changed since.
   */
  listeners?: Record<string, Listener>;
}

export type Listener = Pick<Target, 'port' | 'protocol'>;

/** The running, healthy tasks of a service that a route or a forward auth leads to. */
export interface EndpointsItem {
  kind: 'gateway/endpoints';
  id: ServiceId;
  name: string;
  /** Sorted by task ID. */
  endpoints: GatewayEndpoint[];
  /**
   * This revision gets `percent` of the clients, and all others share the rest. One that `isFailing` keeps no client,
   * and its tasks may be ejected.
   */
  traffic?: { revisionId: RevisionId; percent: number; isFailing?: true };
  /** There is no endpoint because an update or a move has stopped the last task, and the next one is on its way. */
  isBeingReplaced?: true;
  /** Set while there is no endpoint and the next task waits for the old one to exit: the old task's stop grace period. */
  oldTaskGraceMs?: number;
  /** Set by the label `enxame.balance=local`. */
  prefersLocal?: true;
}

/** The settings of `enxame gateway enable`. */
export interface GatewaySettings {
  readsTraefikLabels: boolean;
  /** Addresses and CIDR ranges whose `X-Forwarded-*` headers are trusted. */
  trustedPeers: string[];
  /** Connections from trusted peers must start with a PROXY protocol header. */
  expectsProxyProtocol: boolean;
  writesAccessLog: boolean;
}

/**
 * A node runs HAProxy while it has this item, which it gets if it is a gateway, the cluster has a route and the gateway
 * is not disabled.
 */
export interface GatewayItem extends Omit<GatewaySettings, 'readsTraefikLabels'> {
  kind: 'gateway/settings';
  id: 'settings';
  /** Requests from these addresses may choose a rollout's version without its key. */
  nodeAddresses?: string[];
}

/** Gateways get this item while the leader keeps their addresses published. */
export interface FailoverItem {
  kind: 'gateway-failover/published';
  id: 'failover';
  /** The nodes to which the provider may send visitors. */
  nodeIds: string[];
  ttlMs: number;
}

/**
 * The node-specific settings that the agent supplies. All paths are absolute, or relative to HAProxy's working
 * directory.
 */
export interface GatewayHost {
  /** HAProxy `bind` addresses with their options, such as `:80` and `:::80 v6only`. An empty list leaves the scheme out. */
  binds: Record<Scheme, readonly string[]>;
  /** The unprivileged user that the workers run as. Defaults to the user that started HAProxy. */
  user?: { uid: number; gid: number };
  connectionsMax: number;
  /** More lines for the `global` section. */
  globalLines?: readonly string[];
  /** For services that prefer the tasks on this node. */
  nodeId?: NodeId | undefined;
  /** The source address of connections to tasks that are not on the host network. */
  source?: string;
  /** The path of HAProxy's `crt-list`. The agent writes this file, with the default certificate in the first line. */
  certificateList: string;
  /** A unix socket that gets the requests below `/.well-known/acme-challenge/` for `challengedNames`. */
  httpChallengeSocket?: string;
  /** A unix socket that gets TLS connections that offer `acme-tls/1`. It costs a quarter of the HTTPS throughput. */
  tlsChallengeSocket?: string;
}

export interface GatewayInput {
  host: GatewayHost;
  settings: GatewayItem;
  /** Pass unchanged items as the same objects, so that their rendered output is reused. */
  routes: readonly RoutesItem[];
  endpoints: ReadonlyMap<ServiceId, EndpointsItem>;
  /** Services whose new requests are all held until the agent allows them, even if the service has endpoints. */
  paused?: ReadonlySet<ServiceId>;
  /** The routes to paused services whose ports already accept connections. They hold no requests. */
  resumed?: ReadonlySet<string> | undefined;
  /** Host names and wildcards that have a certificate. */
  certifiedNames: ReadonlySet<string>;
  /** Host names with an open HTTP-01 challenge. For all others, a service may answer challenges itself. */
  challengedNames: ReadonlySet<string>;
  /** Makes the health path fail. Routes are served as usual. */
  isShuttingDown?: boolean | undefined;
}

/**
 * A server of a backend, added with `add server BACKEND/NAME ADDRESS OPTIONS`. Until the next reload, a name always
 * stands for the same address and options.
 */
export interface Server {
  name: string;
  taskId: TaskId;
  /** `10.0.1.5:8080` */
  address: string;
  options: string;
  /** Whether the server has a health check, and so needs `enable health` after `add server`. */
  isChecked: boolean;
}

export interface Backend {
  /** The name of the route, and the service of its target. */
  route: string;
  serviceId?: ServiceId;
  /** The backend's section of the configuration, without servers. */
  section: string;
  servers: readonly Server[];
}

/** Keys and values contain no spaces, semicolons or backslashes, so they can go into commands as they are. */
export type MapEntries = ReadonlyMap<string, string>;

/** A part that has not changed since the previous state is the same object, so `===` can skip it. */
export interface DesiredState {
  /** The configuration without servers and map entries. HAProxy must reload when it changes, and only then. */
  structure: string;
  /** By name. Add servers before changing the maps, and remove servers after that. */
  backends: ReadonlyMap<string, Backend>;
  /** By file name, which is also the map's name in commands. */
  maps: ReadonlyMap<string, MapEntries>;
  /** The authentication checks that the agent performs for HAProxy, by `Question.checkId`. */
  checks: ReadonlyMap<string, BasicAuth | ForwardAuth | Login>;
  /** The CAs of targets, by file name. */
  cas: ReadonlyMap<string, string>;
}

/**
 * A request from HAProxy's Lua action to the agent. Each connection to `gatewayFiles.askSocket` carries one question
 * and one verdict.
 */
export type Question =
  /** The agent allows the request once the route has a server in HAProxy that accepts connections. */
  | { kind: 'hold'; serviceId: ServiceId; route: string; client?: ClientConnection }
  /** `headers` are in lower case, and include the gateway's `X-Forwarded-*`. `target` is the path with the query. */
  | {
      kind: 'check';
      checkId: string;
      method: string;
      target: string;
      headers: [string, string][];
      client?: ClientConnection;
    };

/** Without a verdict, the request fails with 503. A refused basic auth needs only `status: 401`: HAProxy writes the answer. */
export type Verdict =
  | { isAllowed: true; requestHeaders?: [string, string][]; cookies?: string[] }
  | { isAllowed: false; status: number; headers?: [string, string][]; body?: Uint8Array };

/** Parsed from HAProxy's log, which sends a line to `gatewayFiles.logSocket` when a request has ended. */
export interface RequestRecord {
  /** The number of requests merged into this record, whose bytes are summed. Always 1 for a failure or a retry. */
  count: number;
  scheme: Scheme;
  /** The request was for the gateway's health path. */
  isHealthCheck?: true;
  /** Undefined if no open route matched. */
  route?: string;
  serviceId?: ServiceId;
  /** The task that was tried last. Undefined if the gateway itself responded. */
  taskId?: TaskId;
  revisionId?: RevisionId;
  /** The request failed on this new revision first, and was then retried on the old one. */
  failedRevisionId?: RevisionId;
  method: string;
  /** `HTTP/1.1` or `HTTP/2.0` */
  protocol: string;
  /** 499 means that the client disconnected before the response. */
  status: number;
  retries: number;
  /** The task refused or dropped the connection, sent something invalid or timed out. */
  isTaskFailure: boolean;
  durationMs: number;
  /** How long the task took to send its response headers. Undefined if it sent none. */
  responseMs?: number;
  requestBytes: number;
  responseBytes: number;
  /** Present while the access log is on. */
  access?: { client: string; host: string; target: string; userAgent: string };
}

/** The TCP connection on which a request arrived. */
export interface ClientConnection {
  address: string;
  port: number;
  gatewayPort: number;
}

/** The status of a request whose client has left, as in nginx. */
export const clientLeftStatus = 499;
