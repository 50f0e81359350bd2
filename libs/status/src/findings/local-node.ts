/** Checks of the queried node alone, for when it cannot report on the cluster. */
import { warningEndings } from '#libs/model';
import type { NodeAloneFacts, NodeFacts, NoNodeFacts } from '../facts.js';
import {
  about,
  advice,
  because,
  listed,
  onNode,
  partOf,
  problem,
  theCluster,
  type Found,
  type Identified,
  type RemoteCommand,
} from './finding.js';
import { diskAndCertificate } from './nodes.js';

export function noNode({ socket, reason, hasService, localClusters }: NoNodeFacts, login: string): Found[] {
  if (reason === 'forbidden') {
    return [
      problem(
        `Permission denied on ${socket}: only root and the docker group may use it.`,
        'sudo enxame status',
      ),
    ];
  }
  const what =
    reason === 'silent'
      ? `Enxame is not running: nothing is listening on ${socket}.`
      : `${socket} belongs to another container engine, not to Enxame.`;
  const sudo = login === 'root' ? '' : 'sudo ';
  const start = hasService
    ? 'systemctl start enxame'
    : 'enxame daemon   # or install the package, which includes a systemd service';
  const local = localClusters.map(
    (path) => `DOCKER_HOST=unix://${path} enxame status   # or check the local cluster at this socket`,
  );
  return [problem(what, sudo + start, ...local)];
}

export function membership({ name, state, error, sshHost, managers: [manager] }: NodeAloneFacts): Found[] {
  if (state === 'inactive') return [];
  if (state === 'locked') return [problem(`The manager on ${name} is locked.`, 'docker swarm unlock')];
  if (state === 'error')
    return [
      problem(`Node ${name} cannot join its cluster${because(error)}`, at(sshHost, 'journalctl -u enxame')),
    ];
  if (state !== 'pending' && !error) return [];
  const next = manager === undefined ? at(sshHost, 'journalctl -u enxame') : statusOnManager(manager);
  return [problem(`Node ${name} is waiting to connect to its cluster${because(error)}`, next)];
}

const at = (address: string | undefined, command: string): string | RemoteCommand =>
  address === undefined ? command : { address, command };

/** `manager`: host:port. */
export function statusOnManager(manager: string): RemoteCommand {
  return onNode({ address: manager.replace(/:\d+$/, '') }, 'enxame status');
}

export function localHealth({ name, health, nowMs, sshHost }: NodeAloneFacts): Found[] {
  return health === undefined
    ? []
    : diskAndCertificate({ name, health, nowMs, at: (command) => at(sshHost, command) });
}

/** The warnings of `docker info`. */
export function warnings(facts: { warnings: string[]; nodes?: NodeFacts[] }): Identified[] {
  const nodesByText = new Map<string, string[]>(facts.warnings.map((text) => [text, []]));
  for (const { name, health } of facts.nodes ?? [])
    for (const text of health?.warnings?.filter(hasNoOwnCheck) ?? [])
      nodesByText.set(text, [...(nodesByText.get(text) ?? []), name]);
  return Array.from(nodesByText, ([text, nodes]) => {
    const what = text.replace(/^WARNING: /, '');
    const finding = text.endsWith(warningEndings.noMemoryLimits) ? advice : problem;
    const where = nodes.length === 0 ? {} : { nodes, details: [`Reported by ${listed(nodes)}.`] };
    return about('warning', theCluster, { ...finding(what), ...where }, partOf(what));
  });
}

export function hasNoOwnCheck(warning: string): boolean {
  return !Object.values(warningEndings).some((ending) => warning.endsWith(ending));
}
