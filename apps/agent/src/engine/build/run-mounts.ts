/** `RUN --mount`: mounts that a step's command sees, and that are not included in its layer. */
import { sizeOf } from '#libs/docker-api';
import {
  copyLayer,
  itemOfBytes,
  readRunMount,
  substitute,
  workdirOf,
  type CopyItem,
  type RunMount,
} from '#libs/images';
import { invalidArgument } from '#libs/model';
import type { ContainerFile } from '#libs/runtime';
import { join } from 'node:path';
import type { BuildClient } from './build-client.js';
import { variablesIn } from './build-state.js';
import type { BuildDependencies } from './dependencies.js';
import { filesOf, type FileStep } from './file-step.js';
import { openAgentSocket } from './ssh-socket.js';

/** The same paths as in BuildKit. */
const agentSocket = '/run/buildkit/ssh_agent.0';
export const scriptsFolder = '/dev/pipes';

export interface MountsStep extends FileStep {
  /** Values of `--mount`. */
  mounts: readonly string[];
  /** A here-document that is the command itself. */
  script?: { name: string; content: string };
  client: BuildClient;
  /** Cache mounts are shared only by builds with the same owner. */
  cacheOwner?: string;
}

export interface OpenedMounts {
  /** Mounts for the container's host configuration. */
  host: { Mounts: object[]; Tmpfs: Record<string, string> };
  /** Secret files, which are kept only in memory. */
  files: ContainerFile[];
  /** Additional environment variables for the command. */
  env: string[];
  /** Secret environment variables, which are never stored in the container's record. */
  secretEnv: string[];
  /** The mount targets, without a leading slash. */
  targets: string[];
  close(): void;
}

export interface PreparedMounts {
  /** Digests of the mounted files, for the history: `/target=dir:HASH`. */
  contents: string[];
  open(): Promise<OpenedMounts>;
}

type Prepared = { mount: RunMount; target: string; item?: CopyItem };

export async function prepareMounts(deps: BuildDependencies, step: MountsStep): Promise<PreparedMounts> {
  const { state, escape, script } = step;
  const prepared: Prepared[] = [];
  for (const text of step.mounts) {
    const mount = readRunMount(substitute(text, variablesIn(state), escape));
    const written = mount.type === 'ssh' ? mount.target || agentSocket : mount.target;
    const target = written === undefined ? '' : workdirOf(state.config.WorkingDir, written);
    if (target === '/') throw invalidArgument('invalid mount target "/"');
    const hasFiles = mount.type === 'bind' || (mount.type === 'cache' && mount.from !== undefined);
    const item = hasFiles ? await sourceOf(deps, step, mount) : undefined;
    prepared.push({ mount, target, ...(item === undefined ? {} : { item }) });
  }
  if (script !== undefined) {
    const target = `${scriptsFolder}/${script.name}`;
    const item = itemOfBytes(script.name, Buffer.from(script.content), { mode: 0o755, mtimeSeconds: 0 });
    prepared.push({ mount: { type: 'bind', target, source: '', readOnly: true }, target, item });
  }
  return {
    contents: prepared.flatMap(({ target, item }) => (item === undefined ? [] : [`${target}=${item.hash}`])),
    open: () => open(deps, step, prepared),
  };
}

async function sourceOf(
  deps: BuildDependencies,
  step: MountsStep,
  { from, source }: Extract<RunMount, { type: 'bind' | 'cache' }>,
): Promise<CopyItem> {
  const [item, ...more] = await filesOf(deps, step, { verb: 'RUN', from, path: source });
  if (item === undefined || more.length > 0)
    throw invalidArgument(`RUN failed: the mount source ${source} must match exactly one file or directory`);
  // Refuse symbolic links: the source is mounted by its path on the node, where a link would lead to the node's files.
  if (!item.isFolder && item.entries[0]?.entry.type !== 'file')
    throw invalidArgument(`RUN failed: the mount source ${source} is not a regular file or a directory`);
  return { ...item, keepsOwner: true };
}

async function open(
  deps: BuildDependencies,
  step: MountsStep,
  prepared: readonly Prepared[],
): Promise<OpenedMounts> {
  const releases: (() => void)[] = [];
  const opened: OpenedMounts = {
    host: { Mounts: [], Tmpfs: {} },
    files: [],
    env: [],
    secretEnv: [],
    targets: prepared.flatMap(({ target }) => (target === '' ? [] : [target.slice(1)])),
    close() {
      for (const release of releases.splice(0)) release();
    },
  };
  try {
    for (const each of prepared) await openOne(deps, step, each, { opened, releases });
  } catch (error) {
    opened.close();
    throw error;
  }
  return opened;
}

async function openOne(
  deps: BuildDependencies,
  step: MountsStep,
  { mount, target, item }: Prepared,
  { opened, releases }: { opened: OpenedMounts; releases: (() => void)[] },
): Promise<void> {
  const bind = (Source: string, ReadOnly: boolean): void => {
    const mounted = { Type: 'bind', Source, Target: target, ReadOnly, BindOptions: { IdMap: true } };
    opened.host.Mounts.push(mounted);
  };
  switch (mount.type) {
    case 'tmpfs':
      opened.host.Tmpfs[target] = mount.size === '' ? '' : `size=${sizeOf(mount.size, 'size')}`;
      return;
    case 'cache': {
      const begins =
        item === undefined
          ? undefined
          : { hash: item.hash, folder: () => folderOf(deps, step, target, item) };
      const id = step.cacheOwner === undefined ? mount.id : `token ${step.cacheOwner}: ${mount.id}`;
      const { path, release } = await deps.caches.take({ ...mount, id }, step.signal, begins);
      releases.push(release);
      return bind(path, mount.readOnly);
    }
    case 'bind': {
      if (item === undefined) return;
      // The step gets a copy of the files, so changes to a writable mount are discarded with the copy.
      // A single file gets a fixed name, so that no name from the build becomes part of a path on the node.
      const name = 'file';
      const folder = await folderOf(deps, step, target, { ...item, name });
      return bind(item.isFolder ? folder : join(folder, name), mount.readOnly);
    }
    case 'secret': {
      const data = await step.client.secret(mount.id);
      if (data === undefined) return refuseMissing(step, mount, `secret ${mount.id}: not found`);
      const { mode, uid, gid, env } = mount;
      if (target !== '') opened.files.push({ path: target, data, mode, uid, gid });
      if (env !== undefined) opened.secretEnv.push(`${env}=${data.toString('utf8')}`);
      return;
    }
    case 'ssh': {
      opened.env.push(`SSH_AUTH_SOCK=${target}`);
      const connect = await step.client.sshAgent(mount.id);
      if (connect === undefined) return refuseMissing(step, mount, `unset ssh forward key ${mount.id}`);
      const socket = await openAgentSocket(connect, mount);
      releases.push(() => socket.close());
      return bind(socket.path, false);
    }
  }
}

/** Copies the files into a directory that is private to the step. */
function folderOf(
  deps: BuildDependencies,
  step: MountsStep,
  target: string,
  item: CopyItem,
): Promise<string> {
  const options = { intoFolder: true, nowSeconds: Math.floor(deps.nowMs() / 1000) };
  const tar = copyLayer([item], { path: '', existing: [] }, options);
  return step.work.ownFolder(tar, `the files for ${target}`);
}

/** Throws if the missing secret or SSH agent is required. Otherwise the command runs without it, as in BuildKit. */
function refuseMissing(
  { client }: Pick<MountsStep, 'client'>,
  { required }: { required: boolean },
  message: string,
): void {
  if (!required) return;
  const hint = client.hasNone === true ? '. Build with BuildKit and pass --secret or --ssh' : '';
  throw invalidArgument(message + hint);
}
