/** Finds and reads a backup of the cluster at a target, without a cluster. */
import {
  clusterRepository,
  clusterSnapshotsOf,
  parseRecoveryKey,
  parseTarget,
  passwordOf,
  Repository,
  stateFile,
  withHostKey,
  type ImageSnapshot,
  type StateSnapshot,
  type Target,
} from '#libs/restic';
import { PassThrough } from 'node:stream';
import { UserError } from '../user-error.js';
import { ageOf, readSecretFile } from './backup-target.js';

export interface TargetBackups {
  target: Target;
  repository: Repository;
  states: StateSnapshot[];
  images: ImageSnapshot[];
}

export async function openTarget(
  address: string,
  { credentials, keyFile }: { credentials?: string; keyFile?: string },
): Promise<TargetBackups> {
  const keyText = readSecretFile(keyFile);
  if (keyText === undefined) throw new UserError('--from needs the recovery key: add --key-file FILE');
  const password = passwordOf(parseRecoveryKey(keyText), clusterRepository);
  const target = await withHostKey(parseTarget(address, readSecretFile(credentials)));
  const repository = new Repository({ target, name: clusterRepository, password });
  const snapshots = clusterSnapshotsOf(await repository.snapshots());
  if (snapshots.states.length === 0)
    throw new UserError(`there is no backup of a cluster at ${target.address}`);
  return { target, repository, ...snapshots };
}

/** `states` are oldest first. A cluster that was attached to the target only to look at it has no services, and is not what the user wants back. */
export function chooseState(
  states: readonly StateSnapshot[],
  { cluster = '', limitMs = Infinity }: { cluster?: string; limitMs?: number },
): StateSnapshot {
  const newestOf = (list: readonly StateSnapshot[]): StateSnapshot[] => [
    ...new Map(list.map((state) => [state.clusterId, state])).values(),
  ];
  const matching = newestOf(
    states.filter(({ clusterId, atMs }) => clusterId.startsWith(cluster) && atMs <= limitMs),
  );
  const [chosen, other] = matching.some(({ services }) => services > 0)
    ? matching.filter(({ services }) => services > 0)
    : matching;
  if (chosen !== undefined && other === undefined) return chosen;
  const lines = newestOf(states).map(
    ({ clusterId, services, atMs }) => `  ${clusterId}: ${services} services, last backed up ${ageOf(atMs)}`,
  );
  const reason =
    chosen === undefined
      ? `no backup matches --at and --cluster. The oldest was made ${ageOf(states[0]!.atMs)}. The clusters are:`
      : 'the target has backups of several clusters. Choose one with --cluster ID:';
  throw new UserError([reason, ...lines].join('\n'));
}

export async function readState(repository: Repository, { id }: StateSnapshot): Promise<Buffer> {
  const chunks: Buffer[] = [];
  await repository.dump(
    id,
    stateFile,
    new PassThrough().on('data', (chunk: Buffer) => chunks.push(chunk)),
  );
  return Buffer.concat(chunks);
}
