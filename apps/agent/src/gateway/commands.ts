/** The commands that take a running HAProxy from one configuration to another of the same structure. Pure. */
import { mapFiles, type Backend, type DesiredState, type MapEntries } from '#libs/gateway';
import type { CertificateItem } from '#libs/model';
import { certificateFile, certificateLine, certificateList, type Configuration } from './gateway-folder.js';

export interface Plan {
  commands: string[];
  /**
   * Set if the plan starts holding a service's requests: how many commands to send before a short pause. The remaining
   * commands remove servers and certificates.
   */
  holdCommands?: number;
  /** `BACKEND/SERVER` of the servers that take no requests afterwards, but have not been deleted. */
  retired: Set<string>;
}

/** HAProxy's responses to successful commands. Most commands return nothing. */
const success =
  /^(?:New server registered|New empty certificate store|Transaction created|Committing|Success!|Inserting certificate|Entry .* deleted|Certificate .* deleted)/;

export function firstRefusal(answers: readonly string[]): string | undefined {
  return answers.find((line) => !success.test(line));
}

/**
 * Anything that a step refers to is added before that step and removed after it, so no request sees an incomplete
 * configuration.
 */
export function planCommands(
  from: Configuration,
  to: Configuration,
  retiredBefore: ReadonlySet<string>,
): Plan {
  const retired = new Set(retiredBefore);
  const servers = serverCommands(from.state.backends, to.state.backends, retired);
  const certificates = certificateCommands(from.certificates, to.certificates);
  const maps = [...to.state.maps].map(([file, entries]) =>
    mapCommands(file, from.state.maps.get(file), entries),
  );
  const first = [
    ...certificates.additions,
    ...servers.additions,
    ...maps.flatMap(({ additions }) => additions),
    ...maps.toReversed().flatMap(({ removals }) => removals),
  ];
  const commands = [...first, ...servers.removals, ...certificates.removals];
  const pausedBefore = from.state.maps.get(mapFiles.paused);
  const beginsHold = [...(to.state.maps.get(mapFiles.paused)?.keys() ?? [])].some(
    (key) => !pausedBefore?.has(key),
  );
  return { commands, retired, ...(beginsHold && { holdCommands: first.length }) };
}

interface Changes {
  additions: string[];
  removals: string[];
}

function serverCommands(
  from: DesiredState['backends'],
  to: DesiredState['backends'],
  retired: Set<string>,
): Changes {
  const changes: Changes = { additions: [], removals: [] };
  for (const [backend, wanted] of to) {
    const present = from.get(backend);
    if (present === wanted) continue;
    const left = new Set(present?.servers.map(({ name }) => name));
    for (const { name, address, options, isChecked } of wanted.servers) {
      if (left.delete(name)) continue;
      const server = `${backend}/${name}`;
      if (!retired.delete(server))
        changes.additions.push(`add server ${server} ${address} ${options}`.trimEnd());
      if (isChecked) changes.additions.push(`enable health ${server}`);
      changes.additions.push(`enable server ${server}`);
    }
    for (const name of left) {
      // Use `maint`, because a server in `drain` still takes sticky clients. Requests in flight finish either way.
      changes.removals.push(`set server ${backend}/${name} state maint`);
      retired.add(`${backend}/${name}`);
    }
  }
  return changes;
}

function mapCommands(file: string, from: MapEntries | undefined, to: MapEntries): Changes {
  const changes: Changes = { additions: [], removals: [] };
  if (from === to) return changes;
  for (const [key, value] of to) {
    const present = from?.get(key);
    // Use `set` for an existing key, because `add` would keep both entries.
    if (present !== value)
      changes.additions.push(`${present === undefined ? 'add' : 'set'} map ${file} ${key} ${value}`);
  }
  for (const key of from?.keys() ?? []) if (!to.has(key)) changes.removals.push(`del map ${file} ${key}`);
  return changes;
}

function certificateCommands(
  from: Configuration['certificates'],
  to: Configuration['certificates'],
): Changes {
  const changes: Changes = { additions: [], removals: [] };
  const store = (item: CertificateItem): string[] => [
    `set ssl cert ${certificateFile(item)} <<\n${item.pem.trimEnd()}\n`,
    `commit ssl cert ${certificateFile(item)}`,
  ];
  for (const [id, item] of to) {
    const present = from.get(id);
    if (present === undefined)
      changes.additions.push(
        `new ssl cert ${certificateFile(item)}`,
        ...store(item),
        `add ssl crt-list ${certificateList} <<\n${certificateLine(item)}\n`,
      );
    else if (present.pem !== item.pem) changes.additions.push(...store(item));
  }
  for (const [id, item] of from) {
    if (to.has(id)) continue;
    const file = certificateFile(item);
    changes.removals.push(`del ssl crt-list ${certificateList} ${file}`, `del ssl cert ${file}`);
  }
  return changes;
}

/**
 * The fallback when HAProxy cannot reload: its current structure, with as many of the wanted servers as fit into it.
 * Most importantly, tasks that are no longer wanted are removed.
 */
export function withServersOf(present: DesiredState, wanted: DesiredState): DesiredState {
  const tasks = new Set(
    [...wanted.backends.values()].flatMap(({ servers }) => servers.map(({ taskId }) => taskId)),
  );
  const backends = Array.from(present.backends, ([name, backend]): [string, Backend] => {
    const next = wanted.backends.get(name);
    if (next?.section === backend.section) return [name, next];
    return [name, { ...backend, servers: backend.servers.filter(({ taskId }) => tasks.has(taskId)) }];
  });
  return { ...present, backends: new Map(backends) };
}
