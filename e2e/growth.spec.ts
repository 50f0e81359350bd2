/**
 * Lists everything that a node stores on disk or a cluster stores in its state, with the bound that keeps it from
 * growing forever. The lists are compared with the code, so anyone who adds a directory or a table must state its
 * bound.
 */
import { coreTableNames } from '#libs/model';
import { expect } from 'chai';
import { readdirSync, readFileSync } from 'node:fs';
import { clusterNamePattern, takenFolders } from '../apps/cli/src/dev/layout.js';

type Bound =
  /** The name of the constant in the code that sets the default limit. */
  | { limit: string }
  /** It does not grow with time or traffic, only with what users create. */
  | { onePer: string }
  /** User data is never deleted automatically. This command shows its size. */
  | { usersData: string };

const onePerNode: Bound = { onePer: 'node' };
const onePerCluster: Bound = { onePer: 'cluster' };
const ownLog: Bound = { limit: 'bytesMaxDefault' };

/** By name in the node's data directory. */
const files: Readonly<Record<string, Bound>> = {
  'backup-cache': { onePer: 'restic repository; it holds only indexes of the backups that are kept' },
  'build-cache': { limit: 'defaultBuildCacheLimits' },
  certificates: onePerNode,
  'config.json': onePerNode,
  // The limit applies to container logs. Files that containers write to their own file systems are user data.
  containers: { limit: 'fileBytesDefault' },
  'containers-leaving': { onePer: 'container that is being removed' },
  'engine-id': onePerNode,
  events: { limit: 'historyLimits' },
  'gateway-access.log': { limit: 'fileBytesMax' },
  // Images pulled for tasks are removed at `defaultThreshold`, build steps with the build cache, and
  // the builds of earlier deployments with their history (old-builds.ts).
  images: { usersData: 'docker system df' },
  'launcher.log': ownLog,
  'leases.json': { onePer: 'set of volumes that share a home' },
  'log-history': { limit: 'serviceBytesMax' },
  'log-positions.json': { onePer: 'container' },
  'manager.json': onePerNode,
  'manager.log': ownLog,
  migration: onePerNode,
  network: onePerNode,
  'outdated-volumes': { onePer: 'name of a volume that has arrived or was taken over' },
  'plugin-state': { onePer: 'plugin' },
  plugins: { onePer: 'plugin' },
  raft: { limit: 'keptBytes' },
  'raft-id': onePerNode,
  'raft-peers.json': onePerNode,
  'recovery.json': onePerNode,
  'restore-unfinished': onePerNode,
  'restored.json': onePerNode,
  'self-test': { onePer: 'running self-test' },
  'standby-rounds': { onePer: 'standby' },
  'start-probe': onePerNode,
  'storage-keys.json': onePerNode,
  'swarm.json': onePerNode,
  tasks: { onePer: 'task' },
  volumes: { usersData: 'docker system df -v' },
  'volumes-disk': onePerNode,
};

/** By the name of a core table, or of the constant that declares a feature's table. */
const tables: Readonly<Record<string, Bound>> = {
  acmeTable: onePerCluster,
  archivedRollouts: { limit: 'ageMsMax' },
  attachments: { onePer: 'container and network' },
  auditTable: { limit: 'auditEntriesMax' },
  backupOperations: { limit: 'resultLifeMs' },
  backupRecords: { limit: 'unusedRecordLifeMs' },
  backupSchedules: { onePer: 'volume' },
  backupTargets: onePerCluster,
  caTable: onePerCluster,
  certificateTable: { onePer: 'host name' },
  clusters: onePerCluster,
  configs: { onePer: 'config' },
  cronPauses: { onePer: 'service' },
  cronRuns: { limit: 'runsKeptMax' },
  cronSettings: onePerCluster,
  cronStarts: { onePer: 'service' },
  deployments: { limit: 'recordsMax' },
  destinations: { limit: 'destinationsMax' },
  failoverSettings: onePerCluster,
  grants: { onePer: 'group or user' },
  heldServices: { onePer: 'service' },
  hostPaths: { onePer: 'host path that a service of that name was ever pinned to' },
  leases: { onePer: 'set of volumes that share a home' },
  loginProviders: onePerCluster,
  lostVolumes: { onePer: 'volume' },
  mutes: { onePer: 'mute' },
  networks: { onePer: 'network' },
  nodes: onePerNode,
  openAlerts: { onePer: 'problem' },
  orderTable: { onePer: 'host name' },
  pastSpecs: { limit: 'pastSpecsMax' },
  previewPolicies: { onePer: 'project' },
  previews: { limit: 'previewsMax' },
  problemTable: { onePer: 'host name' },
  promotions: { onePer: 'failover whose old data is kept, beside the latest other promotions' },
  publications: onePerCluster,
  queuedMessages: { limit: 'queueLengthMax' },
  rebalanceStates: onePerCluster,
  replicaNodes: { onePer: 'replica' },
  repositoryRecords: { limit: 'unusedRecordLifeMs' },
  releaseRequests: { onePer: 'service' },
  requestCounts: { onePer: 'service' },
  revisions: { onePer: 'task template that a service or a task refers to' },
  secrets: { onePer: 'secret' },
  services: { onePer: 'service' },
  settingsTable: onePerCluster,
  stackSnapshots: { limit: 'snapshotsMax' },
  standbys: { onePer: 'copy of volumes that share a home' },
  stateBackups: onePerCluster,
  taskMoves: { limit: 'movesKeptMax' },
  tasks: { limit: 'taskHistoryRetentionDefault' },
  tokenTable: { onePer: 'token' },
  traefikTable: onePerCluster,
  trustRules: { onePer: 'rule' },
  usedJobTokens: { onePer: "job's token that has not expired" },
  volumeHomes: { onePer: 'volume' },
  volumeLocations: { onePer: 'volume and replica' },
  volumeLocks: { onePer: 'volume' },
  volumeMoves: { onePer: 'volume' },
  volumeTurns: { onePer: 'operation that waits for a volume' },
};

const root = new URL('../../', import.meta.url);
const sources = ['apps', 'libs']
  .flatMap((top) =>
    readdirSync(new URL(top, root), { recursive: true, encoding: 'utf8' }).map((path) => `${top}/${path}`),
  )
  .filter((path) => path.endsWith('.ts') && !/\.spec\.ts$|\/testing[/.]|\/generated\//.test(path))
  .map((path) => ({ path, text: readFileSync(new URL(path, root), 'utf8') }));
const code = sources.map(({ text }) => text).join('\n');

/** Returns the first component of each path that the code builds from the data directory and a string or a constant. */
function namesInDataDirectory(): string[] {
  // That library's `stateDir` is the subdirectory `network`.
  const users = sources.filter(({ path }) => !path.startsWith('libs/network/'));
  const uses = users.flatMap(({ text }) => [
    ...text.matchAll(/join\([\w.#]*stateDir, (?:'([^']+)'|(\w+(?:File|Folder|Directory))[,)])/g),
  ]);
  const paths = uses.map(
    ([, literal, constant]) =>
      literal ?? new RegExp(`^(?:export )?const ${constant} = '([^']+)'`, 'm').exec(code)?.[1],
  );
  return [...new Set(paths.flatMap((path) => path?.split('/')[0] ?? []))];
}

function expectListed(found: readonly string[], list: object): void {
  const listed = Object.keys(list);
  expect({
    'needs a bound in e2e/growth.spec.ts': found.filter((name) => !listed.includes(name)),
    'is no longer in the code': listed.filter((name) => !found.includes(name)),
  }).to.deep.equal({ 'needs a bound in e2e/growth.spec.ts': [], 'is no longer in the code': [] });
}

describe('all stored data that can grow', () => {
  it("has a bound on a node's disk", () => expectListed(namesInDataDirectory(), files));

  it("has a bound in the cluster's state", () => {
    const declared = [...code.matchAll(/const (\w+) =\s+new FeatureTable\b/g)].map(([, name = '']) => name);
    expectListed([...coreTableNames, ...declared], tables);
  });

  it('has the limits that are named here', () => {
    const limits = Object.values({ ...files, ...tables }).flatMap((bound) =>
      'limit' in bound ? [bound.limit] : [],
    );
    expect(limits.filter((name) => !new RegExp(`\\b${name}(: [^=\\n]+)?( =|:) `).test(code))).to.deep.equal(
      [],
    );
  });

  it('has a name that no local cluster can take', () => {
    const names = namesInDataDirectory().filter((name) => clusterNamePattern.test(name));
    expect(takenFolders).to.include.members(names);
  });
});
