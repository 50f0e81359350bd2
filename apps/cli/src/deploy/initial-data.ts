/** Fills the new volumes of `--binds-as-volumes` from the project's data directories, before any task can start on them. */
import type { ApiClient } from '#libs/api-client';
import type { DataPlan, Stack } from '#libs/compose';
import { readdirSync } from 'node:fs';
import { askYesOrNo } from '../machines/prompts.js';
import { upload } from '../volumes/archives.js';
import { directoryArchive, parseOwner } from '../volumes/directory-archive.js';
import type { DeployOptions } from './options.js';
import type { Terminal } from './terminal.js';

type Directories = Stack['dataDirectories'];

/**
 * Returns the directories to copy, as chosen by `--copy-data` or at a prompt. `--yes` alone copies nothing, because a
 * developer's test data must not reach a server unasked.
 */
export async function chooseFirstData(
  stack: Stack,
  data: readonly DataPlan[],
  options: DeployOptions,
  terminal: Terminal,
): Promise<Directories> {
  const mayAsk = process.stdin.isTTY && !options.yes && !options.json && !options.dryRun;
  const chosen: Directories = [];
  for (const directory of stack.dataDirectories.filter(({ path }) => hasFiles(path))) {
    const { volume, shown } = directory;
    const { state, isPerNode } = data.find(({ name }) => name === volume) ?? {};
    if (state !== 'new' || isPerNode) {
      const reason = isPerNode ? `each node has its own volume ${volume}` : `volume ${volume} exists`;
      if (options.copyData)
        terminal.warn(`${shown} is not copied, because ${reason}. See "enxame volume import --help"`);
    } else if (
      options.copyData ||
      (mayAsk && (await askYesOrNo(`Copy ${shown} into the new volume ${volume}?`)))
    )
      chosen.push(directory);
    else if (!mayAsk)
      terminal.warn(`${shown} has files. To start the new volume ${volume} with them, add --copy-data`);
  }
  return chosen;
}

export function withFirstData(data: readonly DataPlan[], chosen: Directories): DataPlan[] {
  return data.map((each) =>
    chosen.some(({ volume }) => volume === each.name) ? { ...each, hasFirstFiles: true } : each,
  );
}

export async function copyFirstData(
  api: ApiClient,
  { stack, data, chosen }: { stack: Stack; data: readonly DataPlan[]; chosen: Directories },
  terminal: Terminal,
): Promise<void> {
  const placed = new Map<string, string>();
  for (const { volume, path, shown, user } of chosen) {
    const group = groupOf(volume, data);
    const constraint = stack.services
      .filter(({ spec }) => group.some(({ services }) => services.includes(spec.Name)))
      .flatMap(({ spec }) => spec.TaskTemplate.Placement?.Constraints ?? []);
    const [beside] = group.flatMap(({ name, nodes }) => placed.get(name) ?? nodes);
    const params = { name: volume };
    const { node } = await api.call('planVolumeImport', { params, query: { node: beside, constraint } });
    terminal.print(`Copying ${shown} to volume ${volume} on ${node}`);
    const owner = parseOwner(user ?? '');
    const archive = directoryArchive(path, { owner, isForAnyUser: owner === undefined });
    await upload(api, { params, query: { node, stack: stack.name } }, archive);
    placed.set(volume, node);
  }
}

/** The data that must be on the same node as the volume, because services mount them together. */
function groupOf(volume: string, data: readonly DataPlan[]): DataPlan[] {
  const local = data.filter(
    ({ kind, isPerNode, state }) =>
      (kind === 'volume' || kind === 'host-path') && !isPerNode && state !== 'unmounted',
  );
  const group = new Set(local.filter(({ name }) => name === volume));
  for (const { services } of group)
    for (const other of local) if (other.services.some((name) => services.includes(name))) group.add(other);
  return [...group];
}

function hasFiles(path: string): boolean {
  try {
    return readdirSync(path).some((name) => !['.gitkeep', '.gitignore', '.keep', '.DS_Store'].includes(name));
  } catch {
    // A database's directory often belongs to another user. Assume that it has files, and let the copy report the
    // error.
    return true;
  }
}
