// Generated from the manager's controllers by `npm run generate:api`. Do not edit.

export interface Acme {
  enabled: boolean;
  email?: string;
  directory?: string;
  resolver?: string;
  dnsProvider?: string;
}

export interface AuditEntry {
  id: string;
  /** When the request arrived, RFC 3339 */
  time: string;
  /** The token's name. Absent for a node's own socket */
  token?: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** The client's IP address */
  address?: string;
  /** The manager that served the request */
  manager: string;
  method: string;
  path: string;
  /** Such as "service shop_web" */
  object?: string;
  /** HTTP status; 0 if the client left before the response */
  status: number;
  /** Why permission was denied */
  refusal?: string;
}

export interface AuditPage {
  /** Pass as `after` for the next page. Absent on the last page */
  next?: string;
  items: Array<AuditEntry>;
}

export interface AutoRebalance {
  enabled: boolean;
}

export interface Autoscaling {
  id: string;
  name: string;
  min: number;
  max: number;
  replicas: number;
  runningTasks: number;
  /** Why the count stays as it is, or why it is changing */
  status: string;
  targets: Array<ScaleTarget>;
  /** The last ten changes, newest first */
  decisions: Array<ScaleDecision>;
}

export interface AutoscalingPage {
  /** Pass as `after` for the next page. Absent on the last page */
  next?: string;
  items: Array<Autoscaling>;
}

export interface Cause {
  kind: 'image' | 'exit' | 'out-of-memory' | 'unhealthy' | 'start' | 'port' | 'no-node' | 'volume' | 'dependency' | 'starting' | 'rollout' | 'placement' | 'schedule';
  message: string;
  /** Such as web.2 */
  task?: string;
  /** Hostname */
  node?: string;
  /** Such as each node's reason to refuse the task */
  details: Array<string>;
  /** The task's last output. Empty for viewers */
  logLines: Array<string>;
  /** The most likely fix first */
  suggestions: Array<Suggestion>;
}

export interface Change {
  type: 'service' | 'task' | 'node' | 'rollout';
  action: 'create' | 'update' | 'remove';
  /** For a rollout, its service's id */
  id: string;
  /** The node's host name, or the service's name */
  name: string;
  /** Of a task, node or rollout */
  state?: string;
  /** Of a rollout */
  message?: string;
  /** Of a rollout: the new version's share of the traffic */
  percent?: number;
  /** Of a task */
  desiredState?: string;
  /** Of a task */
  serviceId?: string;
  /** Of a task */
  nodeId?: string;
}

export interface ChangeBatch {
  /** The same on every manager. Pass it as `since` to resume */
  position: number;
  /** Empty in the first line and in keep-alive lines */
  changes: Array<Change>;
  /** Changes before this position were lost: read the lists again */
  reset?: boolean;
}

export interface CreateLoginLink {
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
}

export interface CreateToken {
  name: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** Limit the token to these stacks. Absent: the whole cluster */
  stacks?: Array<string>;
  /** Absent: never */
  expiresInSeconds?: number;
}

export interface CreatedToken {
  id: string;
  name: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** Absent: the whole cluster */
  stacks?: Array<string>;
  /** RFC 3339 */
  createdAt: string;
  /** RFC 3339. Absent: never */
  expiresAt?: string;
  /** The secret. It cannot be retrieved later */
  token: string;
  /** sha256:HEX of the cluster's CA certificate */
  caFingerprint: string;
  /** This manager's HTTPS API. Absent if it could not be opened */
  url?: string;
  warnings: Array<string>;
}

export interface CronJob {
  service: string;
  serviceId: string;
  stack?: string;
  schedule?: string;
  timezone?: string;
  overlap?: 'skip' | 'allow' | 'replace';
  nextAt?: string;
  /** Runs in progress */
  running: number;
  /** The latest that was not skipped */
  lastRun?: CronRun;
  /** The labels are invalid, so the service has no schedule */
  error?: string;
}

export interface CronJobList {
  items: Array<CronJob>;
  /** Whether swarm-cronjob's labels are read */
  swarmCronjob: boolean;
}

export interface CronRun {
  number: number;
  /** For a manual run, when it was requested */
  scheduledAt: string;
  trigger: 'schedule' | 'manual';
  state: 'running' | 'succeeded' | 'failed' | 'replaced' | 'skipped';
  reason?: string;
  startedAt?: string;
  finishedAt?: string;
}

export interface CronRunList {
  /** Newest first */
  items: Array<CronRun>;
}

export interface CronTimes {
  /** In UTC */
  times: Array<string>;
}

export interface Disk {
  /** The host name */
  node: string;
  bytes: number;
  freeBytes: number;
}

export interface Explanation {
  service: string;
  /** True if there are no causes */
  asDeclared: boolean;
  summary: string;
  causes: Array<Cause>;
}

export interface Feature {
  name: string;
  /** The first version of Enxame that has it */
  since: string;
  /** It has stored data, so managers cannot go below that version */
  used: boolean;
  /** Managers that must be upgraded before it can store anything */
  managersBehind: Array<string>;
}

export interface FeatureList {
  items: Array<Feature>;
}

export interface Finding {
  /** What is wrong, on what, and why */
  message: string;
  /** Evidence, such as an error or a log line */
  details: Array<string>;
  /** Suggested commands, the most likely fix first */
  commands: Array<string>;
  /** Name of the service that it is about */
  service?: string;
  /** Names of the nodes that it is about */
  nodes?: Array<string>;
}

export interface Fit {
  fits: boolean;
  services: Array<ServiceFit>;
}

export interface FitRequest {
  /** Service specs as for POST /services/create. Each replaces the service of its name */
  services: Array<Record<string, unknown>>;
  /** Names of services to count as removed */
  remove?: Array<string>;
}

export interface Gateway {
  /** False: no node listens, even if there are routes */
  enabled: boolean;
  /** Whether services' Traefik labels count */
  traefikLabels: boolean;
  /** Addresses and CIDR ranges whose X-Forwarded-* headers are believed */
  trustedPeers: Array<string>;
  /** Connections from trusted peers must start with a PROXY protocol header */
  proxyProtocol: boolean;
  /** Whether each gateway logs a JSON line for each request */
  accessLog: boolean;
  /** Host names of the nodes that are gateways */
  nodes: Array<string>;
}

export interface GatewayCa {
  /** PEM */
  certificate: string;
}

export interface GatewayChange {
  /** False: no node listens, even if there are routes */
  enabled?: boolean;
  /** Whether services' Traefik labels count */
  traefikLabels?: boolean;
  /** Addresses and CIDR ranges whose X-Forwarded-* headers are believed */
  trustedPeers?: Array<string>;
  /** Connections from trusted peers must start with a PROXY protocol header */
  proxyProtocol?: boolean;
  /** Whether each gateway logs a JSON line for each request */
  accessLog?: boolean;
}

export interface GatewayProblem {
  message: string;
  /** Host names of the nodes that report it */
  nodes: Array<string>;
}

export interface History {
  /** Oldest first. The last is the current spec */
  entries: Array<HistoryEntry>;
}

export interface HistoryEntry {
  number: number;
  /** RFC 3339 */
  time: string;
  /** `root`, `token NAME` or `enxame` */
  author?: string;
  outcome: 'in-progress' | 'succeeded' | 'failed' | 'rolled-back' | 'superseded';
  /** Why it failed or was rolled back */
  reason?: string;
  /** The entry that this rollback went back to */
  restores?: number;
  image?: string;
  /** To the entry before it. Empty for the oldest */
  differences: Array<SpecDifference>;
  steps: Array<RolloutStep>;
}

export interface Identity {
  /** The token's name. Absent on a node's own socket */
  name?: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** Absent: the whole cluster */
  stacks?: Array<string>;
}

export interface LoginLink {
  /** Logs in once. It works on every manager */
  url: string;
  /** The name of the session's token, as the audit log shows it */
  token: string;
  /** RFC 3339 */
  expiresAt: string;
}

export interface Move {
  volume: string;
  from: string;
  to: string;
  state: 'stopping' | 'copying' | 'verifying' | 'done' | 'failed';
  copiedBytes: number;
  /** An estimate */
  totalBytes: number;
  error?: string;
  /** New name of the volume that the target had */
  replacedVolume?: string;
  /** The volume's tasks that are not running yet */
  waitingTasks: Array<WaitingTask>;
}

export interface MoveRequest {
  /** Hostname or id of the target node */
  to: string;
  /** Needed if the volume has data on several nodes */
  from?: string;
  /** Rename a volume with data on the target instead of failing */
  replace?: boolean;
}

export interface NamedRates {
  requestsPerSecond: number;
  /** Requests that got a 5xx status or no response */
  errorsPerSecond: number;
  openRequests: number;
  /** 95th percentile of the time until the response headers. 0 without requests */
  p95Ms: number;
  /** Oldest first. Steps without data are left out */
  history?: Array<RatesPoint>;
  /** The route's name, or the revision's id */
  name: string;
}

export interface NodePage {
  /** Pass as `after` for the next page. Absent on the last page */
  next?: string;
  /** The state that this page shows. Pass it as `since` to /enxame/v1/changes */
  position: number;
  items: Array<NodeSummary>;
}

export interface NodeSummary {
  id: string;
  /** The host name */
  name: string;
  address: string;
  role: 'manager' | 'worker';
  leader: boolean;
  state: 'unknown' | 'down' | 'ready' | 'disconnected';
  availability: 'active' | 'pause' | 'drain';
  labels: Record<string, string>;
  engineVersion: string;
  cpus: number;
  memoryBytes: number;
}

export interface NodeTasks {
  /** Hostname */
  node: string;
  tasks: number;
}

export interface PlannedMove {
  /** Such as web.2 */
  task: string;
  /** Hostname */
  from: string;
  /** Hostname */
  to: string;
  reason: string;
}

export interface RatesPoint {
  requestsPerSecond: number;
  /** Requests that got a 5xx status or no response */
  errorsPerSecond: number;
  openRequests: number;
  /** 95th percentile of the time until the response headers. 0 without requests */
  p95Ms: number;
  /** Start of the step, in ISO 8601 */
  time: string;
}

export interface RebalancePlan {
  /** The first 1,000 at most */
  moves: Array<PlannedMove>;
  /** Replicated services that may not move */
  skipped: Array<SkippedService>;
}

export interface RebalanceStatus {
  auto: boolean;
  /** Set while a requested run lasts. Its moves have higher numbers */
  requestedAfter?: number;
  /** The last 100, oldest first */
  moves: Array<TaskMove>;
}

export interface Rollout {
  service: string;
  /** Number of the current spec in the history */
  number: number;
  /** The spec that a rollback went back to */
  restores?: number;
  /** `waiting`: for a manual promotion */
  state: 'in-progress' | 'waiting' | 'completed' | 'rolling-back' | 'rolled-back' | 'paused';
  message: string;
  strategy?: 'canary' | 'blue-green';
  /** The new version's share while the traffic is split */
  percent?: number;
  /** Running tasks of the current spec */
  updatedTasks: number;
  /** Running tasks of other specs */
  oldTasks: number;
  /** RFC 3339 */
  startedAt?: string;
  /** RFC 3339 */
  stepEndsAt?: string;
  /** Finished steps. After a rollback, those of the failed rollout */
  steps: Array<RolloutStep>;
  /** The step in progress, as far as it has come */
  currentStep?: RolloutStep;
}

export interface RolloutStep {
  /** The new version's share of the traffic */
  percent: number;
  verdict: 'pass' | 'fail' | 'too-little-traffic';
  reason: string;
  old: VersionFigures;
  new: VersionFigures;
}

export interface Route {
  /** SERVICE@enxame for enxame.http, and ROUTER@swarm for a Traefik router */
  name: string;
  /** One entry of enxame.http, or a Traefik rule. Empty if it cannot be read */
  rule: string;
  hosts: Array<string>;
  urls: Array<string>;
  /** The service that has the labels */
  service: string;
  serviceId: string;
  stack?: string;
  /** no-tasks: it answers 503 or holds requests. closed: it answers 404. refused: it is not served */
  state: 'active' | 'no-tasks' | 'closed' | 'refused';
  /** Tasks that can take its requests */
  tasks: number;
  certificates: Array<RouteCertificate>;
  errors: Array<string>;
  warnings: Array<string>;
}

export interface RouteCertificate {
  name: string;
  /** cluster, acme or secret. Absent: there is none yet */
  issuer?: string;
  /** RFC 3339 */
  expiresAt?: string;
  error?: string;
}

export interface RouteList {
  items: Array<Route>;
  /** Of the gateways themselves. Empty for tokens limited to stacks */
  problems: Array<GatewayProblem>;
  /** Services whose Traefik labels are not read, because that is turned off */
  ignoredTraefikServices: number;
}

export interface ScaleDecision {
  /** ISO 8601 */
  time: string;
  from: number;
  to: number;
  reason: string;
}

export interface ScaleTarget {
  metric: 'cpu' | 'memory' | 'requests' | 'url';
  /** Per task. In percent for cpu and memory */
  target: number;
  /** In the unit of the target. Absent without samples */
  current?: number;
}

export interface SecretComparison {
  /** The stored content is different */
  changed: boolean;
}

export interface SecretContent {
  /** Base64 */
  data: string;
}

export interface ServiceFit {
  name: string;
  fits: boolean;
  /** Tasks that run at the same time */
  wanted: number;
  placed: number;
  /** One possible placement */
  nodes: Array<NodeTasks>;
  reason?: string;
  /** Each node's reason to refuse the remaining tasks */
  details: Array<string>;
}

export interface ServicePage {
  /** Pass as `after` for the next page. Absent on the last page */
  next?: string;
  /** The state that this page shows. Pass it as `since` to /enxame/v1/changes */
  position: number;
  items: Array<ServiceSummary>;
}

export interface ServiceSummary {
  id: string;
  name: string;
  stack?: string;
  /** Absent for a plugin */
  image?: string;
  mode: 'replicated' | 'global' | 'replicated-job' | 'global-job';
  labels: Record<string, string>;
  runningTasks: number;
  desiredTasks: number;
  /** Docker's UpdateStatus.State */
  rollout?: string;
  /** RFC 3339 */
  updatedAt: string;
}

export interface SetAcme {
  /** The contact of the account at the CA */
  email: string;
  /** The URL of the CA's ACME directory. Absent: Let's Encrypt */
  directory?: string;
  /** PEM certificates to trust for the directory's own HTTPS */
  ca?: string;
  /** IP[:PORT] of the DNS server for checking names. Absent: the leader's */
  resolver?: string;
  /** lego's code of the DNS provider, for DNS-01 */
  dnsProvider?: string;
  /** The provider's environment variables. They cannot be read back */
  dnsCredentials?: Record<string, string>;
}

export interface SkippedService {
  service: string;
  reason: string;
}

export interface SpecDifference {
  /** `Image`, `Env.LOG_LEVEL`, `UpdateConfig.Order` */
  field: string;
  /** Absent: the field was added */
  before?: string;
  /** Absent: the field was removed */
  after?: string;
}

export interface Stats {
  id: string;
  name: string;
  /** Absent if no node has reported it lately */
  current?: Usage;
  /** Oldest first. Steps without data are left out */
  history?: Array<UsagePoint>;
  /** Requests through the gateway in the last 10 to 20 s. Absent for a service that has had none */
  traffic?: Traffic;
}

export interface StatsPage {
  /** Pass as `after` for the next page. Absent on the last page */
  next?: string;
  items: Array<Stats>;
  /** Why the configured Redis is not storing history */
  redisProblem?: string;
}

export interface Status {
  problems: Array<Finding>;
  /** Everything works, but could be safer */
  suggestions: Array<Finding>;
  /** Where each responding node stores images and volumes */
  disks: Array<Disk>;
}

export interface Suggestion {
  text: string;
  /** Words in capitals are for the user to fill in */
  command?: string;
}

export interface SwarmCronjob {
  enabled: boolean;
  /** Of schedules that name none. Default: UTC */
  timezone?: string;
}

export interface TaskMove {
  /** Such as web.2 */
  task: string;
  /** Hostname */
  from: string;
  /** Hostname */
  to: string;
  reason: string;
  number: number;
  startedAt: string;
  state: 'moving' | 'done' | 'failed';
  error?: string;
}

export interface TaskPage {
  /** Pass as `after` for the next page. Absent on the last page */
  next?: string;
  /** The state that this page shows. Pass it as `since` to /enxame/v1/changes */
  position: number;
  items: Array<TaskSummary>;
  /** With `offset`: how many tasks match */
  total?: number;
}

export interface TaskSummary {
  id: string;
  /** Also its container's name */
  name: string;
  serviceId: string;
  /** Absent until the task is scheduled */
  nodeId?: string;
  containerId?: string;
  image?: string;
  /** It was made from an earlier version of its service's spec */
  outdated: boolean;
  state: 'new' | 'pending' | 'assigned' | 'accepted' | 'preparing' | 'ready' | 'starting' | 'running' | 'complete' | 'shutdown' | 'failed' | 'rejected' | 'remove' | 'orphaned';
  desiredState: 'new' | 'pending' | 'assigned' | 'accepted' | 'preparing' | 'ready' | 'starting' | 'running' | 'complete' | 'shutdown' | 'failed' | 'rejected' | 'remove' | 'orphaned';
  error?: string;
  /** When it reached its state, RFC 3339 */
  since: string;
}

export interface Token {
  id: string;
  name: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** Absent: the whole cluster */
  stacks?: Array<string>;
  /** RFC 3339 */
  createdAt: string;
  /** RFC 3339. Absent: never */
  expiresAt?: string;
}

export interface TokenList {
  items: Array<Token>;
}

export interface Traffic {
  requestsPerSecond: number;
  /** Requests that got a 5xx status or no response */
  errorsPerSecond: number;
  openRequests: number;
  /** 95th percentile of the time until the response headers. 0 without requests */
  p95Ms: number;
  /** Oldest first. Steps without data are left out */
  history?: Array<RatesPoint>;
  /** Routes with recent requests */
  routes: Array<NamedRates>;
  /** Revisions with recent requests. Failed tries count even if a retry succeeded */
  revisions: Array<NamedRates>;
}

export interface UndoRequest {
  /** Default: the last good spec */
  to?: number;
}

export interface UnreachableNode {
  node: string;
  reason: string;
}

export interface UpdatedAcme {
  enabled: boolean;
  email?: string;
  directory?: string;
  resolver?: string;
  dnsProvider?: string;
  /** The URL of the terms that the account has accepted */
  termsOfService?: string;
  warnings: Array<string>;
}

export interface Usage {
  /** 1 is one fully used CPU */
  cpus: number;
  memoryBytes: number;
  receivedBytesPerSecond: number;
  sentBytesPerSecond: number;
}

export interface UsagePoint {
  /** 1 is one fully used CPU */
  cpus: number;
  memoryBytes: number;
  receivedBytesPerSecond: number;
  sentBytesPerSecond: number;
  /** Start of the step, in ISO 8601 */
  time: string;
}

export interface VersionFigures {
  requests: number;
  /** Requests with a 5xx status or no response */
  errors: number;
  /** 95% of the responses began within this time */
  p95Ms?: number;
}

export interface Volume {
  name: string;
  /** Hostname */
  node: string;
  driver: string;
  /** Absent for NFS and plugin volumes, and if the node is unreachable */
  sizeBytes?: number;
  /** Service slots (db.1) and containers */
  usedBy: Array<string>;
}

export interface VolumeList {
  volumes: Array<Volume>;
  /** Of these nodes, only volumes of services are listed */
  unreachable: Array<UnreachableNode>;
}

export interface VolumeLocation {
  volume: string;
  service: string;
  slot: number;
  /** The node that has the data */
  node: string;
  /** A node on which the slot has run with another volume of this name */
  standIn?: string;
  /** The slot runs on the stand-in now */
  isDisplaced: boolean;
}

export interface VolumeLocationList {
  locations: Array<VolumeLocation>;
}

export interface WaitingTask {
  name: string;
  state: string;
  error?: string;
}

export interface Operations {
  /** List changes and refused requests, newest first */
  listAudit: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** `next` of the previous page */
        after?: string;
        /** Only requests made with the token of this name */
        token?: string;
      };
    };
    response: AuditPage;
  };
  /** List autoscaled services with their load and their last changes */
  listAutoscaling: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** `next` of the previous page */
        after?: string;
        /** Only the service with this name or id */
        service?: string;
        /** Only services of these stacks */
        stack?: Array<string>;
      };
    };
    response: AutoscalingPage;
  };
  /** Stream the changes of services, tasks, nodes and rollouts */
  watchChanges: {
    request: {
      query?: {
        /** The position of a list or of an earlier line. Default: now */
        since?: number;
        /** Default: all */
        type?: Array<'service' | 'task' | 'node' | 'rollout'>;
      };
    };
    line: ChangeBatch;
  };
  /** List a scheduled service's runs and skipped times */
  listCronRuns: {
    request: {
      params: {
        service: string;
      };
    };
    response: CronRunList;
  };
  /** Run a scheduled service now. 409 if its overlap policy forbids that */
  runCronJob: {
    request: {
      params: {
        service: string;
      };
    };
    response: CronRun;
  };
  /** List the next times of a cron expression */
  listCronTimes: {
    request: {
      query: {
        expression: string;
        timezone?: string;
        /** ISO 8601. Default: now */
        from?: string;
        /** Default: 5 */
        count?: number;
      };
    };
    response: CronTimes;
  };
  /** Start or stop reading swarm-cronjob's labels */
  setSwarmCronjob: {
    request: {
      body: SwarmCronjob;
    };
    response: SwarmCronjob;
  };
  /** List scheduled services, ordered by name */
  listCronJobs: {
    request: object;
    response: CronJobList;
  };
  /** List the features that depend on the version of the managers */
  listFeatures: {
    request: object;
    response: FeatureList;
  };
  /** Turn off ACME and forget its account. Issued certificates are served until they expire */
  removeAcme: {
    request: object;
    response: void;
  };
  /** Show whether certificates are ordered by ACME, and where */
  getAcme: {
    request: object;
    response: Acme;
  };
  /** Turn on ACME or replace its settings. This accepts the CA's terms of service and retries failed orders */
  setAcme: {
    request: {
      body: SetAcme;
    };
    response: UpdatedAcme;
  };
  /** Get the certificate of the cluster's gateway CA */
  getGatewayCa: {
    request: object;
    response: GatewayCa;
  };
  /** Get the gateway's settings */
  getGateway: {
    request: object;
    response: Gateway;
  };
  /** Change the gateway's settings. Those left out stay as they are */
  updateGateway: {
    request: {
      body: GatewayChange;
    };
    response: Gateway;
  };
  /** Create a link that logs in to the dashboard once */
  createLoginLink: {
    request: {
      body: CreateLoginLink;
    };
    response: LoginLink;
  };
  /** List nodes, ordered by id */
  listNodes: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** `next` of the previous page */
        after?: string;
        /** Part of the host name */
        name?: string;
        role?: 'manager' | 'worker';
        state?: 'unknown' | 'down' | 'ready' | 'disconnected';
        availability?: 'active' | 'pause' | 'drain';
        /** KEY or KEY=VALUE. If repeated, all must match */
        label?: Array<string>;
      };
    };
    response: NodePage;
  };
  /** Get this document */
  getOpenApi: {
    request: object;
    response: Record<string, unknown>;
  };
  /** Check whether the tasks of some services would fit. Changes nothing */
  checkPlacement: {
    request: {
      body: FitRequest;
    };
    response: Fit;
  };
  /** Turn automatic rebalancing on or off */
  setAutoRebalance: {
    request: {
      body: AutoRebalance;
    };
    response: AutoRebalance;
  };
  /** List the moves that rebalancing would make now */
  planRebalance: {
    request: object;
    response: RebalancePlan;
  };
  /** Get the setting and the latest moves of rebalancing */
  getRebalance: {
    request: object;
    response: RebalanceStatus;
  };
  /** Start moving tasks until they are spread evenly */
  startRebalance: {
    request: object;
    response: RebalanceStatus;
  };
  /** List the gateway's routes with their certificates and errors */
  listRoutes: {
    request: {
      query?: {
        /** Only the routes of this service, by name or ID */
        service?: string;
        /** Only routes with errors */
        failing?: boolean;
      };
    };
    response: RouteList;
  };
  /** Check whether data differs from a secret's content. Changes nothing */
  compareSecret: {
    request: {
      params: {
        name: string;
      };
      body: SecretContent;
    };
    response: SecretComparison;
  };
  /** Explain why a service is not as declared */
  explainService: {
    request: {
      params: {
        id: string;
      };
    };
    response: Explanation;
  };
  /** List a service's last ten specs */
  listServiceHistory: {
    request: {
      params: {
        service: string;
      };
    };
    response: History;
  };
  /** Roll back an unfinished update */
  abortRollout: {
    request: {
      params: {
        service: string;
      };
    };
    response: Rollout;
  };
  /** Accept a canary, or switch a blue-green rollout */
  promoteRollout: {
    request: {
      params: {
        service: string;
      };
    };
    response: Rollout;
  };
  /** Roll back to a spec in the history */
  undoRollout: {
    request: {
      params: {
        service: string;
      };
      body: UndoRequest;
    };
    response: Rollout;
  };
  /** Get the progress of a service's latest rollout */
  getRollout: {
    request: {
      params: {
        service: string;
      };
    };
    response: Rollout;
  };
  /** List services, ordered by id */
  listServices: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** `next` of the previous page */
        after?: string;
        /** Part of the name */
        name?: string;
        stack?: string;
        mode?: 'replicated' | 'global' | 'replicated-job' | 'global-job';
        /** KEY or KEY=VALUE. If repeated, all must match */
        label?: Array<string>;
      };
    };
    response: ServicePage;
  };
  /** Get the CPU, memory and network use of nodes, services or tasks, and the requests to services */
  getStats: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** `next` of the previous page */
        after?: string;
        /** Default: services. `cluster` returns one item with the traffic of all services */
        of?: 'nodes' | 'services' | 'tasks' | 'cluster';
        /** Only the node, service or task with this name or id */
        id?: string;
        /** Name or id of a service. Listing tasks needs this or `id` */
        service?: string;
        /** Only services and tasks of these stacks */
        stack?: Array<string>;
        /** Add the last hour in steps of 10 s, or the last day in steps of a minute. Needs `id` or `of=cluster` */
        history?: 'hour' | 'day';
      };
    };
    response: StatsPage;
  };
  /** List the cluster's problems with their causes and fixes */
  getStatus: {
    request: object;
    response: Status;
  };
  /** List tasks, ordered by id */
  listTasks: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** `next` of the previous page */
        after?: string;
        /** Name or id */
        service?: string;
        /** Name or id */
        node?: string;
        stack?: string;
        state?: 'new' | 'pending' | 'assigned' | 'accepted' | 'preparing' | 'ready' | 'starting' | 'running' | 'complete' | 'shutdown' | 'failed' | 'rejected' | 'remove' | 'orphaned';
        desiredState?: 'new' | 'pending' | 'assigned' | 'accepted' | 'preparing' | 'ready' | 'starting' | 'running' | 'complete' | 'shutdown' | 'failed' | 'rejected' | 'remove' | 'orphaned';
        /** Only tasks that have ended, or only those that have not */
        ended?: boolean;
        /** Part of the name, the state or the node's name, in any case */
        search?: string;
        /** Skip this many and order by name instead, with ended tasks last and newest first. Needs `service` or `node` */
        offset?: number;
      };
    };
    response: TaskPage;
  };
  /** Remove an API token and close its connections */
  removeToken: {
    request: {
      params: {
        name: string;
      };
    };
    response: void;
  };
  /** List API tokens */
  listTokens: {
    request: object;
    response: TokenList;
  };
  /** Create an API token */
  createToken: {
    request: {
      body: CreateToken;
    };
    response: CreatedToken;
  };
  /** Forget which node has a volume's data. No data is deleted */
  forgetVolumeLocation: {
    request: {
      params: {
        name: string;
      };
    };
    response: void;
  };
  /** List which node has each slot's local volumes */
  listVolumeLocations: {
    request: object;
    response: VolumeLocationList;
  };
  /** Cancel a move. The tasks start again on the source */
  cancelVolumeMove: {
    request: {
      params: {
        name: string;
      };
    };
    response: void;
  };
  /** Get the progress of a volume's latest move */
  getVolumeMove: {
    request: {
      params: {
        name: string;
      };
    };
    response: Move;
  };
  /** Start moving a local volume and its tasks to another node */
  moveVolume: {
    request: {
      params: {
        name: string;
      };
      body: MoveRequest;
    };
    response: Move;
  };
  /** List the volumes of all nodes */
  listVolumes: {
    request: object;
    response: VolumeList;
  };
  /** Show the caller's token name, role and stacks */
  whoami: {
    request: object;
    response: Identity;
  };
}

export const routes = {
  listAudit: ['GET', '/enxame/v1/audit'],
  listAutoscaling: ['GET', '/enxame/v1/autoscaling'],
  watchChanges: ['GET', '/enxame/v1/changes'],
  listCronRuns: ['GET', '/enxame/v1/cron/{service}/runs'],
  runCronJob: ['POST', '/enxame/v1/cron/{service}/runs'],
  listCronTimes: ['GET', '/enxame/v1/cron/next'],
  setSwarmCronjob: ['PUT', '/enxame/v1/cron/swarm-cronjob'],
  listCronJobs: ['GET', '/enxame/v1/cron'],
  listFeatures: ['GET', '/enxame/v1/features'],
  removeAcme: ['DELETE', '/enxame/v1/gateway/acme'],
  getAcme: ['GET', '/enxame/v1/gateway/acme'],
  setAcme: ['PUT', '/enxame/v1/gateway/acme'],
  getGatewayCa: ['GET', '/enxame/v1/gateway/ca'],
  getGateway: ['GET', '/enxame/v1/gateway'],
  updateGateway: ['PATCH', '/enxame/v1/gateway'],
  createLoginLink: ['POST', '/enxame/v1/login-links'],
  listNodes: ['GET', '/enxame/v1/nodes'],
  getOpenApi: ['GET', '/enxame/v1/openapi.json'],
  checkPlacement: ['POST', '/enxame/v1/placement/check'],
  setAutoRebalance: ['PUT', '/enxame/v1/rebalance/auto'],
  planRebalance: ['GET', '/enxame/v1/rebalance/plan'],
  getRebalance: ['GET', '/enxame/v1/rebalance'],
  startRebalance: ['POST', '/enxame/v1/rebalance'],
  listRoutes: ['GET', '/enxame/v1/routes'],
  compareSecret: ['POST', '/enxame/v1/secrets/{name}/compare'],
  explainService: ['GET', '/enxame/v1/services/{id}/why'],
  listServiceHistory: ['GET', '/enxame/v1/services/{service}/history'],
  abortRollout: ['POST', '/enxame/v1/services/{service}/rollout/abort'],
  promoteRollout: ['POST', '/enxame/v1/services/{service}/rollout/promote'],
  undoRollout: ['POST', '/enxame/v1/services/{service}/rollout/undo'],
  getRollout: ['GET', '/enxame/v1/services/{service}/rollout'],
  listServices: ['GET', '/enxame/v1/services'],
  getStats: ['GET', '/enxame/v1/stats'],
  getStatus: ['GET', '/enxame/v1/status'],
  listTasks: ['GET', '/enxame/v1/tasks'],
  removeToken: ['DELETE', '/enxame/v1/tokens/{name}'],
  listTokens: ['GET', '/enxame/v1/tokens'],
  createToken: ['POST', '/enxame/v1/tokens'],
  forgetVolumeLocation: ['DELETE', '/enxame/v1/volume-locations/{name}'],
  listVolumeLocations: ['GET', '/enxame/v1/volume-locations'],
  cancelVolumeMove: ['DELETE', '/enxame/v1/volumes/{name}/move'],
  getVolumeMove: ['GET', '/enxame/v1/volumes/{name}/move'],
  moveVolume: ['POST', '/enxame/v1/volumes/{name}/move'],
  listVolumes: ['GET', '/enxame/v1/volumes'],
  whoami: ['GET', '/enxame/v1/whoami'],
} as const;
