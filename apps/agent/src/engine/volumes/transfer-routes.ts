/**
 * The node's part in `enxame volume ls` and `enxame volume move`. A copy arrives in a staging directory and becomes the volume by
 * one rename, after the leader has compared both checksums. The source is only read.
 */
import { Turns } from '#libs/concurrency';
import { stringsOf, validateBody, type ApiRequest, type Route } from '#libs/docker-api';
import type { Log } from '#libs/log';
import {
  describeError,
  EnxameError,
  nodeVolumes,
  type NodeVolume,
  type SlowAnswer,
  type TransferFacts,
  type VolumeUser,
} from '#libs/model';
import type { ContainerRuntime, LocalVolume, VolumeStore } from '#libs/runtime';
import { IsObject, IsString } from 'class-validator';
import { mkdir, readdir, rm, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { finished } from 'node:stream/promises';
import { diskUsage, packTree, unpackTree } from './tree-archive.js';
import { treeDigest } from './tree-digest.js';

export interface TransferDependencies {
  volumes: VolumeStore;
  runtime: Pick<ContainerRuntime, 'list'>;
  log: Log;
}

class CommitDto {
  @IsString() moveId!: string;
  @IsString() digest!: string;
  @IsObject() labels!: Record<string, unknown>;
}

const keepAliveMs = 5_000;

export function transferRoutes(deps: TransferDependencies): Route[] {
  const { volumes, log } = deps;
  const turns = new Map<string, Turns>();
  const inTurn = <T>(name: string, work: () => Promise<T>): Promise<T> => {
    if (!turns.has(name)) turns.set(name, new Turns());
    return turns.get(name)!.take(work);
  };
  /** Checksums of the complete copies in staging, by volume. */
  const staged = new Map<string, string>();
  const discard = async (name: string): Promise<void> => {
    staged.delete(name);
    await rm(dirname(volumes.stagingOf(name)), { recursive: true, force: true });
  };
  const receive = async (name: string, { raw, signal }: ApiRequest): Promise<string> => {
    const directory = volumes.stagingOf(name);
    await discard(name);
    try {
      await mkdir(directory, { recursive: true });
      await unpackTree(directory, raw, signal);
      staged.set(name, await treeDigest(directory, signal));
      return staged.get(name)!;
    } catch (error) {
      raw.resume();
      await discard(name);
      throw error;
    }
  };
  const commit = async (name: string, { moveId, digest, labels }: CommitDto): Promise<string | null> => {
    if (staged.get(name) !== digest)
      throw new EnxameError(
        'conflict',
        `cannot finish moving volume ${name}: the copy sent to the target node no longer exists`,
      );
    const existing = volumes.get(name);
    if (existing !== undefined) requireIdle(deps, name);
    staged.delete(name);
    return (await volumes.adoptStaged({ name, moveId, labels: stringsOf(labels, 'labels') })) ?? null;
  };
  return [
    slowRoute('GET', '', () => listVolumes(deps)),
    slowRoute('GET', '/:name', (name, { signal }) => readFacts(deps, name, signal)),
    slowRoute('GET', '/:name/digest', (name, { signal }) =>
      treeDigest(requireIdle(deps, name).source, signal),
    ),
    slowRoute('PUT', '/:name/copy', (name, request) => inTurn(name, () => receive(name, request))),
    slowRoute('DELETE', '/:name/copy', (name) => inTurn(name, () => discard(name).then(() => null))),
    slowRoute('POST', '/:name/reinstate', (name) =>
      volumes.note(name, { movedTo: undefined }).then(() => null),
    ),
    slowRoute('POST', '/:name/commit', async (name, request) => {
      const body = validateBody(CommitDto, await request.json());
      return inTurn(name, () => commit(name, body));
    }),
    {
      method: 'GET',
      path: `${nodeVolumes}/:name/archive`,
      async handler({ params, signal }, response) {
        const { name, source } = requireIdle(deps, params['name'] ?? '');
        const output = response.stream(200, { 'Content-Type': 'application/x-tar', Trailer: 'Error' });
        try {
          await packTree(source, output, signal);
        } catch (error) {
          if (!signal.aborted) log('warn', 'cannot read a volume', { volume: name, error });
          output.addTrailers({ Error: encodeURIComponent(describeError(error)) });
        }
        output.end();
      },
    },
  ];
}

/** A route that may work for hours. See `SlowAnswer`. */
function slowRoute(
  method: Route['method'],
  path: string,
  work: (name: string, request: ApiRequest) => Promise<unknown>,
): Route {
  return {
    method,
    path: nodeVolumes + path,
    async handler(request, response) {
      const output = response.stream(200, { 'Content-Type': 'application/json' });
      // While a request body arrives, its bytes are the sign of life.
      const keepAlive = setInterval(
        () => (method !== 'PUT' || request.raw.readableEnded) && output.write('\n'),
        keepAliveMs,
      );
      const answer: SlowAnswer<unknown> = await work(request.params['name'] ?? '', request).then(
        (result) => ({ result }),
        (error: unknown) => ({ error: describeError(error) }),
      );
      clearInterval(keepAlive);
      output.write(`${JSON.stringify(answer)}\n`);
      // Closing a connection with unread input resets it, and the sender would lose the answer.
      await finished(request.raw.resume(), { signal: request.signal }).catch(() => undefined);
      output.end();
    },
  };
}

function describe({ runtime }: TransferDependencies, volume: LocalVolume): NodeVolume {
  const { name, driver, options } = volume;
  const users = runtime
    .list()
    .filter(({ config }) => config.mounts.some((mount) => mount.type === 'volume' && mount.name === name))
    .map(({ config, phase }): VolumeUser => {
      const taskId = config.labels['com.docker.swarm.task.id'];
      const service = config.labels['com.docker.swarm.service.name'];
      return {
        name: config.name,
        isRunning: phase === 'running',
        ...(taskId && service ? { taskId, service } : {}),
      };
    });
  return {
    name,
    driver: driver ?? 'local',
    isLocal: driver === undefined && options?.['device'] === undefined,
    users,
  };
}

async function listVolumes(deps: TransferDependencies): Promise<NodeVolume[]> {
  const listed: NodeVolume[] = [];
  for (const volume of deps.volumes.list()) {
    const facts = describe(deps, volume);
    listed.push(facts.isLocal ? { ...facts, sizeBytes: await deps.volumes.sizeOf(volume.name) } : facts);
  }
  return listed;
}

async function readFacts(
  deps: TransferDependencies,
  name: string,
  signal: AbortSignal,
): Promise<TransferFacts> {
  const { bfree, bsize } = await statfs(dirname(dirname(deps.volumes.stagingOf(name))));
  const freeBytes = bfree * bsize;
  const volume = deps.volumes.get(name);
  if (volume === undefined) return { freeBytes };
  const facts = describe(deps, volume);
  const { labels, moveId, source, notes: { movedTo } = {} } = volume;
  const diskBytes = facts.isLocal ? await diskUsage(source, signal) : 0;
  const isEmpty = facts.isLocal && (await readdir(source)).length === 0;
  return {
    freeBytes,
    volume: {
      ...facts,
      labels,
      diskBytes,
      isEmpty,
      ...(moveId ? { moveId } : {}),
      ...(movedTo ? { movedTo } : {}),
    },
  };
}

function requireIdle(deps: TransferDependencies, name: string): LocalVolume {
  const volume = deps.volumes.get(name);
  if (volume === undefined) throw new EnxameError('not-found', `no such volume: ${name}`);
  const { isLocal, users } = describe(deps, volume);
  if (!isLocal)
    throw new EnxameError(
      'conflict',
      `cannot move volume ${name}: it uses a volume plugin or the "device" option`,
    );
  const user = users.find(({ isRunning }) => isRunning);
  if (user !== undefined)
    throw new EnxameError('conflict', `cannot move volume ${name}: it is in use by container ${user.name}`);
  return volume;
}
