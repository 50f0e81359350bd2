// Generated from the manager's controllers by `npm run generate:api`. Do not edit.

export interface Acme {
  enabled: boolean;
  email?: string;
  directory?: string;
  resolver?: string;
  dnsProvider?: string;
}

export interface ActionPlan {
  /** What would happen, as sentences */
  effects: Array<string>;
  warnings: Array<string>;
  /** For a node: the warnings about services that will not run */
  outages?: Array<string>;
  /** For a node: the warnings about volumes that stay behind */
  volumesLeft?: Array<string>;
}

export interface AddAlertDestination {
  name: string;
  kind: 'webhook' | 'slack' | 'discord' | 'ntfy' | 'email' | 'heartbeat' | 'teams' | 'telegram' | 'mattermost';
  /** For mail, the SMTP server. It cannot be retrieved later */
  url: string;
  /** The recipient of mail */
  to?: string;
  /** The sender of mail */
  from?: string;
  /** Send only what affects these stacks */
  stacks?: Array<string>;
  /** How long a problem must last. The default is 60 */
  afterSeconds?: number;
  /** Quote a task's last log line and its health check's output */
  withLogs?: boolean;
}

export interface AddTrustRule {
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** Limit the tokens to these stacks */
  stacks?: Array<string>;
  /** Limit the tokens to the previews of these projects, beside the stacks */
  previewsOf?: Array<string>;
  name: string;
  issuer: string;
  /** The values that a job's token must have. A ref may end in * */
  claims: Record<string, string>;
  /** The CA of the issuer's certificate, in PEM format */
  ca?: string;
}

export interface AddedAlertDestination {
  name: string;
  /** A webhook's signing secret. It cannot be retrieved later */
  secret?: string;
  warnings: Array<string>;
}

export interface Alert {
  /** The key of the problem */
  key: string;
  message: string;
  /** RFC 3339 */
  since: string;
  service?: string;
  /** The destinations that it was delivered to */
  sentTo: Array<string>;
  /** RFC 3339 */
  mutedUntil?: string;
}

export interface AlertDestination {
  name: string;
  kind: 'webhook' | 'slack' | 'discord' | 'ntfy' | 'email' | 'heartbeat' | 'teams' | 'telegram' | 'mattermost';
  /** The URL's host or the recipient of mail. Only for admins */
  target?: string;
  stacks?: Array<string>;
  afterSeconds: number;
  withLogs?: boolean;
  /** The number of messages that are not delivered yet */
  waiting: number;
  /** Why the last delivery failed */
  failure?: string;
}

export interface AlertList {
  alerts: Array<Alert>;
  /** Empty for tokens that are limited to stacks */
  destinations: Array<AlertDestination>;
  /** Empty for tokens that are limited to stacks */
  mutes: Array<AlertMute>;
}

export interface AlertMute {
  /** Omitted if all alerts are muted */
  target?: string;
  /** Omitted for an alert's key, and for a name that covers every kind */
  kind?: 'service' | 'stack' | 'node' | 'destination';
  /** The message of the open alert that is muted */
  problem?: string;
  /** RFC 3339 */
  until: string;
  author: string;
}

export interface AlertTest {
  /** The server accepted the message */
  delivered: boolean;
  result: 'passed' | 'failed' | 'not-tested';
  /** What the test could not show */
  note?: string;
  error?: string;
}

export interface AnonymousPaths {
  service: string;
  paths: Array<string>;
}

export interface AuditEntry {
  id: string;
  /** When the request arrived, in RFC 3339 format */
  time: string;
  /** The token's name. Omitted for requests on a node's local socket */
  token?: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** The client's IP address */
  address?: string;
  /** The manager that served the request */
  manager: string;
  method: string;
  path: string;
  /** The object that the request applied to, such as "service shop_web" */
  object?: string;
  /** The HTTP status, or 0 if the client disconnected before the response */
  status: number;
  /** Why permission was denied */
  refusal?: string;
}

export interface AuditPage {
  /** Pass this value as `after` to get the next page. Omitted on the last page */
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
  /** Why the replica count is or is not changing */
  status: string;
  targets: Array<ScaleTarget>;
  /** The last ten changes to the replica count, newest first */
  decisions: Array<ScaleDecision>;
}

export interface AutoscalingPage {
  /** Pass this value as `after` to get the next page. Omitted on the last page */
  next?: string;
  items: Array<Autoscaling>;
}

export interface BackupFailure {
  at: string;
  error: string;
}

export interface BackupLine {
  id: string;
  /** The machine that made its latest backup */
  host?: string;
  /** This cluster's next backup continues it */
  isCurrent: boolean;
  backups: number;
  latestAt: string;
  /** The size of its latest backup */
  sizeBytes: number;
}

export interface BackupLineList {
  /** The line that was written last comes last */
  lines: Array<BackupLine>;
}

export interface BackupResult {
  /** The instant that the backup shows */
  at: string;
  kind: 'files' | 'command';
  sizeBytes: number;
  /** How much the backup added to the target */
  addedBytes: number;
  /** How long the containers were paused */
  pauseMs: number;
  volume: string;
  /** Why old backups could not be removed */
  cleanupError?: string;
  /** Something unusual, such as the start of a new line */
  notice?: string;
}

export interface BackupSummary {
  /** The instant that the backup shows */
  at: string;
  kind: 'files' | 'command';
  sizeBytes: number;
  /** How much the backup added to the target */
  addedBytes: number;
  /** How long the containers were paused */
  pauseMs: number;
}

export interface BackupTarget {
  address: string;
  /** The fingerprint of an SFTP server's host key */
  hostKey?: string;
  /** When the cluster's state was last backed up, in RFC 3339 format */
  lastBackupAt?: string;
  /** Why the latest attempt failed */
  lastError?: string;
  /** A requested backup of the state has not finished yet */
  isPending: boolean;
  /** What the credentials may do. With `append-only`, Enxame removes no old backups */
  access?: 'full' | 'append-only' | 'read-only';
  /** The line that this cluster's states are written to */
  line?: string;
}

export interface BackupTargetStatus {
  target?: BackupTarget;
  /** Volumes whose tasks wait for their data after a restore of the cluster */
  lostVolumes: Array<string>;
}

export interface CancelRequest {
  /** Also stop and remove running jobs, such as migrations. By default they run to their end */
  stopJobs?: boolean;
}

export interface Cause {
  kind: 'image' | 'exit' | 'out-of-memory' | 'unhealthy' | 'start' | 'port' | 'no-node' | 'volume' | 'dependency' | 'starting' | 'rollout' | 'placement' | 'schedule' | 'requests' | 'route' | 'autoscaling' | 'crashes' | 'other';
  message: string;
  /** The task's name, such as web.2 */
  task?: string;
  /** The node's host name */
  node?: string;
  /** Further details, such as why each node cannot take the task */
  details: Array<string>;
  /** The task's last lines of output. Empty for callers with the viewer role */
  logLines: Array<string>;
  /** Suggested fixes, with the most likely fix first */
  suggestions: Array<Suggestion>;
}

export interface Change {
  type: 'service' | 'task' | 'node' | 'rollout';
  action: 'create' | 'update' | 'remove';
  /** The object's ID. For a rollout, this is the service's ID */
  id: string;
  /** The node's host name, or the service's name */
  name: string;
  /** The state of the task, node or rollout */
  state?: string;
  /** The rollout's status message. Set only for rollouts */
  message?: string;
  /** The new version's share of the traffic. Set only for rollouts */
  percent?: number;
  /** The task's desired state. Set only for tasks */
  desiredState?: string;
  /** The ID of the task's service. Set only for tasks */
  serviceId?: string;
  /** The ID of the task's node. Set only for tasks */
  nodeId?: string;
}

export interface ChangeBatch {
  /** The position in the stream, which is the same on every manager. Pass it as `since` to resume */
  position: number;
  /** The changes in this batch. Empty in the first line and in keep-alive lines */
  changes: Array<Change>;
  /** True if changes before this position were lost. In that case, fetch the lists again */
  reset?: boolean;
}

export interface CheckBackups {
  /** Default: the cluster's state and images */
  volume?: string;
  /** Download and verify everything, instead of a sample */
  readsAll?: boolean;
}

export interface CreateLoginLink {
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
}

export interface CreateToken {
  name: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** Limit the token to these stacks. If omitted, the token applies to the whole cluster */
  stacks?: Array<string>;
  /** Limit the token to the previews of these projects, beside its stacks. They are listed as the stack PROJECT--* */
  previewsOf?: Array<string>;
  /** The token's lifetime in seconds. If omitted, the token never expires */
  expiresInSeconds?: number;
}

export interface CreatedToken {
  id: string;
  name: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** The stacks that access is limited to. Omitted if access covers the whole cluster */
  stacks?: Array<string>;
  /** When the token was created, in RFC 3339 format */
  createdAt: string;
  /** When the token expires, in RFC 3339 format. Omitted if it never expires */
  expiresAt?: string;
  /** The token's secret value. It cannot be retrieved later */
  token: string;
  /** The fingerprint of the cluster's CA certificate, as sha256:HEX */
  caFingerprint: string;
  /** The URL of this manager's HTTPS API. Omitted if the HTTPS port could not be opened */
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
  /** When the schedule was paused. A paused schedule has no next run */
  pausedAt?: string;
  /** The number of runs in progress */
  running: number;
  /** The latest run that was not skipped */
  lastRun?: CronRun;
  /** When the latest successful run in the history ended */
  lastSuccessAt?: string;
  /** The number of runs skipped since `lastRun` started, if any */
  skipped?: number;
  /** Why the service's labels are invalid. If this is set, the service has no schedule */
  error?: string;
}

export interface CronJobList {
  items: Array<CronJob>;
  /** Whether swarm-cronjob's labels are read */
  swarmCronjob: boolean;
}

export interface CronRun {
  number: number;
  /** The time the run was due or, for a manual run, the time it was requested */
  scheduledAt: string;
  trigger: 'schedule' | 'manual';
  state: 'running' | 'succeeded' | 'failed' | 'replaced' | 'skipped';
  reason?: string;
  startedAt?: string;
  finishedAt?: string;
}

export interface CronRunList {
  /** The service's runs, newest first */
  items: Array<CronRun>;
}

export interface CronTimes {
  /** The next times that match the expression, in UTC */
  times: Array<string>;
}

export interface DataCopy {
  /** The volume's name on that node */
  name: string;
  node: string;
  /** `stand-in`: a task ran there away from its data. `moved`: left behind by a move. `replaced`: set aside by a restore. `snapshot`: taken before a deployment. `diverged`: left behind by a promotion */
  role: 'current' | 'stand-in' | 'moved' | 'replaced' | 'snapshot' | 'diverged';
  isReachable: boolean;
  /** The time of a snapshot, in RFC 3339 format */
  takenAt?: string;
  /** The image that wrote a snapshot's data */
  image?: string;
  /** The disk space used. Omitted if the node did not answer */
  sizeBytes?: number;
}

export interface Dependency {
  /** The name of another service of the deployment */
  service: string;
  /** If false, go on even if that service fails. Default: true */
  required?: boolean;
}

export interface Deployment {
  stack: string;
  number: number;
  /** existing: the stack as it was found before the next deployment */
  kind: 'deploy' | 'undo' | 'existing';
  /** waiting: only a promotion is missing. The states after that one are final */
  state: 'running' | 'waiting' | 'succeeded' | 'failed' | 'cancelled' | 'replaced';
  /** For the latest deployment, if it succeeded: why the stack is not up now */
  trouble?: string;
  /** Why it did not succeed */
  reason?: string;
  author: string;
  message?: string;
  commit?: string;
  /** In RFC 3339 format */
  startedAt: string;
  endedAt?: string;
  /** In an undo: the deployment that it returns to */
  restores?: number;
  /** In an automatic undo: the deployment that failed */
  causedBy?: number;
  /** The automatic undo that followed this failure */
  undoneBy?: number;
  /** For a success: the unchanged services that were failing before it, and still were at its end */
  notUp?: Array<string>;
  /** Increases with every change */
  version: number;
  onFailure: 'stop' | 'rollback';
  cancelledBy?: string;
  /** What the user should know, such as that data stays migrated */
  notes: Array<string>;
  /** For the latest deployment, if it has ended: how the stack differs now */
  since?: Array<string>;
  /** The notes that say what was not seen to work, such as a published port that no task had opened */
  unconfirmed?: Array<string>;
  steps: Array<DeploymentStep>;
  /** The snapshot that it took first, while that is kept */
  snapshot?: StackSnapshot;
}

export interface DeploymentList {
  /** Oldest first */
  items: Array<Deployment>;
}

export interface DeploymentRequest {
  /** A description for the history */
  message?: string;
  /** Shown beside the author, such as anna@laptop. Not verified */
  client?: string;
  /** A unique value. Repeating a request with the same one returns the same deployment. A different request with it fails with 409 */
  requestId?: string;
  /** Fail with 409 unless this is the number of the stack's latest deployment */
  basedOn?: number;
  /** Services to create, update or check. Others are left alone */
  services: Array<ServiceRequest>;
  /** Networks to create unless they exist, in the format of POST /networks/create */
  networks?: Array<Record<string, unknown>>;
  /** Secrets to create or replace, in the format of POST /secrets/create */
  secrets?: Array<Record<string, unknown>>;
  /** Configs to create or replace, in the format of POST /configs/create */
  configs?: Array<Record<string, unknown>>;
  /** What to remove once every service has succeeded */
  remove?: Array<Removal>;
  /** With rollback, a failure starts an undo. Default: stop */
  onFailure?: 'stop' | 'rollback';
  /** Accept the release even if requests or checks fail, as for a maintenance page */
  allowErrors?: boolean;
  /** The commit that is deployed */
  commit?: string;
  /** First take a snapshot of the stack's pinned volumes, and deploy nothing if that fails. Default: as the label enxame.snapshot says */
  snapshot?: boolean;
}

export interface DeploymentStep {
  kind: 'service' | 'secret' | 'config' | 'network' | 'volume';
  name: string;
  action: 'create' | 'update' | 'recreate' | 'keep' | 'remove' | 'snapshot' | 'restore';
  /** ready: started, but still monitored. waiting: for a promotion. skipped: never started */
  state: 'queued' | 'running' | 'ready' | 'waiting' | 'failing' | 'done' | 'failed' | 'rolled-back' | 'refused' | 'cancelled' | 'skipped';
  /** Whether the service runs once to completion, as a migration does */
  isJob: boolean;
  /** The progress or the result, in words */
  text: string;
  /** The step has removed its object, and not only stopped it */
  isRemoved?: boolean;
  /** The ID of the service's rollout */
  rollout?: string;
  /** For a service that was changed: its tasks passed a check, answered visitors, or only ran */
  evidence?: 'checked' | 'visited' | 'ran';
  changes: Array<StepChange>;
  warnings: Array<string>;
}

export interface DeploymentSummary {
  stack: string;
  number: number;
  /** existing: the stack as it was found before the next deployment */
  kind: 'deploy' | 'undo' | 'existing';
  /** waiting: only a promotion is missing. The states after that one are final */
  state: 'running' | 'waiting' | 'succeeded' | 'failed' | 'cancelled' | 'replaced';
  /** For the latest deployment, if it succeeded: why the stack is not up now */
  trouble?: string;
  /** Why it did not succeed */
  reason?: string;
  author: string;
  message?: string;
  commit?: string;
  /** In RFC 3339 format */
  startedAt: string;
  endedAt?: string;
  /** In an undo: the deployment that it returns to */
  restores?: number;
  /** In an automatic undo: the deployment that failed */
  causedBy?: number;
  /** The automatic undo that followed this failure */
  undoneBy?: number;
  /** For a success: the unchanged services that were failing before it, and still were at its end */
  notUp?: Array<string>;
}

export interface Disk {
  /** The node's host name */
  node: string;
  bytes: number;
  freeBytes: number;
}

export interface DiskPoint {
  /** The start of the step, in ISO 8601 format */
  time: string;
  bytes: number;
  freeBytes: number;
}

export interface Drill {
  at: string;
  /** `restored`: the files are right, but nothing was started on them */
  result: 'healthy' | 'restored' | 'failed';
  /** With `restored`: the files were downloaded and verified, but not stored */
  wasOnlyRead?: boolean;
  /** Why the drill failed or started nothing */
  detail?: string;
}

export interface EventHour {
  records: Array<Record<string, unknown>>;
}

export interface EventHours {
  /** A checksum for each hour, such as 2026-03-01T12 */
  digests: Record<string, string>;
}

export interface EventList {
  /** Newest first */
  events: Array<StoredEvent>;
  /** The range has older events beyond the limit */
  truncated: boolean;
}

export interface ExecCommand {
  command: Array<string>;
  /** Additional variables, as NAME=VALUE */
  env?: Array<string>;
  user?: string;
  /** Absent: the command gets pipes */
  terminal?: TerminalSize;
}

export interface Explanation {
  service: string;
  /** Whether the service is running as its spec describes. True if `causes` is empty */
  asDeclared: boolean;
  summary: string;
  causes: Array<Cause>;
}

export interface FailedTask {
  id: string;
  error?: string;
}

export interface FailoverGateway {
  node: string;
  addresses: Array<string>;
  isPublished: boolean;
  /** The node is drained or shuts down */
  isLeaving: boolean;
  /** Why it failed the leader's last probe */
  fault?: string;
}

export interface Feature {
  name: string;
  /** The first version of Enxame that has the feature */
  since: string;
  /** Whether the cluster state contains data from this feature. If true, managers cannot be downgraded below the version in `since` */
  used: boolean;
  /** The managers that must be upgraded before the feature can store data */
  managersBehind: Array<string>;
}

export interface FeatureList {
  items: Array<Feature>;
}

export interface Finding {
  /** Identifies the problem for as long as it lasts, such as tasks/service/web */
  key: string;
  /** The kind of problem, such as tasks, requests or disk */
  check: string;
  object: FindingObject;
  stack?: string;
  /** The unavailable node that causes the problem */
  causeNode?: string;
  /** The key of the problem that explains this one */
  causeKey?: string;
  /** The cause is an announced reboot */
  isPlanned?: boolean;
  /** It happened once, as a failed job does */
  isEvent?: boolean;
  /** Omitted while nothing is impaired */
  severity?: 'degraded' | 'critical' | 'down';
  /** What is wrong, what is affected, and why */
  message: string;
  /** Evidence, such as an error or a log line */
  details: Array<string>;
  /** Those of the details that quote a program's output */
  quotes?: Array<string>;
  /** The name of the affected service */
  service?: string;
  /** The names of the affected nodes */
  nodes?: Array<string>;
  /** Suggested commands, with the most likely fix first */
  commands: Array<string>;
}

export interface FindingObject {
  type: 'cluster' | 'node' | 'service' | 'stack' | 'volume' | 'certificate' | 'destination';
  name: string;
}

export interface Fit {
  fits: boolean;
  services: Array<ServiceFit>;
}

export interface FitRequest {
  /** Service specs in the format of POST /services/create. In the check, each spec replaces any existing service with the same name */
  services: Array<Record<string, unknown>>;
  /** The names of services to treat as removed */
  remove?: Array<string>;
}

export interface FormerKey {
  address: string;
  recoveryKey: string;
}

export interface ForwardPort {
  port: number;
  /** Check the caller's permission, and connect to nothing */
  dryRun?: boolean;
}

export interface Gateway {
  /** Whether the gateway is enabled. If false, no node listens, even if there are routes */
  enabled: boolean;
  /** Whether the gateway serves the routes defined by services' Traefik labels */
  traefikLabels: boolean;
  /** The addresses and CIDR ranges whose X-Forwarded-* headers are trusted */
  trustedPeers: Array<string>;
  /** Whether connections from trusted peers must start with a PROXY protocol header */
  proxyProtocol: boolean;
  /** Whether each gateway logs a JSON line for each request */
  accessLog: boolean;
  /** The host names of the gateway nodes */
  nodes: Array<string>;
}

export interface GatewayCa {
  /** The gateway CA's certificate, in PEM format */
  certificate: string;
}

export interface GatewayChange {
  /** Whether the gateway is enabled. If false, no node listens, even if there are routes */
  enabled?: boolean;
  /** Whether the gateway serves the routes defined by services' Traefik labels */
  traefikLabels?: boolean;
  /** The addresses and CIDR ranges whose X-Forwarded-* headers are trusted */
  trustedPeers?: Array<string>;
  /** Whether connections from trusted peers must start with a PROXY protocol header */
  proxyProtocol?: boolean;
  /** Whether each gateway logs a JSON line for each request */
  accessLog?: boolean;
  /** Turn on Traefik labels even if Traefik's configuration is unread, or labels reach outside a limited token's stacks */
  force?: boolean;
}

export interface GatewayFailover {
  /** `paused`: the cluster was restored. `no-gateway`: none answers, so the records stay as they are */
  state: 'off' | 'paused' | 'publishing' | 'no-gateway' | 'failing' | 'published';
  names: Array<string>;
  ttlSeconds?: number;
  /** Omitted if the provider is Cloudflare */
  command?: string;
  gateways: Array<FailoverGateway>;
  /** For how long DNS caches may still have the addresses from before the last change */
  cachedSeconds: number;
  /** Why the provider has failed */
  error?: string;
  /** The provider's own words. Only for admins */
  errorDetail?: string;
  /** Only in the answers to a change and a test */
  managers?: Array<ManagerCheck>;
}

export interface GatewayProblem {
  message: string;
  /** The host names of the nodes that report the problem */
  nodes: Array<string>;
  /** True if all these nodes still listen for HTTPS */
  servesHttps?: boolean;
}

export interface Grant {
  who: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  stacks?: Array<string>;
}

export interface History {
  /** The revisions, oldest first. The last one is the current revision */
  entries: Array<HistoryEntry>;
}

export interface HistoryEntry {
  number: number;
  /** When the revision was created, in RFC 3339 format */
  time: string;
  /** Who made the change: `root`, `token NAME` or `enxame` */
  author?: string;
  outcome: 'in-progress' | 'succeeded' | 'failed' | 'rolled-back' | 'superseded' | 'untried';
  /** Why the update failed or was rolled back */
  reason?: string;
  /** The number of the revision that this rollback restored */
  restores?: number;
  image?: string;
  /** The differences from the previous revision. Empty for the oldest revision */
  differences: Array<SpecDifference>;
  steps: Array<RolloutStep>;
}

export interface HomeRequest {
  /** The host name or ID of a node that has the volume */
  node: string;
}

export interface Identity {
  /** The token's name. Omitted for requests on a node's local socket */
  name?: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** The stacks that access is limited to. Omitted if access covers the whole cluster */
  stacks?: Array<string>;
}

export interface ImportCertificate {
  /** The certificate, its intermediates and its private key, in PEM format */
  pem: string;
}

export interface ImportPlan {
  /** The host name of the node that would get the data */
  node: string;
  /** Whether the import needs `replace` */
  hasFiles: boolean;
  /** The services that mount the volume */
  services: Array<string>;
  /** An operation that must end before the import starts */
  waitsFor?: string;
}

export interface ImportProgress {
  /** The import has succeeded only if the last line says `done` */
  state: 'working' | 'done' | 'failed';
  error?: string;
  /** The host name of the node that got the data */
  node?: string;
  /** The name under which the earlier files are kept */
  replacedVolume?: string;
}

export interface ImportedCertificate {
  /** `imported`, `kept` (the cluster has a certificate that is as good) or `skipped` (expired, or from a staging CA) */
  outcome: string;
  /** Why it was not imported */
  reason?: string;
  /** The host names that it was stored for */
  names: Array<string>;
  warnings: Array<string>;
}

export interface KeepRequest {
  /** False lets the backup expire again */
  isKept: boolean;
}

export interface LastImage {
  service: string;
  image: string;
  /** The service starts on a schedule or on demand */
  startsItself: boolean;
}

export interface LastImageList {
  images: Array<LastImage>;
}

export interface LogSearchBatch {
  /** Oldest first. Empty in keep-alive lines */
  lines: Array<ServiceLogLine>;
  /** A node whose lines are missing or incomplete */
  missing?: MissingLogs;
  /** Set once, after the last line from the past. A stream that ends without it was cut off */
  caughtUp?: boolean;
}

export interface LoginLink {
  /** The single-use login link. It works on any manager */
  url: string;
  /** The name of the session's token, as the audit log shows it */
  token: string;
  /** When the link expires, in RFC 3339 format */
  expiresAt: string;
}

export interface Logins {
  /** Omitted if people have no provider */
  issuer?: string;
  clientId?: string;
  host?: string;
  grants: Array<Grant>;
  rules: Array<TrustRule>;
  /** The audience that a job's token needs */
  audience: string;
  caFingerprint: string;
  /** The URL of this manager's HTTPS API */
  url?: string;
}

export interface ManagerCheck {
  /** Omitted if a manager was asked about itself */
  node?: string;
  /** False if the manager could not be asked */
  hasAnswered: boolean;
  /** Why the manager cannot use the provider */
  providerFault?: string;
  /** The gateways that fail its probe, with the reasons */
  gatewayFaults: Array<string>;
}

export interface MissingLogs {
  /** The node's host name */
  node: string;
  reason: string;
}

export interface Move {
  volume: string;
  from: string;
  to: string;
  state: 'stopping' | 'copying' | 'verifying' | 'done' | 'failed';
  /** True while the tasks keep running during the copy */
  isLive?: boolean;
  /** The operation that must end before the move starts */
  waitsFor?: string;
  copiedBytes: number;
  /** The estimated total number of bytes to copy */
  totalBytes: number;
  error?: string;
  /** The new name of the volume that was replaced on the target node */
  replacedVolume?: string;
  /** The volumes that move at the same time, on request or because services mount them together */
  together?: Array<string>;
  /** The tasks that use the volume and are not running yet */
  waitingTasks: Array<WaitingTask>;
}

export interface MoveRequest {
  /** The host name or ID of the target node */
  to: string;
  /** The source node. Required if the volume has data on several nodes */
  from?: string;
  /** Whether to rename a non-empty volume of the same name on the target node. If false, the move fails when such a volume exists */
  replace?: boolean;
  /** Further volumes to move at the same time. Those that services mount beside them always move too */
  together?: Array<string>;
}

export interface MuteAlerts {
  /** A service, stack, node or destination, as NAME or KIND:NAME, or an open alert's key. The default is all alerts */
  target?: string;
  /** 0 ends the mute */
  seconds: number;
}

export interface NamedRates {
  requestsPerSecond: number;
  /** The number of requests per second that got a 5xx status or no response */
  errorsPerSecond: number;
  openRequests: number;
  /** The 95th percentile of the time until the response headers arrive, in milliseconds. 0 if there were no requests */
  p95Ms: number;
  /** Past values, oldest first. Steps without data are omitted */
  history?: Array<RatesPoint>;
  /** The route's name, or the revision's ID */
  name: string;
}

export interface NeededImage {
  service: string;
  image: string;
  /** The undo stops or removes what serves now before it tries this image */
  stopsFirst: boolean;
}

export interface NewBackupTarget {
  address: string;
  /** The fingerprint of an SFTP server's host key */
  hostKey?: string;
  /** When the cluster's state was last backed up, in RFC 3339 format */
  lastBackupAt?: string;
  /** Why the latest attempt failed */
  lastError?: string;
  /** A requested backup of the state has not finished yet */
  isPending: boolean;
  /** What the credentials may do. With `append-only`, Enxame removes no old backups */
  access?: 'full' | 'append-only' | 'read-only';
  /** The line that this cluster's states are written to */
  line?: string;
  recoveryKey: string;
  /** Earlier targets and their keys, if the key has ever changed */
  formerKeys?: Array<FormerKey>;
}

export interface NodeCommand {
  command: string;
  /** The address of the node on which the command must run */
  address?: string;
}

export interface NodePage {
  /** Pass this value as `after` to get the next page. Omitted on the last page */
  next?: string;
  /** The position in the change stream when this page was read. Pass it as `since` to /enxame/v1/changes */
  position: number;
  items: Array<NodeSummary>;
}

export interface NodePlanRequest {
  availability?: 'pause' | 'drain';
  /** Replaces all of the node's labels */
  labels?: Record<string, string>;
}

export interface NodeSummary {
  id: string;
  /** The node's host name */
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
  /** The node's host name */
  node: string;
  tasks: number;
}

export interface Observation {
  /** Identifies the problem for as long as it lasts, such as tasks/service/web */
  key: string;
  /** The kind of problem, such as tasks, requests or disk */
  check: string;
  object: FindingObject;
  stack?: string;
  /** The unavailable node that causes the problem */
  causeNode?: string;
  /** The key of the problem that explains this one */
  causeKey?: string;
  /** The cause is an announced reboot */
  isPlanned?: boolean;
  /** It happened once, as a failed job does */
  isEvent?: boolean;
  /** Omitted while nothing is impaired */
  severity?: 'degraded' | 'critical' | 'down';
  /** What is wrong, what is affected, and why */
  message: string;
  /** Evidence, such as an error or a log line */
  details: Array<string>;
  /** Those of the details that quote a program's output */
  quotes?: Array<string>;
  /** The name of the affected service */
  service?: string;
  /** The names of the affected nodes */
  nodes?: Array<string>;
  kind: 'wrong' | 'advice';
  /** The service is running again */
  isPast?: boolean;
  /** When it was first seen, in milliseconds since 1970 */
  beganAtMs?: number;
  commands: Array<NodeCommand>;
}

export interface Observations {
  findings: Array<Observation>;
  restarts: Array<Restarts>;
}

export interface PlannedMove {
  /** The task's name, such as web.2 */
  task: string;
  /** The host name of the source node */
  from: string;
  /** The host name of the target node */
  to: string;
  reason: string;
}

export interface PlannedObject {
  kind: 'service' | 'network' | 'secret' | 'config';
  name: string;
  refusals: Array<Refusal>;
  /** Why a stack's deployment would refuse the service, although a plain write would not */
  deploymentRefusal?: string;
  warnings: Array<string>;
}

export interface PlannedPayload {
  Name: string;
  Labels?: Record<string, string>;
}

export interface Preview {
  project: string;
  name: string;
  stack: string;
  /** `filling`: it gets its data. `failed`: that has failed */
  state: 'open' | 'filling' | 'failed' | 'removing';
  /** What the cluster is doing or waiting for, or why it has failed */
  text?: string;
  /** A node that is down holds the work up */
  awaitsNode: boolean;
  urls: Array<string>;
  /** For the user `preview`. Only deployers and admins get it */
  password?: string;
  author: string;
  createdAt: string;
  expiresAt: string;
  /** When its data was prepared. Omitted until then */
  copiedAt?: string;
  /** The volumes that have got a copy, or will get one */
  copies: Array<string>;
  /** The size of the copies when they were made */
  sizeBytes: number;
  domain: string;
  dataFrom?: string;
  memoryBytes: number;
  /** Who may visit after a login. The password is then unused */
  login?: string;
  allows: Array<'outgoing' | 'cron' | 'ports' | 'backups' | 'standbys' | 'alerts'>;
  /** The request has created it */
  isNew?: boolean;
}

export interface PreviewList {
  items: Array<Preview>;
  /** The projects that may have previews */
  projects: Array<PreviewProject>;
}

export interface PreviewPolicy {
  /** The domain of the previews' host names */
  domain: string;
  /** The stack whose volumes are copied */
  dataFrom?: string;
  /** The most previews at a time. Default: 5 */
  max?: number;
  /** The highest memory limit of a task. Default: 1 GiB */
  memoryBytes?: number;
  allows?: Array<'outgoing' | 'cron' | 'ports' | 'backups' | 'standbys' | 'alerts'>;
  /** Who may visit, as in the label enxame.http.login. Replaces the password */
  login?: string;
  /** Each preview must have a job with the label enxame.preview.scrub */
  requiresScrub?: boolean;
  /** A scrub that the cluster runs on each copy */
  scrub?: PreviewScrub;
}

export interface PreviewProject {
  project: string;
  domain: string;
  dataFrom?: string;
  max: number;
}

export interface PreviewRequest {
  /** The branch has a scrub, so the preview needs one from now on */
  hasScrub?: boolean;
  /** The keys of the volumes that should get a copy */
  volumes: Array<string>;
  /** Default: three days */
  expiresInSeconds?: number;
  /** Shown beside the author, such as anna@laptop. Not verified */
  client?: string;
}

export interface PreviewScrub {
  image: string;
  /** Runs with `sh -c` */
  command: string;
  /** The keys of the only volumes that are copied. Each is mounted in /volumes */
  volumes: Array<string>;
}

export interface Promotable {
  node: string;
  /** The instant of the copy */
  at: string;
  /** The command that promotes it */
  command: string;
  /** Set if promoting it brings back data that was replaced */
  warning?: string;
}

export interface Promotion {
  volumes: Array<string>;
  from: string;
  to: string;
  state: 'running' | 'done' | 'failed';
  /** The operation that must end first */
  waitsFor?: string;
  /** The tasks that must exit first */
  stoppingTasks?: Array<string>;
  error?: string;
  /** Set if the volumes leave `from` because a service could not start there */
  refusal?: string;
  /** The writes after this time were lost. Omitted if none were */
  lostSince?: string;
  /** At most this many seconds of writes were lost */
  lostSeconds?: number;
  /** The old home still looks for writes that a handover has missed */
  isChecking?: boolean;
  /** What may have written on the old home after the last round */
  lateWriter?: string;
  /** The names under which the old node keeps its data */
  divergedVolumes: Array<string>;
  /** The tasks that use the volumes and are not running yet */
  waitingTasks: Array<WaitingTask>;
  /** The IDs of the tasks that run on the volumes */
  runningTasks?: Array<string>;
  /** The tasks that have crashed on the new home, each with its error */
  failedTasks?: Array<string>;
  /** How long they must run, which is the longest monitor time of their services */
  monitorMs?: number;
}

export interface PromotionPlan {
  volumes: Array<string>;
  /** The services that move */
  services: Array<string>;
  from: string;
  to: string;
  copiedAt: string;
  ageSeconds: number;
  /** Why the writes since `copiedAt` would be lost. Omitted if the last changes can be sent first */
  lossReason?: string;
  /** Whether the old node may still be writing */
  needsOldNodeOff: boolean;
  warnings: Array<string>;
}

export interface PromotionRequest {
  /** Required if the plan has a `lossReason` */
  acceptsLoss?: boolean;
  /** Required if the plan has `needsOldNodeOff` */
  isOldNodeOff?: boolean;
}

export interface QuorumAlerts {
  /** This manager has no quorum, or has yet to report that it is back */
  isReporting: boolean;
  /** The last messages that it knows of */
  sent: Array<QuorumMessage>;
}

export interface QuorumMessage {
  destinationId: string;
  /** It said that the quorum is back */
  isResolved: boolean;
  /** Milliseconds since 1970 */
  atMs: number;
}

export interface RatesPoint {
  requestsPerSecond: number;
  /** The number of requests per second that got a 5xx status or no response */
  errorsPerSecond: number;
  openRequests: number;
  /** The 95th percentile of the time until the response headers arrive, in milliseconds. 0 if there were no requests */
  p95Ms: number;
  /** The start of the step, in ISO 8601 format */
  time: string;
}

export interface RebalancePlan {
  /** The planned moves, limited to the first 1,000 */
  moves: Array<PlannedMove>;
  /** Replicated services whose tasks cannot be moved */
  skipped: Array<SkippedService>;
}

export interface RebalanceStatus {
  auto: boolean;
  /** Set while a manually requested rebalance is running. Moves numbered higher than this value belong to that rebalance */
  requestedAfter?: number;
  /** The last 100 moves, oldest first */
  moves: Array<TaskMove>;
}

export interface RecoveryKey {
  recoveryKey: string;
  /** Earlier targets and their keys, if the key has ever changed */
  formerKeys?: Array<FormerKey>;
}

export interface Refusal {
  /** The error code that the write would fail with, such as forbidden */
  code: string;
  message: string;
}

export interface Removal {
  kind: 'service' | 'secret' | 'config' | 'network';
  name: string;
  /** Remove this service just before another one takes its port or its data. If none does, it goes before the others change */
  first?: boolean;
}

export interface RemovalPlan {
  /** The host name of the node that has the volume */
  node: string;
  /** What the data is. `current` unless Enxame has set it aside */
  role: 'current' | 'stand-in' | 'moved' | 'replaced' | 'snapshot' | 'diverged';
  sizeBytes: number;
  /** The services that would find it empty if they went back to an earlier version */
  earlierUsers: Array<string>;
  /** The newest good backup of this name, which stays */
  backup?: Restorable;
}

export interface RemoveBackups {
  /** Default: the cluster's state and images */
  volume?: string;
  /** Lines, or IDs of backups with at least 8 characters */
  ids: Array<string>;
  /** Only say what would be removed */
  dryRun?: boolean;
}

export interface RemovedBackup {
  id: string;
  line: string;
  at: string;
  sizeBytes: number;
}

export interface RemovedBackupList {
  backups: Array<RemovedBackup>;
  warnings?: Array<string>;
}

export interface RepositoryCheck {
  /** Absent if the repository is sound */
  damage?: string;
}

export interface Restarts {
  service: string;
  /** The tasks that crashed in the last 24 hours */
  count: number;
  /** How many of them ran out of memory */
  outOfMemory: number;
  /** The time of the last crash, in ISO 8601 format */
  lastAt: string;
}

export interface Restorable {
  id?: string;
  at: string;
  kind: 'files' | 'command';
  sizeBytes: number;
  /** The image that wrote the data */
  image?: string;
  /** Names the backup in a sentence */
  description: string;
  /** The command that restores it */
  command: string;
  /** A service whose dump is later, and may contain these files */
  laterDumper?: string;
}

export interface RestorePlan {
  node: string;
  nodeId: string;
  backups: Array<VolumeBackup>;
  /** What an undo uses instead of backups */
  undoes?: Array<Undo>;
  /** The services that are stopped for the swap */
  services: Array<string>;
  warnings: Array<string>;
  /** The volumes have no present data that could be kept */
  isLost?: boolean;
}

export interface RestoreRequest {
  volumes: Array<string>;
  /** Use the latest backup up to this time (ISO 8601), or at least this old (`2h`) */
  at?: string;
  /** Use this line instead of the cluster's own */
  line?: string;
  /** Restore one volume into a new volume of this name */
  as?: string;
  node?: string;
  /** Use only the backups with these IDs, such as those of a confirmed plan. An ID may be shortened */
  backupIds?: Array<string>;
  /** Ignored. The cluster finds the last good backup by itself */
  goodBackupId?: string;
  /** Bring back the data that the last restore has replaced */
  undo?: boolean;
  /** With `undo`: bring back these volumes instead, which earlier restores have set aside */
  replacedVolumes?: Array<string>;
}

export interface RetriedOrders {
  hosts: Array<string>;
}

export interface RetryOrders {
  /** Defaults to every host name whose order has failed */
  host?: string;
}

export interface Rollout {
  service: string;
  /** The number of the current revision */
  number: number;
  /** The number of the revision that a rollback restored */
  restores?: number;
  /** The rollout's state. `waiting` means that the rollout is waiting for a manual promotion, or that it is `undecided`. Any rollout that failed and was not rolled back is `paused` */
  state: 'in-progress' | 'waiting' | 'completed' | 'rolling-back' | 'rolled-back' | 'paused';
  /** True while the rollout waits because the new version had errors that neither pass nor fail it */
  undecided?: boolean;
  message: string;
  /** The ID and the outcome */
  record: RolloutRecord;
  strategy?: 'canary' | 'blue-green';
  /** The new version's share while the traffic is split */
  percent?: number;
  /** With this in the header Enxame-Key, any client may send Enxame-Version */
  key?: string;
  /** The number of running tasks that use the current revision */
  updatedTasks: number;
  /** The number of running tasks that use other revisions */
  oldTasks: number;
  /** When the rollout started, in RFC 3339 format */
  startedAt?: string;
  /** When the current step ends, in RFC 3339 format */
  stepEndsAt?: string;
  /** The finished steps. After a rollback, these are the steps of the failed rollout */
  steps: Array<RolloutStep>;
  /** The step in progress, with its results so far */
  currentStep?: RolloutStep;
  /** After an undo or abort: warnings about the restored spec */
  warnings?: Array<string>;
}

export interface RolloutRecord {
  id: string;
  service: string;
  /** A write that leaves the task template as it is begins a `check` if the version is proven, and a `retry` if not */
  kind: 'create' | 'update' | 'retry' | 'check' | 'rollback';
  /** Every state but `running` is final. `untried` means that the service is scheduled, has 0 replicas, or is global and no node meets its constraints */
  state: 'running' | 'succeeded' | 'failed' | 'rolled-back' | 'superseded' | 'untried';
  /** Why the rollout did not succeed */
  reason?: string;
  /** What was not seen to work when it succeeded, such as a published port that no task had opened */
  unconfirmed?: Array<string>;
  /** For a success: its tasks passed a check, answered visitors, or only ran */
  evidence?: 'checked' | 'visited' | 'ran';
  failedTask?: FailedTask;
  /** Set while a canary or blue-green rollout stands still */
  waitsFor?: 'promotion' | 'verdict';
  /** The number of the revision that it replaces */
  from?: number;
  /** The number of the revision that it rolls out */
  to: number;
  /** Who began it: `root`, `token NAME` or `enxame` */
  author?: string;
  /** For a rollback: the ID of the rollout that it takes back */
  undoes?: string;
  /** The ID of the rollback that takes this rollout back */
  undoneBy?: string;
  /** In RFC 3339 format */
  startedAt: string;
  /** In RFC 3339 format */
  endedAt?: string;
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
  /** The route's name: SERVICE@enxame for an enxame.http route, or ROUTER@swarm for a Traefik router */
  name: string;
  /** One entry of the enxame.http label, or a Traefik rule. Empty if the rule cannot be read */
  rule: string;
  hosts: Array<string>;
  urls: Array<string>;
  /** The service whose labels define the route */
  service: string;
  serviceId: string;
  stack?: string;
  /** The route's state. `no-tasks`: the gateway returns 503 or makes requests wait. `closed`: the gateway returns 404. `refused`: the gateway does not serve the route */
  state: 'active' | 'no-tasks' | 'closed' | 'refused';
  /** The number of tasks that can handle the route's requests */
  tasks: number;
  /** Why no gateway listens on the route's port. `starting`: a gateway has not reported yet. `traefik`: the route is left to Traefik. Omitted if one listens */
  noGateway?: 'disabled' | 'starting' | 'down' | 'traefik';
  /** With `checkPortsOf`: the port that the gateway connects to, if a task does not listen there */
  closedPort?: number;
  certificates: Array<RouteCertificate>;
  errors: Array<string>;
  warnings: Array<string>;
}

export interface RouteCertificate {
  name: string;
  /** The certificate's source: `cluster`, `acme` or `secret`. Omitted if there is no certificate yet */
  issuer?: string;
  /** When the certificate expires, in RFC 3339 format */
  expiresAt?: string;
  error?: string;
}

export interface RouteList {
  items: Array<Route>;
  /** Problems with the gateways themselves. Empty for tokens limited to stacks */
  problems: Array<GatewayProblem>;
  /** True if the gateways have problems that a token limited to stacks may not see */
  hasHiddenProblems?: boolean;
  /** The number of services whose Traefik labels are ignored because Traefik label support is off */
  ignoredTraefikServices: number;
}

export interface RunCommand {
  command: Array<string>;
  /** Additional variables, as NAME=VALUE */
  env?: Array<string>;
  user?: string;
  /** Absent: the command gets pipes */
  terminal?: TerminalSize;
  /** Replaces the entrypoint. An empty string clears it */
  entrypoint?: string;
  /** Mount volumes as the service does, instead of read-only */
  write?: boolean;
  /** Run the current spec even if it is not proven. The default is the last version that worked */
  latest?: boolean;
}

export interface ScaleDecision {
  /** When the replica count changed, in ISO 8601 format */
  time: string;
  from: number;
  to: number;
  reason: string;
}

export interface ScaleTarget {
  metric: 'cpu' | 'memory' | 'requests' | 'url';
  /** The target value per task. A percentage for `cpu` and `memory` */
  target: number;
  /** The current value, in the same unit as the target. Omitted if there are no samples */
  current?: number;
}

export interface SecretComparison {
  /** Whether the data differs from the secret's stored content */
  changed: boolean;
}

export interface SecretContent {
  /** The data to compare with the secret, encoded in Base64 */
  data: string;
}

export interface ServiceFit {
  name: string;
  fits: boolean;
  /** The number of tasks that the service needs to run at the same time */
  wanted: number;
  placed: number;
  /** One possible placement of the tasks on the nodes */
  nodes: Array<NodeTasks>;
  reason?: string;
  /** Why each node cannot take the remaining tasks */
  details: Array<string>;
  /** The error that the spec's labels would cause if you deployed the spec */
  labelError?: string;
  /** The order is start-first, but the new task fits only once the only old one has stopped */
  stopsFirst?: boolean;
}

export interface ServiceLogLine {
  time: string;
  service: string;
  /** 0 for a task of a global service */
  slot: number;
  taskId: string;
  /** The node's host name */
  node: string;
  stream: 'stdout' | 'stderr';
  text: string;
}

export interface ServicePage {
  /** Pass this value as `after` to get the next page. Omitted on the last page */
  next?: string;
  /** The position in the change stream when this page was read. Pass it as `since` to /enxame/v1/changes */
  position: number;
  items: Array<ServiceSummary>;
}

export interface ServicePlan {
  /** Whether every step would be accepted */
  admitted: boolean;
  /** One entry for each step */
  objects: Array<PlannedObject>;
  /** The names of the admitted services that would run on a schedule */
  scheduled: Array<string>;
  /** Whether the tasks would fit on the nodes. Omitted if a step is refused, or if there are too many tasks to check */
  fit?: Fit;
}

export interface ServicePlanRequest {
  /** Specs in the format of POST /services/create, in the order of the writes. Each updates the service with its name, or creates it. Secrets and configs may be given by name alone */
  services: Array<Record<string, unknown>>;
  /** The names of services to remove before the writes */
  remove?: Array<string>;
  /** The names of services to remove after the writes */
  removeAfter?: Array<string>;
  /** Networks to create first, in the format of POST /networks/create */
  networks?: Array<Record<string, unknown>>;
  /** Secrets to create or replace first, without their content */
  secrets?: Array<PlannedPayload>;
  /** Configs to create or replace first, without their content */
  configs?: Array<PlannedPayload>;
}

export interface ServiceRequest {
  /** The spec in the format of POST /services/create. Secrets and configs may be given by name alone */
  spec: Record<string, unknown>;
  /** The services that must be up, or complete, first */
  after?: Array<Dependency>;
  /** Registry credentials in the format of X-Registry-Auth */
  registryAuth?: string;
}

export interface ServiceSummary {
  id: string;
  name: string;
  stack?: string;
  /** The service's image. Omitted for a plugin service */
  image?: string;
  mode: 'replicated' | 'global' | 'replicated-job' | 'global-job';
  labels: Record<string, string>;
  /** Whether the service runs on a schedule */
  isScheduled: boolean;
  /** Whether the autoscaler sets the number of replicas */
  isAutoscaled: boolean;
  /** True if a deployment has stopped the service */
  isStopped?: boolean;
  runningTasks: number;
  desiredTasks: number;
  /** The state of the latest update, as in Docker's UpdateStatus.State */
  rollout?: string;
  /** True if the latest update is a rollback that somebody asked for */
  isUndone?: boolean;
  /** When the service was last updated, in RFC 3339 format */
  updatedAt: string;
}

export interface SetAcme {
  /** The contact address for the ACME account */
  email: string;
  /** The URL of the CA's ACME directory. Defaults to Let's Encrypt */
  directory?: string;
  /** PEM certificates to trust when connecting to the ACME directory */
  ca?: string;
  /** The DNS server used to check host names, as IP[:PORT]. Defaults to the leader's DNS server */
  resolver?: string;
  /** The DNS provider for DNS-01 challenges, as a code from `lego dnshelp`, such as `cloudflare` */
  dnsProvider?: string;
  /** The DNS provider's environment variables. They cannot be read back */
  dnsCredentials?: Record<string, string>;
  /** The key ID for external account binding */
  eabKeyId?: string;
  /** The HMAC key for external account binding, in base64. It is used once and not stored */
  eabHmacKey?: string;
  /** Allows a CA that browsers may not trust to replace valid certificates. Without it, such a change returns 409 */
  replaceCertificates?: boolean;
}

export interface SetBackupTarget {
  /** s3:https://HOST/BUCKET, sftp:USER@HOST:/PATH, or a directory that all nodes share */
  address: string;
  /** For S3, lines of NAME=VALUE. For SFTP, a private SSH key */
  credentials?: string;
  /** The key of a target that already has backups */
  recoveryKey?: string;
}

export interface SetGatewayFailover {
  /** The DNS names whose A and AAAA records follow the healthy gateways */
  names?: Array<string>;
  /** The records' TTL. Default: 60 */
  ttlSeconds?: number;
  /** The absolute path of a program that every manager has */
  command?: string;
  /** A token for Cloudflare, instead of a command */
  cloudflareToken?: string;
}

export interface SetGrant {
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** Limit the tokens to these stacks */
  stacks?: Array<string>;
  /** Limit the tokens to the previews of these projects, beside the stacks */
  previewsOf?: Array<string>;
  /** `group:NAME` or `user:MAIL` */
  who: string;
}

export interface SetLoginProvider {
  /** The provider's issuer URL */
  issuer: string;
  clientId: string;
  /** Omit it for a public client */
  clientSecret?: string;
  /** The dashboard's host name */
  host: string;
  /** The scopes to ask for, separated by spaces */
  scope?: string;
  /** Default: groups */
  groupsClaim?: string;
  /** The CA of the provider's certificate, in PEM format */
  ca?: string;
}

export interface SkippedService {
  service: string;
  reason: string;
}

export interface SnapshotCopy {
  volume: string;
  /** The name of the volume that holds the copy */
  name: string;
  node: string;
  /** A reflink shares most of this space with the original */
  sizeBytes: number;
}

export interface SpecDifference {
  /** The field that changed, such as `Image`, `Env.LOG_LEVEL` or `UpdateConfig.Order` */
  field: string;
  /** The old value. Omitted if the field was added */
  before?: string;
  /** The new value. Omitted if the field was removed */
  after?: string;
}

export interface Stack {
  name: string;
  /** The number of services */
  services: number;
  /** The latest deployment */
  deployment?: DeploymentSummary;
}

export interface StackList {
  items: Array<Stack>;
}

export interface StackSnapshot {
  /** In RFC 3339 format */
  takenAt: string;
  /** The deployment whose data it has, which an undo can return to. See also changedBy */
  dataOf?: number;
  /** Deployments that had failed or been undone, and whose migrations it may have too */
  changedBy?: Array<number>;
  copies: Array<SnapshotCopy>;
}

export interface StackUndoPlan {
  /** The deployment that the stack would return to */
  target: DeploymentSummary;
  /** Pass it to the undo, so that it fails if the plan is out of date */
  basedOn: number;
  /** The same, for changes outside deployments */
  stateId?: string;
  /** False if the stack is already there */
  hasChanges: boolean;
  /** The snapshot that `withData` restores, if there is one */
  snapshot?: StackSnapshot;
  /** The services that stop while the data is replaced */
  stops: Array<string>;
  /** The images that a node or a public registry must have */
  images?: Array<NeededImage>;
  notes: Array<string>;
  /** The notes about downtime, lost routes and the like */
  consequences?: Array<string>;
  steps: Array<DeploymentStep>;
}

export interface StackUndoRequest {
  /** A description for the history */
  message?: string;
  /** Shown beside the author, such as anna@laptop. Not verified */
  client?: string;
  /** A unique value. Repeating a request with the same one returns the same deployment. A different request with it fails with 409 */
  requestId?: string;
  /** Fail with 409 unless this is the number of the stack's latest deployment */
  basedOn?: number;
  /** The plan's `stateId`. Fail with 409 if a service has changed since */
  stateId?: string;
  /** The deployment to return to. Default: the last different one that succeeded or, after an undo, the same one again */
  to?: number;
  /** Also restore the snapshot that has the data of that deployment. The replaced data is kept */
  withData?: boolean;
  /** Accept the release even if requests or checks fail, as for a maintenance page */
  allowErrors?: boolean;
}

export interface Standby {
  /** The volumes that are copied as of one instant */
  volumes: Array<string>;
  /** The node that has the volumes */
  home?: string;
  /** The node that has the standby */
  node?: string;
  /** `copying`: the first copy is being made. `needed`: the home is down or has lost the data */
  condition: 'ready' | 'copying' | 'late' | 'failing' | 'no-node' | 'needed';
  reason?: string;
  /** The services cannot run on the standby's node */
  isStranded?: boolean;
  /** The instant of the complete copy, if there is one */
  copiedAt?: string;
  ageSeconds?: number;
  /** Longer than the label says if the pauses require that */
  intervalSeconds?: number;
  /** How long the last round paused the services */
  pauseMs?: number;
  /** What the last round sent */
  sentBytes?: number;
  /** Whether it would take over by itself now. Omitted unless a service asks for that */
  isAutomatic?: boolean;
  /** It awaits its first copy, a copy of data that was replaced, or its lease */
  isCatchingUp?: boolean;
  /** Grows with each promotion */
  epoch?: number;
}

export interface StandbyList {
  standbys: Array<Standby>;
}

export interface Stats {
  id: string;
  name: string;
  /** The current resource use. Omitted if no node has reported it recently */
  current?: Usage;
  /** Past values, oldest first. Steps without data are omitted */
  history?: Array<UsagePoint>;
  /** Past values of a node's disk, oldest first */
  diskHistory?: Array<DiskPoint>;
  /** The traffic through the gateway in the last 10 to 20 seconds. Omitted for a service that has had no requests */
  traffic?: Traffic;
}

export interface StatsPage {
  /** Pass this value as `after` to get the next page. Omitted on the last page */
  next?: string;
  items: Array<Stats>;
  /** Why the configured Redis is not storing history */
  redisProblem?: string;
}

export interface Status {
  problems: Array<Finding>;
  /** Suggestions for making a working cluster safer */
  suggestions: Array<Finding>;
  /** The disk on which each responding node stores images and volumes */
  disks: Array<Disk>;
  /** The services whose tasks have crashed recently */
  restarts: Array<Restarts>;
}

export interface StepChange {
  /** Such as image or env LOG_LEVEL */
  field: string;
  change: 'added' | 'removed' | 'changed';
  /** Omitted for values that may be secret, and for roles below deployer */
  before?: string;
  after?: string;
  /** In an undo: the present value was set outside a deployment */
  overwrites?: boolean;
}

export interface StoredEvent {
  id: string;
  /** When it last happened, in RFC 3339 format */
  time: string;
  /** When the first of the folded repeats happened */
  firstTime: string;
  count: number;
  /** Such as service, task, job, node or problem */
  kind: string;
  name: string;
  level: 'info' | 'problem' | 'resolved';
  message: string;
  /** Who made the change. Omitted for the cluster's own work */
  author?: string;
  /** May contain log lines, so viewers do not get them */
  details?: Array<string>;
  service?: string;
  node?: string;
}

export interface Suggestion {
  text: string;
  /** A command to run */
  command?: string;
}

export interface SwarmCronjob {
  enabled: boolean;
  /** The time zone for schedules that do not specify one. Defaults to UTC */
  timezone?: string;
}

export interface TaskMove {
  /** The task's name, such as web.2 */
  task: string;
  /** The host name of the source node */
  from: string;
  /** The host name of the target node */
  to: string;
  reason: string;
  number: number;
  startedAt: string;
  state: 'moving' | 'done' | 'failed';
  error?: string;
}

export interface TaskPage {
  /** Pass this value as `after` to get the next page. Omitted on the last page */
  next?: string;
  /** The position in the change stream when this page was read. Pass it as `since` to /enxame/v1/changes */
  position: number;
  items: Array<TaskSummary>;
  /** The number of matching tasks. Returned only if `offset` is set */
  total?: number;
}

export interface TaskSummary {
  id: string;
  /** The task's name, which is also the name of its container */
  name: string;
  serviceId: string;
  /** The ID of the task's node. Omitted until the task is scheduled */
  nodeId?: string;
  containerId?: string;
  image?: string;
  /** Whether the task was created from an earlier version of its service's spec */
  outdated: boolean;
  state: 'new' | 'pending' | 'assigned' | 'accepted' | 'preparing' | 'ready' | 'starting' | 'running' | 'complete' | 'shutdown' | 'failed' | 'rejected' | 'remove' | 'orphaned';
  desiredState: 'new' | 'pending' | 'assigned' | 'accepted' | 'preparing' | 'ready' | 'starting' | 'running' | 'complete' | 'shutdown' | 'failed' | 'rejected' | 'remove' | 'orphaned';
  error?: string;
  /** When the task reached its current state, in RFC 3339 format */
  since: string;
}

export interface TerminalSize {
  rows: number;
  columns: number;
}

export interface Token {
  id: string;
  name: string;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  /** The stacks that access is limited to. Omitted if access covers the whole cluster */
  stacks?: Array<string>;
  /** When the token was created, in RFC 3339 format */
  createdAt: string;
  /** When the token expires, in RFC 3339 format. Omitted if it never expires */
  expiresAt?: string;
}

export interface TokenList {
  items: Array<Token>;
}

export interface Traefik {
  /** The service that the options were read from */
  service?: string;
  /** The options that routes depend on, named like Traefik's flags. Credentials are hidden */
  options: Record<string, string>;
  /** The routers as they are once Traefik's service is removed */
  routers: Array<TraefikRouter>;
  warnings: Array<string>;
}

export interface TraefikChange {
  /** Options to add or replace */
  set?: Record<string, string>;
  /** Options to remove, with all options below them */
  unset?: Array<string>;
}

export interface TraefikFile {
  /** The file's name, without its directory */
  name: string;
  text: string;
}

export interface TraefikImport {
  /** The name or ID of Traefik's service. By default, it is found by its image */
  service?: string;
  /** YAML, TOML and htpasswd files that are not Docker configs */
  files?: Array<TraefikFile>;
  /** Return the result without storing it */
  dryRun?: boolean;
  /** Store the result even if a site could lose its protection */
  force?: boolean;
}

export interface TraefikRouter {
  name: string;
  rule: string;
  /** The service whose labels define the router */
  service: string;
  /** `http`, `https` or both. Empty if the router has an error or only redirects to HTTPS */
  schemes: Array<string>;
  /** Why the router is not served */
  error?: string;
}

export interface Traffic {
  requestsPerSecond: number;
  /** The number of requests per second that got a 5xx status or no response */
  errorsPerSecond: number;
  openRequests: number;
  /** The 95th percentile of the time until the response headers arrive, in milliseconds. 0 if there were no requests */
  p95Ms: number;
  /** Past values, oldest first. Steps without data are omitted */
  history?: Array<RatesPoint>;
  /** The rates for each route with recent requests */
  routes: Array<NamedRates>;
  /** The rates for each revision with recent requests. Failed attempts are counted even if a retry succeeded */
  revisions: Array<NamedRates>;
}

export interface TrustRule {
  name: string;
  issuer: string;
  claims: Record<string, string>;
  role: 'viewer' | 'operator' | 'deployer' | 'admin';
  stacks?: Array<string>;
}

export interface Undo {
  volume: string;
  /** The volume that has the earlier data */
  fromVolume: string;
  restoredAt: string;
}

export interface UndoRequest {
  /** The number of the revision to roll back to. Defaults to the last revision that succeeded */
  to?: number;
}

export interface UnreachableNode {
  node: string;
  reason: string;
}

export interface UpdatePlan {
  /** What would happen, as sentences */
  effects: Array<string>;
  warnings: Array<string>;
  /** For a node: the warnings about services that will not run */
  outages?: Array<string>;
  /** For a node: the warnings about volumes that stay behind */
  volumesLeft?: Array<string>;
  differences: Array<SpecDifference>;
}

export interface UpdatePlanRequest {
  /** The new spec, in the format of POST /services/{id}/update */
  spec: Record<string, unknown>;
}

export interface UpdatedAcme {
  enabled: boolean;
  email?: string;
  directory?: string;
  resolver?: string;
  dnsProvider?: string;
  /** The URL of the terms of service that the account has accepted */
  termsOfService?: string;
  warnings: Array<string>;
}

export interface Usage {
  /** The CPU use, where 1 is one fully used CPU */
  cpus: number;
  memoryBytes: number;
  receivedBytesPerSecond: number;
  sentBytesPerSecond: number;
}

export interface UsagePoint {
  /** The CPU use, where 1 is one fully used CPU */
  cpus: number;
  memoryBytes: number;
  receivedBytesPerSecond: number;
  sentBytesPerSecond: number;
  /** The start of the step, in ISO 8601 format */
  time: string;
}

export interface VersionFigures {
  requests: number;
  /** The number of requests that got a 5xx status or no response */
  errors: number;
  /** The 95th percentile of the time until a response starts, in milliseconds */
  p95Ms?: number;
}

export interface Volume {
  name: string;
  /** The host name of the node that has the volume */
  node: string;
  driver: string;
  /** The volume's size in bytes. Omitted for NFS and plugin volumes, and if the node is unreachable */
  sizeBytes?: number;
  /** The service slots (such as db.1) and containers that use the volume */
  usedBy: Array<string>;
}

export interface VolumeBackup {
  /** The instant that the backup shows */
  at: string;
  kind: 'files' | 'command';
  sizeBytes: number;
  /** How much the backup added to the target */
  addedBytes: number;
  /** How long the containers were paused */
  pauseMs: number;
  /** restic's ID of the snapshot */
  id: string;
  volume: string;
  image?: string;
  /** Retention does not remove it */
  isKept?: boolean;
  /** Retention works inside one line. It begins with the ID of the cluster that wrote it */
  line: string;
  /** The machine that made the backup */
  host?: string;
  /** In a list: the result of its last drill, if it is among the last ten that had one */
  drill?: 'healthy' | 'restored' | 'failed';
}

export interface VolumeBackupList {
  /** Complete backups, oldest first */
  backups: Array<VolumeBackup>;
}

export interface VolumeBackupState {
  volume: string;
  services: Array<string>;
  node?: string;
  isPinned: boolean;
  schedule?: string;
  nextAt?: string;
  isLate: boolean;
  /** Whether the target can give the volume back, or else the most serious reason why that is not sure */
  protection?: 'protected' | 'pending' | 'unscheduled' | 'read-only' | 'no-target' | 'replaced' | 'collapsed' | 'vanished' | 'damaged' | 'failed' | 'unknown' | 'future' | 'missing' | 'late' | 'drill-failed';
  /** A sign that data was lost. No backup is removed meanwhile */
  doubt?: string;
  /** The newest good backup that the cluster knows of */
  restorable?: Restorable;
  running?: 'backup' | 'drill' | 'restore';
  lastBackup?: BackupSummary;
  /** Set if the latest attempt failed */
  failure?: BackupFailure;
  lastDrill?: Drill;
  /** The services whose scheduled drills test the volume */
  drillServices?: Array<string>;
  /** The last restore has replaced data, which was kept */
  hasReplacedData?: boolean;
}

export interface VolumeBackupStateList {
  hasTarget: boolean;
  volumes: Array<VolumeBackupState>;
}

export interface VolumeCopy {
  node: string;
  /** The disk space used, up to a minute ago. Omitted if the node did not answer in time */
  sizeBytes?: number;
}

export interface VolumeData {
  copies: Array<DataCopy>;
  standby?: Promotable;
  /** The newest good backup */
  backup?: Restorable;
  /** Why the target could not be read. `backup` is then the last one known */
  targetError?: string;
  /** The backup that the volume's last restore used. Empty after an undo */
  restoredBackupId?: string;
  /** If no current copy can be reached: other nodes that have files in a volume of this name */
  otherNodes?: Array<string>;
  /** The volumes that must be on the same node as this one, and are now */
  together?: Array<string>;
}

export interface VolumeFault {
  /** The node on which a task waits for the volume */
  node: string;
  /** Where the volume was moved to, if the node has only the old copy. Omitted if the volume is missing */
  movedTo?: string;
}

export interface VolumeHome {
  volume: string;
  /** The node that has the volume. Omitted until its first task is placed */
  node?: string;
  isPinned: boolean;
  /** Whether a task has used the volume on that node */
  hasData: boolean;
  /** The services that mount the volume */
  services: Array<string>;
  /** The separate directories of a volume that is split over several nodes. Otherwise empty */
  copies: Array<VolumeCopy>;
  fault?: VolumeFault;
  /** The newest good backup that the cluster knows of */
  backup?: Restorable;
  /** The standby, if it has a complete copy */
  standby?: Promotable;
}

export interface VolumeHomeList {
  homes: Array<VolumeHome>;
  /** The services whose replicas have anonymous volumes, including an image's VOLUME */
  withAnonymousVolumes: Array<string>;
  /** Where their running tasks mount those volumes, if their nodes report it */
  anonymousPaths?: Array<AnonymousPaths>;
}

export interface VolumeList {
  volumes: Array<Volume>;
  /** The nodes that could not be reached. For these nodes, only service volumes are listed */
  unreachable: Array<UnreachableNode>;
}

export interface VolumeLocation {
  volume: string;
  service: string;
  slot: number;
  /** The node that has the data */
  node: string;
  /** Another node on which the slot has run, using a separate volume with the same name */
  standIn?: string;
  /** Whether the slot currently runs on the `standIn` node */
  isDisplaced: boolean;
}

export interface VolumeLocationList {
  locations: Array<VolumeLocation>;
}

export interface VolumeOperation {
  /** For a drill: the service that it tests */
  service?: string;
  id: string;
  kind: 'backup' | 'drill' | 'restore';
  volumes: Array<string>;
  state: 'waiting' | 'running' | 'swapping' | 'done' | 'failed';
  error?: string;
  /** Such as `data-damaged` or `not-found` */
  errorCode?: string;
  backups: Array<BackupResult>;
  drill?: Drill;
  /** For a restore: the time of each volume's backup */
  restoredFrom: Array<string>;
  /** The new names of the volumes that a restore has replaced */
  replacedVolumes: Array<string>;
  /** After a restore: the tasks that do not run yet, each with its state */
  waitingTasks: Array<string>;
  /** One of these tasks will not start without help */
  needsUser: boolean;
  /** After a restore: the tasks that have failed since */
  failedTasks?: Array<string>;
  /** After a restore: whether any task should run on the data now */
  hasTasks?: boolean;
  /** After a restore: the IDs of the tasks that run on the data */
  runningTasks?: Array<string>;
  /** After a restore: how long the tasks must run, which is the longest monitor time of their services */
  monitorMs?: number;
  /** The node of a restore */
  node?: string;
  /** After a restore: how to go back to the earlier data */
  undoCommand?: string;
}

export interface WaitingTask {
  name: string;
  state: string;
  error?: string;
  /** True if the task waits until somebody does what `error` says */
  needsUser?: boolean;
}

export interface Operations {
  /** Show what a test of a destination would do */
  planAlertTest: {
    request: {
      params: {
        name: string;
      };
    };
    response: ActionPlan;
  };
  /** Send a test message from this manager */
  testAlertDestination: {
    request: {
      params: {
        name: string;
      };
    };
    response: AlertTest;
  };
  /** Remove a destination and its undelivered messages */
  removeAlertDestination: {
    request: {
      params: {
        name: string;
      };
    };
    response: void;
  };
  /** Show what adding a destination would do. Changes nothing */
  planAlertDestination: {
    request: {
      body: AddAlertDestination;
    };
    response: ActionPlan;
  };
  /** Add a destination for alerts */
  addAlertDestination: {
    request: {
      body: AddAlertDestination;
    };
    response: AddedAlertDestination;
  };
  /** Show what a mute would hold back */
  planAlertMute: {
    request: {
      query?: {
        /** A service, stack, node or destination, as NAME or KIND:NAME, or an open alert's key. The default is all alerts */
        target?: string;
      };
    };
    response: ActionPlan;
  };
  /** Hold back alerts for a while */
  muteAlerts: {
    request: {
      body: MuteAlerts;
    };
    response: AlertMute;
  };
  /** Show what was sent about a lost quorum, so that another manager does not repeat it */
  getQuorumAlerts: {
    request: object;
    response: QuorumAlerts;
  };
  /** List open alerts, destinations and mutes */
  listAlerts: {
    request: object;
    response: AlertList;
  };
  /** List changes and refused requests, newest first */
  listAudit: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** The `next` value from the previous page */
        after?: string;
        /** Return only requests made with the named token */
        token?: string;
      };
    };
    response: AuditPage;
  };
  /** List autoscaled services with their load and recent scaling changes */
  listAutoscaling: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** The `next` value from the previous page */
        after?: string;
        /** Return only the service with this name or ID */
        service?: string;
        /** Return only services in these stacks */
        stack?: Array<string>;
      };
    };
    response: AutoscalingPage;
  };
  /** Record a backup that "enxame backup --to" has stored */
  recordBackup: {
    request: object;
    response: void;
  };
  /** Start a backup of the cluster's state and images to the target */
  requestStateBackup: {
    request: object;
    response: void;
  };
  /** Check the repository of the cluster's state, or of a volume, for damage now */
  checkBackups: {
    request: {
      body: CheckBackups;
    };
    response: RepositoryCheck;
  };
  /** Show the recovery key */
  revealRecoveryKey: {
    request: object;
    response: RecoveryKey;
  };
  /** List the lines of backups of the cluster's state, or of a volume */
  listBackupLines: {
    request: {
      query?: {
        /** Default: the cluster's state and images */
        volume?: string;
      };
    };
    response: BackupLineList;
  };
  /** Remove old lines or single backups from the target */
  removeBackups: {
    request: {
      body: RemoveBackups;
    };
    response: RemovedBackupList;
  };
  /** End a restore of the cluster: let the restored node run tasks, and resume backups */
  finishClusterRestore: {
    request: {
      params: {
        node: string;
      };
    };
    response: void;
  };
  /** Stop backing up, and forget the credentials and the recovery key. No backup is deleted */
  removeBackupTarget: {
    request: object;
    response: void;
  };
  /** Show the backup target and the last backup of the cluster's state */
  getBackupTarget: {
    request: object;
    response: BackupTargetStatus;
  };
  /** Test a backup target, and store backups there from now on */
  setBackupTarget: {
    request: {
      body: SetBackupTarget;
    };
    response: NewBackupTarget;
  };
  /** Download the cluster's state, including its keys */
  downloadBackup: {
    request: object;
    line: Record<string, unknown>;
  };
  /** Stream changes to services, tasks, nodes and rollouts */
  watchChanges: {
    request: {
      query?: {
        /** Stream changes after this position, taken from a list response or an earlier line of the stream. Defaults to the current position */
        since?: number;
        /** The types of object to report. Defaults to all types */
        type?: Array<'service' | 'task' | 'node' | 'rollout'>;
      };
    };
    line: ChangeBatch;
  };
  /** Stop a scheduled service's runs in progress, record them as failed, and return them */
  cancelCronRuns: {
    request: {
      params: {
        service: string;
      };
    };
    response: CronRunList;
  };
  /** Pause a service's schedule. Runs in progress continue */
  pauseCronJob: {
    request: {
      params: {
        service: string;
      };
    };
    response: CronJob;
  };
  /** Resume a service's schedule from now on */
  resumeCronJob: {
    request: {
      params: {
        service: string;
      };
    };
    response: CronJob;
  };
  /** Show what running a scheduled service now would do */
  planCronRun: {
    request: {
      params: {
        service: string;
      };
    };
    response: ActionPlan;
  };
  /** List a scheduled service's runs, including skipped runs */
  listCronRuns: {
    request: {
      params: {
        service: string;
      };
    };
    response: CronRunList;
  };
  /** Run a scheduled service now. Returns 409 if the service's overlap policy forbids the run */
  runCronJob: {
    request: {
      params: {
        service: string;
      };
    };
    response: CronRun;
  };
  /** List the next times that match a cron expression */
  listCronTimes: {
    request: {
      query: {
        expression: string;
        timezone?: string;
        /** Start after this ISO 8601 time. Defaults to now */
        from?: string;
        /** The number of times to return. Defaults to 5 */
        count?: number;
      };
    };
    response: CronTimes;
  };
  /** Turn support for swarm-cronjob's labels on or off */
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
  /** Read one hour of the history as it is stored */
  getEventHour: {
    request: {
      params: {
        hour: string;
      };
    };
    response: EventHour;
  };
  /** List the hours in this manager's copy of the history */
  listEventHours: {
    request: {
      query?: {
        /** The caller is a manager with events that this one should fetch */
        hasNews?: boolean;
      };
    };
    response: EventHours;
  };
  /** List the events and problems of the last 30 days, with repeats folded */
  listEvents: {
    request: {
      query?: {
        /** RFC 3339. The default is 24 hours before `until` */
        since?: string;
        /** RFC 3339. The default is now */
        until?: string;
        /** The name of a service or stack, which may have been removed */
        service?: string;
        /** Only failures, problems and their resolution */
        problems?: boolean;
        /** The default is 500 */
        limit?: number;
      };
    };
    response: EventList;
  };
  /** List the features that need a minimum Enxame version on every manager */
  listFeatures: {
    request: object;
    response: FeatureList;
  };
  /** Retry failed certificate orders now */
  retryOrders: {
    request: {
      body: RetryOrders;
    };
    response: RetriedOrders;
  };
  /** Turn off ACME and forget its account. Issued certificates are served until they expire */
  removeAcme: {
    request: object;
    response: void;
  };
  /** Show whether certificates are ordered through ACME, and from which CA */
  getAcme: {
    request: object;
    response: Acme;
  };
  /** Turn on ACME or replace its settings, and retry failed certificate orders. By making this request, you accept the CA's terms of service */
  setAcme: {
    request: {
      body: SetAcme;
    };
    response: UpdatedAcme;
  };
  /** Get the certificate of the cluster's gateway CA */
  getGatewayCa: {
    request: {
      query?: {
        /** Limit the certificate to these domains and the names below them */
        domain?: Array<string>;
      };
    };
    response: GatewayCa;
  };
  /** Import a certificate from another ACME client, to serve it until it is renewed */
  importCertificate: {
    request: {
      body: ImportCertificate;
    };
    response: ImportedCertificate;
  };
  /** Check that this manager can use a provider and probe the gateways. Changes nothing */
  checkGatewayFailover: {
    request: {
      body: SetGatewayFailover;
    };
    response: ManagerCheck;
  };
  /** Check that every manager could publish the gateways, and publish them again */
  testGatewayFailover: {
    request: object;
    response: GatewayFailover;
  };
  /** Stop publishing the healthy gateways. The records stay as they are */
  removeGatewayFailover: {
    request: object;
    response: void;
  };
  /** Show which gateways are published */
  getGatewayFailover: {
    request: object;
    response: GatewayFailover;
  };
  /** Keep the healthy gateways published. Waits for the first result */
  setGatewayFailover: {
    request: {
      body: SetGatewayFailover;
    };
    response: GatewayFailover;
  };
  /** Get the options that the cluster keeps from Traefik's configuration */
  getTraefik: {
    request: object;
    response: Traefik;
  };
  /** Change the options that the cluster keeps from Traefik's configuration */
  updateTraefik: {
    request: {
      body: TraefikChange;
    };
    response: Traefik;
  };
  /** Read Traefik's configuration, and keep the options that routes depend on */
  importTraefik: {
    request: {
      body: TraefikImport;
    };
    response: Traefik;
  };
  /** Get the gateway's settings */
  getGateway: {
    request: object;
    response: Gateway;
  };
  /** Change the gateway's settings. Omitted settings keep their values */
  updateGateway: {
    request: {
      body: GatewayChange;
    };
    response: Gateway;
  };
  /** Create a single-use login link for the dashboard */
  createLoginLink: {
    request: {
      body: CreateLoginLink;
    };
    response: LoginLink;
  };
  /** Remove a grant, and the tokens that came from it */
  removeGrant: {
    request: {
      query: {
        who: string;
      };
    };
    response: Logins;
  };
  /** Give a group or a user a role, or replace theirs */
  setGrant: {
    request: {
      body: SetGrant;
    };
    response: Logins;
  };
  /** End people's logins. Sites with a login then admit nobody. The grants stay */
  removeLoginProvider: {
    request: object;
    response: Logins;
  };
  /** Let people log in through an OpenID provider. Ends the logins that exist */
  setLoginProvider: {
    request: {
      body: SetLoginProvider;
    };
    response: Logins;
  };
  /** Remove a trust rule, and the tokens that came from it */
  removeTrustRule: {
    request: {
      params: {
        name: string;
      };
    };
    response: Logins;
  };
  /** Let a pipeline's jobs log in with the tokens of their issuer */
  addTrustRule: {
    request: {
      body: AddTrustRule;
    };
    response: Logins;
  };
  /** Show the provider for people, their grants, and the trust rules for jobs */
  getLogins: {
    request: object;
    response: Logins;
  };
  /** Search the logs of a service or stack, including those of ended tasks and removed services */
  searchLogs: {
    request: {
      params: {
        name: string;
      };
      query?: {
        /** Only lines after this RFC 3339 time */
        since?: string;
        /** Only lines before this RFC 3339 time */
        until?: string;
        /** Only lines that contain this text, of 500 characters at most */
        grep?: string;
        /** Match `grep` in upper and lower case */
        ignoreCase?: boolean;
        /** Also this many lines of the same task before and after each match */
        context?: number;
        /** Only the last lines that match */
        tail?: number;
        /** Keep sending new lines */
        follow?: boolean;
      };
    };
    line: LogSearchBatch;
  };
  /** List the images of services that only this node has, and that a drain would not copy */
  listLastImages: {
    request: {
      params: {
        node: string;
      };
    };
    response: LastImageList;
  };
  /** Show what a drain or new labels would do to a node's tasks. Changes nothing */
  planNodeUpdate: {
    request: {
      params: {
        node: string;
      };
      body: NodePlanRequest;
    };
    response: ActionPlan;
  };
  /** List nodes, ordered by ID */
  listNodes: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** The `next` value from the previous page */
        after?: string;
        /** Return only nodes whose host name contains this text */
        name?: string;
        role?: 'manager' | 'worker';
        state?: 'unknown' | 'down' | 'ready' | 'disconnected';
        availability?: 'active' | 'pause' | 'drain';
        /** Filter by label, as KEY or KEY=VALUE. If repeated, all labels must match */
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
  /** Check whether the given services' tasks would fit on the nodes. Changes nothing */
  checkPlacement: {
    request: {
      body: FitRequest;
    };
    response: Fit;
  };
  /** Allow no more previews of a project. Refused while it has any */
  removePreviewPolicy: {
    request: {
      params: {
        project: string;
      };
    };
    response: void;
  };
  /** Allow previews of a project, or replace its policy. Existing previews keep theirs */
  setPreviewPolicy: {
    request: {
      params: {
        project: string;
      };
      body: PreviewPolicy;
    };
    response: void;
  };
  /** Renew a preview's lifetime, and start the copy of its data unless it has one. Deploy once its state is open */
  preparePreview: {
    request: {
      params: {
        project: string;
        name: string;
      };
      body: PreviewRequest;
    };
    response: Preview;
  };
  /** Start to replace a preview's data with a fresh copy. Its last deployment is then repeated */
  resetPreview: {
    request: {
      params: {
        project: string;
        name: string;
      };
    };
    response: Preview;
  };
  /** Start to remove a preview with all that it owns */
  removePreview: {
    request: {
      params: {
        project: string;
        name: string;
      };
    };
    response: void;
  };
  /** Get a preview */
  getPreview: {
    request: {
      params: {
        project: string;
        name: string;
      };
    };
    response: Preview;
  };
  /** Create an empty preview unless it exists, so that its stack can be planned and built */
  reservePreview: {
    request: {
      params: {
        project: string;
        name: string;
      };
      body: PreviewRequest;
    };
    response: Preview;
  };
  /** List the previews, and the projects that may have some */
  listPreviews: {
    request: object;
    response: PreviewList;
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
  /** Show whether automatic rebalancing is on, and list the latest task moves */
  getRebalance: {
    request: object;
    response: RebalanceStatus;
  };
  /** Start moving tasks until they are spread evenly */
  startRebalance: {
    request: object;
    response: RebalanceStatus;
  };
  /** Get the outcome of the rollout whose ID a write returned in the header Enxame-Rollout */
  getRolloutRecord: {
    request: {
      params: {
        id: string;
      };
      query?: {
        /** Wait up to this many seconds for the rollout to end */
        wait?: number;
      };
    };
    response: RolloutRecord;
  };
  /** List the gateway's routes with their certificates and errors */
  listRoutes: {
    request: {
      query?: {
        /** Return only the routes of the service with this name or ID */
        service?: string;
        /** Return only routes with errors */
        failing?: boolean;
        /** Ask the tasks of this stack whether they listen on the ports of their routes */
        checkPortsOf?: string;
      };
    };
    response: RouteList;
  };
  /** Check whether the given data differs from a secret's content. Changes nothing */
  compareSecret: {
    request: {
      params: {
        name: string;
      };
      body: SecretContent;
    };
    response: SecretComparison;
  };
  /** Run a command in a running task, over an upgraded connection */
  execCommand: {
    request: {
      params: {
        id: string;
      };
      body: ExecCommand;
    };
    response: void;
  };
  /** Connect to a TCP port of a running task, over an upgraded connection */
  forwardPort: {
    request: {
      params: {
        id: string;
      };
      body: ForwardPort;
    };
    response: void;
  };
  /** Run a command in a new task, over an upgraded connection */
  runCommand: {
    request: {
      params: {
        id: string;
      };
      body: RunCommand;
    };
    response: void;
  };
  /** Explain why a service is not running as its spec describes */
  explainService: {
    request: {
      params: {
        id: string;
      };
    };
    response: Explanation;
  };
  /** List a service's last ten revisions */
  listServiceHistory: {
    request: {
      params: {
        service: string;
      };
    };
    response: History;
  };
  /** Show what an update of a service would do. Changes nothing */
  planServiceUpdate: {
    request: {
      params: {
        service: string;
      };
      body: UpdatePlanRequest;
    };
    response: UpdatePlan;
  };
  /** Show what aborting an unfinished update would do */
  planRolloutAbort: {
    request: {
      params: {
        service: string;
      };
      query?: {
        /** Fail with 409 unless this is the latest rollout */
        id?: string;
      };
    };
    response: UpdatePlan;
  };
  /** Roll back an unfinished update */
  abortRollout: {
    request: {
      params: {
        service: string;
      };
      query?: {
        /** Fail with 409 unless this is the latest rollout */
        id?: string;
      };
    };
    response: Rollout;
  };
  /** Show what promoting the new version would do */
  planRolloutPromotion: {
    request: {
      params: {
        service: string;
      };
      query?: {
        /** Fail with 409 unless this is the latest rollout */
        id?: string;
      };
    };
    response: UpdatePlan;
  };
  /** Promote the new version in a canary or blue-green rollout */
  promoteRollout: {
    request: {
      params: {
        service: string;
      };
      query?: {
        /** Fail with 409 unless this is the latest rollout */
        id?: string;
      };
    };
    response: Rollout;
  };
  /** Show what a rollback to an earlier revision would do */
  planRolloutUndo: {
    request: {
      params: {
        service: string;
      };
      query?: {
        /** The number of the revision to roll back to. Defaults to the last revision that succeeded */
        to?: number;
      };
    };
    response: UpdatePlan;
  };
  /** Roll back a service to an earlier revision from its history */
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
  /** Check whether the cluster would accept a set of services from the caller. Changes nothing */
  planServices: {
    request: {
      body: ServicePlanRequest;
    };
    response: ServicePlan;
  };
  /** List services, ordered by ID */
  listServices: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** The `next` value from the previous page */
        after?: string;
        /** Return only services whose name contains this text */
        name?: string;
        stack?: string;
        mode?: 'replicated' | 'global' | 'replicated-job' | 'global-job';
        /** Filter by label, as KEY or KEY=VALUE. If repeated, all labels must match */
        label?: Array<string>;
      };
    };
    response: ServicePage;
  };
  /** Show what cancelling a deployment would do */
  planDeploymentCancel: {
    request: {
      params: {
        stack: string;
        number: string;
      };
    };
    response: ActionPlan;
  };
  /** Cancel a deployment. Updates in progress are rolled back, and finished ones stay */
  cancelDeployment: {
    request: {
      params: {
        stack: string;
        number: string;
      };
      body: CancelRequest;
    };
    response: Deployment;
  };
  /** Get a deployment by its number, or "latest", and optionally wait for its outcome */
  getDeployment: {
    request: {
      params: {
        stack: string;
        number: string;
      };
      query?: {
        /** Wait up to this many seconds while the state is running */
        wait?: number;
        /** With `wait`: wait until the deployment has a later version than this one instead */
        version?: number;
        /** Ignored. The CLI of 0.9.0 sends it */
        probe?: boolean;
      };
    };
    response: Deployment;
  };
  /** List a stack's last deployments */
  listDeployments: {
    request: {
      params: {
        stack: string;
      };
    };
    response: DeploymentList;
  };
  /** Start a deployment, which the cluster carries out. Fails with 409 while another one is running */
  createDeployment: {
    request: {
      params: {
        stack: string;
      };
      body: DeploymentRequest;
    };
    response: Deployment;
  };
  /** Show what an undo would change */
  planStackUndo: {
    request: {
      params: {
        stack: string;
      };
      query?: {
        /** The deployment to return to. Default: the last different one that succeeded or, after an undo, the same one again */
        to?: number;
        /** Also restore the snapshot that has the data of that deployment. The replaced data is kept */
        withData?: boolean;
      };
    };
    response: StackUndoPlan;
  };
  /** Start a deployment that returns the stack to an earlier one. Jobs do not run again */
  undoStack: {
    request: {
      params: {
        stack: string;
      };
      body: StackUndoRequest;
    };
    response: Deployment;
  };
  /** List the stacks with their latest deployments */
  listStacks: {
    request: object;
    response: StackList;
  };
  /** Get the CPU, memory and network use of nodes, services or tasks, and the request rates of services */
  getStats: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** The `next` value from the previous page */
        after?: string;
        /** The kind of object to list. Defaults to `services`. `cluster` returns one item with the traffic of all services */
        of?: 'nodes' | 'services' | 'tasks' | 'cluster';
        /** Return only the node, service or task with this name or ID */
        id?: string;
        /** The name or ID of a service. Listing tasks requires either `service` or `id` */
        service?: string;
        /** Return only services and tasks in these stacks */
        stack?: Array<string>;
        /** Include history for the last hour in 10-second steps, or for the last day in one-minute steps. Requires `id` or `of=cluster` */
        history?: 'hour' | 'day';
      };
    };
    response: StatsPage;
  };
  /** List the part of the status that only the leader knows, such as failing requests */
  getObservations: {
    request: object;
    response: Observations;
  };
  /** List the cluster's problems with their causes and fixes */
  getStatus: {
    request: object;
    response: Status;
  };
  /** List tasks, ordered by ID */
  listTasks: {
    request: {
      query?: {
        /** Page size. Default: 100 */
        limit?: number;
        /** The `next` value from the previous page */
        after?: string;
        /** Return only tasks of the service with this name or ID */
        service?: string;
        /** Return only tasks on the node with this name or ID */
        node?: string;
        stack?: string;
        state?: 'new' | 'pending' | 'assigned' | 'accepted' | 'preparing' | 'ready' | 'starting' | 'running' | 'complete' | 'shutdown' | 'failed' | 'rejected' | 'remove' | 'orphaned';
        desiredState?: 'new' | 'pending' | 'assigned' | 'accepted' | 'preparing' | 'ready' | 'starting' | 'running' | 'complete' | 'shutdown' | 'failed' | 'rejected' | 'remove' | 'orphaned';
        /** If true, return only tasks that have ended. If false, return only tasks that have not ended */
        ended?: boolean;
        /** Return only tasks whose name, state or node name contains this text. The search is case-insensitive */
        search?: string;
        /** The number of tasks to skip. With `offset`, tasks are ordered by name instead of ID. Ended tasks come last, most recently ended first. Requires `service` or `node` */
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
  /** List pinned and backed-up volumes, with their latest backup and drill */
  listVolumeBackupStates: {
    request: object;
    response: VolumeBackupStateList;
  };
  /** Make all tasks use one node's copy of a pinned volume. No data is copied or deleted */
  setVolumeHome: {
    request: {
      params: {
        name: string;
      };
      body: HomeRequest;
    };
    response: void;
  };
  /** List the local volumes of services, each with its node */
  listVolumeHomes: {
    request: object;
    response: VolumeHomeList;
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
  /** List which node holds the local volumes of each service replica */
  listVolumeLocations: {
    request: object;
    response: VolumeLocationList;
  };
  /** Get the state of a backup, drill or restore, until an hour after its end */
  getVolumeOperation: {
    request: {
      params: {
        id: string;
      };
    };
    response: VolumeOperation;
  };
  /** Show what a restore would do */
  planVolumeRestore: {
    request: {
      body: RestoreRequest;
    };
    response: RestorePlan;
  };
  /** Start restoring volumes. Their present data is kept under other names */
  restoreVolumes: {
    request: {
      body: RestoreRequest;
    };
    response: VolumeOperation;
  };
  /** List the standby copies of volumes, with their nodes and ages */
  listVolumeStandbys: {
    request: object;
    response: StandbyList;
  };
  /** Get a file out of a backup, or a directory as a tar archive. If reading fails, the connection is cut */
  getBackupFile: {
    request: {
      params: {
        name: string;
      };
      query: {
        /** From the top of the volume */
        path: string;
        /** The ID of the backup, which may be shortened. By default, the latest */
        id?: string;
        /** Use the latest backup up to this time (ISO 8601), or at least this old (`2h`) */
        at?: string;
      };
    };
    response: void;
  };
  /** Show what a backup of a volume would do */
  planVolumeBackup: {
    request: {
      params: {
        name: string;
      };
    };
    response: ActionPlan;
  };
  /** Start a backup of a volume and of the volumes that belong with it */
  backUpVolume: {
    request: {
      params: {
        name: string;
      };
      query?: {
        /** The present data is right although it looks like a loss, so that old backups may expire again */
        accept?: boolean;
      };
    };
    response: VolumeOperation;
  };
  /** Keep a backup for good, or let it expire again. Either gives it a new ID */
  keepVolumeBackup: {
    request: {
      params: {
        name: string;
        id: string;
      };
      body: KeepRequest;
    };
    response: VolumeBackup;
  };
  /** Read a volume's backups from the backup target */
  listVolumeBackups: {
    request: {
      params: {
        name: string;
      };
    };
    response: VolumeBackupList;
  };
  /** Find a volume's copies on the nodes and its newest good backup */
  getVolumeData: {
    request: {
      params: {
        name: string;
      };
    };
    response: VolumeData;
  };
  /** Start a test of a volume's latest backup */
  drillVolume: {
    request: {
      params: {
        name: string;
      };
      query?: {
        /** The service to start, if several mount the volume */
        service?: string;
      };
    };
    response: VolumeOperation;
  };
  /** Get a snapshot of a volume as a tar archive. If reading fails, the connection is cut */
  exportVolume: {
    request: {
      params: {
        name: string;
      };
      query?: {
        /** Required if several nodes have the volume */
        node?: string;
      };
    };
    response: void;
  };
  /** Check an import before sending its archive */
  planVolumeImport: {
    request: {
      params: {
        name: string;
      };
      query?: {
        /** The host name or ID of the node that gets the data. By default, the node that has the volume */
        node?: string;
        /** Placement constraints for the node of a new volume */
        constraint?: Array<string>;
        /** The stack to name in the labels of the volume */
        stack?: string;
        /** Required if the volume has files. They are kept under another name */
        replace?: boolean;
      };
    };
    response: ImportPlan;
  };
  /** Fill a volume from the tar archive in the request body, which may be compressed with gzip or zstd */
  importVolume: {
    request: {
      params: {
        name: string;
      };
      query?: {
        /** The host name or ID of the node that gets the data. By default, the node that has the volume */
        node?: string;
        /** Placement constraints for the node of a new volume */
        constraint?: Array<string>;
        /** The stack to name in the labels of the volume */
        stack?: string;
        /** Required if the volume has files. They are kept under another name */
        replace?: boolean;
      };
    };
    line: ImportProgress;
  };
  /** Cancel a volume move. The tasks restart on the source node */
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
  /** Cancel a volume's unfinished backups, drills and restores */
  cancelVolumeOperations: {
    request: {
      params: {
        name: string;
      };
    };
    response: void;
  };
  /** Show what promoting a volume's standby would move and lose */
  planVolumePromotion: {
    request: {
      params: {
        name: string;
      };
    };
    response: PromotionPlan;
  };
  /** Cancel the promotion of a volume's standby. The volume keeps its home */
  cancelVolumePromotion: {
    request: {
      params: {
        name: string;
      };
    };
    response: void;
  };
  /** Get the progress of a volume's latest promotion */
  getVolumePromotion: {
    request: {
      params: {
        name: string;
      };
    };
    response: Promotion;
  };
  /** Start making a volume's standby its home, with all volumes and services that share it */
  promoteVolume: {
    request: {
      params: {
        name: string;
      };
      body: PromotionRequest;
    };
    response: Promotion;
  };
  /** Check the removal of a volume, and show what it would lose */
  planVolumeRemoval: {
    request: {
      params: {
        name: string;
      };
      query?: {
        /** Required if several nodes have a volume of this name */
        node?: string;
      };
    };
    response: RemovalPlan;
  };
  /** Remove a volume, or a copy that Enxame has kept, with its data. A volume in use is refused */
  removeVolume: {
    request: {
      params: {
        name: string;
      };
      query?: {
        /** Required if several nodes have a volume of this name */
        node?: string;
      };
    };
    response: void;
  };
  /** List the volumes on all nodes */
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
  planAlertTest: ['GET', '/enxame/v1/alerts/destinations/{name}/test/plan'],
  testAlertDestination: ['POST', '/enxame/v1/alerts/destinations/{name}/test'],
  removeAlertDestination: ['DELETE', '/enxame/v1/alerts/destinations/{name}'],
  planAlertDestination: ['POST', '/enxame/v1/alerts/destinations/plan'],
  addAlertDestination: ['POST', '/enxame/v1/alerts/destinations'],
  planAlertMute: ['GET', '/enxame/v1/alerts/mute/plan'],
  muteAlerts: ['POST', '/enxame/v1/alerts/mute'],
  getQuorumAlerts: ['GET', '/enxame/v1/alerts/quorum'],
  listAlerts: ['GET', '/enxame/v1/alerts'],
  listAudit: ['GET', '/enxame/v1/audit'],
  listAutoscaling: ['GET', '/enxame/v1/autoscaling'],
  recordBackup: ['POST', '/enxame/v1/backup-made'],
  requestStateBackup: ['POST', '/enxame/v1/backup-target/backup'],
  checkBackups: ['POST', '/enxame/v1/backup-target/check'],
  revealRecoveryKey: ['POST', '/enxame/v1/backup-target/key'],
  listBackupLines: ['GET', '/enxame/v1/backup-target/lines'],
  removeBackups: ['POST', '/enxame/v1/backup-target/removals'],
  finishClusterRestore: ['POST', '/enxame/v1/backup-target/restored/{node}'],
  removeBackupTarget: ['DELETE', '/enxame/v1/backup-target'],
  getBackupTarget: ['GET', '/enxame/v1/backup-target'],
  setBackupTarget: ['PUT', '/enxame/v1/backup-target'],
  downloadBackup: ['POST', '/enxame/v1/backup'],
  watchChanges: ['GET', '/enxame/v1/changes'],
  cancelCronRuns: ['POST', '/enxame/v1/cron/{service}/cancel'],
  pauseCronJob: ['POST', '/enxame/v1/cron/{service}/pause'],
  resumeCronJob: ['POST', '/enxame/v1/cron/{service}/resume'],
  planCronRun: ['GET', '/enxame/v1/cron/{service}/runs/plan'],
  listCronRuns: ['GET', '/enxame/v1/cron/{service}/runs'],
  runCronJob: ['POST', '/enxame/v1/cron/{service}/runs'],
  listCronTimes: ['GET', '/enxame/v1/cron/next'],
  setSwarmCronjob: ['PUT', '/enxame/v1/cron/swarm-cronjob'],
  listCronJobs: ['GET', '/enxame/v1/cron'],
  getEventHour: ['GET', '/enxame/v1/events/hours/{hour}'],
  listEventHours: ['GET', '/enxame/v1/events/hours'],
  listEvents: ['GET', '/enxame/v1/events'],
  listFeatures: ['GET', '/enxame/v1/features'],
  retryOrders: ['POST', '/enxame/v1/gateway/acme/retry'],
  removeAcme: ['DELETE', '/enxame/v1/gateway/acme'],
  getAcme: ['GET', '/enxame/v1/gateway/acme'],
  setAcme: ['PUT', '/enxame/v1/gateway/acme'],
  getGatewayCa: ['GET', '/enxame/v1/gateway/ca'],
  importCertificate: ['POST', '/enxame/v1/gateway/certificates'],
  checkGatewayFailover: ['POST', '/enxame/v1/gateway/failover/check'],
  testGatewayFailover: ['POST', '/enxame/v1/gateway/failover/test'],
  removeGatewayFailover: ['DELETE', '/enxame/v1/gateway/failover'],
  getGatewayFailover: ['GET', '/enxame/v1/gateway/failover'],
  setGatewayFailover: ['PUT', '/enxame/v1/gateway/failover'],
  getTraefik: ['GET', '/enxame/v1/gateway/traefik'],
  updateTraefik: ['PATCH', '/enxame/v1/gateway/traefik'],
  importTraefik: ['PUT', '/enxame/v1/gateway/traefik'],
  getGateway: ['GET', '/enxame/v1/gateway'],
  updateGateway: ['PATCH', '/enxame/v1/gateway'],
  createLoginLink: ['POST', '/enxame/v1/login-links'],
  removeGrant: ['DELETE', '/enxame/v1/logins/grants'],
  setGrant: ['PUT', '/enxame/v1/logins/grants'],
  removeLoginProvider: ['DELETE', '/enxame/v1/logins/provider'],
  setLoginProvider: ['PUT', '/enxame/v1/logins/provider'],
  removeTrustRule: ['DELETE', '/enxame/v1/logins/rules/{name}'],
  addTrustRule: ['POST', '/enxame/v1/logins/rules'],
  getLogins: ['GET', '/enxame/v1/logins'],
  searchLogs: ['GET', '/enxame/v1/logs/{name}'],
  listLastImages: ['GET', '/enxame/v1/nodes/{node}/last-images'],
  planNodeUpdate: ['POST', '/enxame/v1/nodes/{node}/plan'],
  listNodes: ['GET', '/enxame/v1/nodes'],
  getOpenApi: ['GET', '/enxame/v1/openapi.json'],
  checkPlacement: ['POST', '/enxame/v1/placement/check'],
  removePreviewPolicy: ['DELETE', '/enxame/v1/preview-policies/{project}'],
  setPreviewPolicy: ['PUT', '/enxame/v1/preview-policies/{project}'],
  preparePreview: ['POST', '/enxame/v1/previews/{project}/{name}/prepare'],
  resetPreview: ['POST', '/enxame/v1/previews/{project}/{name}/reset'],
  removePreview: ['DELETE', '/enxame/v1/previews/{project}/{name}'],
  getPreview: ['GET', '/enxame/v1/previews/{project}/{name}'],
  reservePreview: ['PUT', '/enxame/v1/previews/{project}/{name}'],
  listPreviews: ['GET', '/enxame/v1/previews'],
  setAutoRebalance: ['PUT', '/enxame/v1/rebalance/auto'],
  planRebalance: ['GET', '/enxame/v1/rebalance/plan'],
  getRebalance: ['GET', '/enxame/v1/rebalance'],
  startRebalance: ['POST', '/enxame/v1/rebalance'],
  getRolloutRecord: ['GET', '/enxame/v1/rollouts/{id}'],
  listRoutes: ['GET', '/enxame/v1/routes'],
  compareSecret: ['POST', '/enxame/v1/secrets/{name}/compare'],
  execCommand: ['POST', '/enxame/v1/services/{id}/exec'],
  forwardPort: ['POST', '/enxame/v1/services/{id}/forward'],
  runCommand: ['POST', '/enxame/v1/services/{id}/run'],
  explainService: ['GET', '/enxame/v1/services/{id}/why'],
  listServiceHistory: ['GET', '/enxame/v1/services/{service}/history'],
  planServiceUpdate: ['POST', '/enxame/v1/services/{service}/plan'],
  planRolloutAbort: ['GET', '/enxame/v1/services/{service}/rollout/abort/plan'],
  abortRollout: ['POST', '/enxame/v1/services/{service}/rollout/abort'],
  planRolloutPromotion: ['GET', '/enxame/v1/services/{service}/rollout/promote/plan'],
  promoteRollout: ['POST', '/enxame/v1/services/{service}/rollout/promote'],
  planRolloutUndo: ['GET', '/enxame/v1/services/{service}/rollout/undo/plan'],
  undoRollout: ['POST', '/enxame/v1/services/{service}/rollout/undo'],
  getRollout: ['GET', '/enxame/v1/services/{service}/rollout'],
  planServices: ['POST', '/enxame/v1/services/plan'],
  listServices: ['GET', '/enxame/v1/services'],
  planDeploymentCancel: ['GET', '/enxame/v1/stacks/{stack}/deployments/{number}/cancel/plan'],
  cancelDeployment: ['POST', '/enxame/v1/stacks/{stack}/deployments/{number}/cancel'],
  getDeployment: ['GET', '/enxame/v1/stacks/{stack}/deployments/{number}'],
  listDeployments: ['GET', '/enxame/v1/stacks/{stack}/deployments'],
  createDeployment: ['POST', '/enxame/v1/stacks/{stack}/deployments'],
  planStackUndo: ['GET', '/enxame/v1/stacks/{stack}/undo'],
  undoStack: ['POST', '/enxame/v1/stacks/{stack}/undo'],
  listStacks: ['GET', '/enxame/v1/stacks'],
  getStats: ['GET', '/enxame/v1/stats'],
  getObservations: ['GET', '/enxame/v1/status/observations'],
  getStatus: ['GET', '/enxame/v1/status'],
  listTasks: ['GET', '/enxame/v1/tasks'],
  removeToken: ['DELETE', '/enxame/v1/tokens/{name}'],
  listTokens: ['GET', '/enxame/v1/tokens'],
  createToken: ['POST', '/enxame/v1/tokens'],
  listVolumeBackupStates: ['GET', '/enxame/v1/volume-backups'],
  setVolumeHome: ['PUT', '/enxame/v1/volume-homes/{name}'],
  listVolumeHomes: ['GET', '/enxame/v1/volume-homes'],
  forgetVolumeLocation: ['DELETE', '/enxame/v1/volume-locations/{name}'],
  listVolumeLocations: ['GET', '/enxame/v1/volume-locations'],
  getVolumeOperation: ['GET', '/enxame/v1/volume-operations/{id}'],
  planVolumeRestore: ['POST', '/enxame/v1/volume-restores/plan'],
  restoreVolumes: ['POST', '/enxame/v1/volume-restores'],
  listVolumeStandbys: ['GET', '/enxame/v1/volume-standbys'],
  getBackupFile: ['POST', '/enxame/v1/volumes/{name}/backup-file'],
  planVolumeBackup: ['GET', '/enxame/v1/volumes/{name}/backup/plan'],
  backUpVolume: ['POST', '/enxame/v1/volumes/{name}/backup'],
  keepVolumeBackup: ['PUT', '/enxame/v1/volumes/{name}/backups/{id}/keep'],
  listVolumeBackups: ['GET', '/enxame/v1/volumes/{name}/backups'],
  getVolumeData: ['GET', '/enxame/v1/volumes/{name}/data'],
  drillVolume: ['POST', '/enxame/v1/volumes/{name}/drill'],
  exportVolume: ['POST', '/enxame/v1/volumes/{name}/export'],
  planVolumeImport: ['GET', '/enxame/v1/volumes/{name}/import-plan'],
  importVolume: ['PUT', '/enxame/v1/volumes/{name}/import'],
  cancelVolumeMove: ['DELETE', '/enxame/v1/volumes/{name}/move'],
  getVolumeMove: ['GET', '/enxame/v1/volumes/{name}/move'],
  moveVolume: ['POST', '/enxame/v1/volumes/{name}/move'],
  cancelVolumeOperations: ['DELETE', '/enxame/v1/volumes/{name}/operations'],
  planVolumePromotion: ['GET', '/enxame/v1/volumes/{name}/promotion-plan'],
  cancelVolumePromotion: ['DELETE', '/enxame/v1/volumes/{name}/promotion'],
  getVolumePromotion: ['GET', '/enxame/v1/volumes/{name}/promotion'],
  promoteVolume: ['POST', '/enxame/v1/volumes/{name}/promotion'],
  planVolumeRemoval: ['GET', '/enxame/v1/volumes/{name}/removal-plan'],
  removeVolume: ['DELETE', '/enxame/v1/volumes/{name}'],
  listVolumes: ['GET', '/enxame/v1/volumes'],
  whoami: ['GET', '/enxame/v1/whoami'],
} as const;
