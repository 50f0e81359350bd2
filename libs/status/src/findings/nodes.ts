/** Checks of each node. */
import { formatBytes, formatSpan, nodeHasLeft, type NodeHealth } from '#libs/model';
import type { ClusterFacts, NodeFacts } from '../facts.js';
import {
  aboutNode,
  advice,
  because,
  listed,
  onNode,
  problem,
  type Found,
  type Identified,
  type RemoteCommand,
} from './finding.js';

const clockSkewMsMax = 1_000;
const defaultCertificateLifeMs = 90 * 24 * 3_600_000;
/**
 * A certificate with less than this share of its life left is overdue. Renewal normally happens with 20 % or more left.
 */
const certificateShareMin = 0.15;
const freeShareMin = 0.05;
const freeBytesMin = 1e9;

/** Tagged images usually take the most space. */
const freeSpace = 'docker image prune -a';

const critical = (found: Found): Found => ({ ...found, severity: 'critical' });

export function isSchedulable({ state, availability }: NodeFacts): boolean {
  return state === 'ready' && availability === 'active';
}

const silences = {
  stopped: 'the machine is up, but Enxame is not running on it.',
  unreachable: 'the machine does not respond. It is powered off, disconnected or blocked by a firewall.',
  clock: 'its certificate is not valid yet.',
};

/** The first step to bring back a node that does not answer. */
export function revive(node: NodeFacts): string | RemoteCommand {
  return node.silence === 'unreachable'
    ? `ping -c 3 ${node.address}   # power on ${node.name} or fix its network; Enxame starts at boot`
    : onNode(node, 'systemctl restart enxame');
}

/** These words mark the finding of an automatic failover that is under way. */
export const takingOver = 'is taking over';

export function nodeStates({ nodes, leaderFault, observed = [] }: ClusterFacts): Identified[] {
  const isFailingOver = observed.some(({ check, what }) => check === 'standby' && what.includes(takingOver));
  // Do not suggest removing one of three managers while a failover runs or may soon begin, because a failover needs
  // three managers.
  const isNeeded = ({ role, state }: NodeFacts): boolean =>
    role !== 'worker' &&
    nodes.filter((each) => each.role !== 'worker').length === 3 &&
    (isFailingOver || state === 'disconnected');
  // Report nothing without a leader: the nodes' states are unknown, and the quorum check names the silent managers.
  return leaderFault === undefined
    ? nodes.flatMap((node) =>
        stateOf(node, isNeeded(node)).map((found) =>
          aboutNode(found.kind === 'wrong' ? 'node' : 'availability', node, found),
        ),
      )
    : [];
}

function stateOf(node: NodeFacts, mustStay: boolean): Found[] {
  const { name, id = name, state, message, availability } = node;
  // The clock check already reports this node.
  if (node.silence === 'clock') return [];
  if (state === 'down' || state === 'disconnected') {
    const demote = node.role === 'worker' ? '' : `docker node demote ${id} && `;
    if (message === nodeHasLeft)
      return [
        critical(problem(`Node ${name} is ${state}${because(message)}`, `${demote}docker node rm ${id}`)),
      ];
    return [
      critical(
        problem(
          `Node ${name} is ${state}${because(node.silence === undefined || node.isRebooting ? message : silences[node.silence])}`,
          revive(node),
          ...(mustStay || node.isRebooting
            ? []
            : [`${demote}docker node rm --force ${id}   # if the machine is permanently lost`]),
        ),
      ),
    ];
  }
  if (state !== 'ready') {
    const fix = /no space left/.test(message ?? '') ? freeSpace : 'journalctl -u enxame';
    return [problem(`Node ${name} cannot run new tasks${because(message)}`, onNode(node, fix))];
  }
  if (node.isReachable === false) {
    return [
      problem(
        `The other managers cannot reach the manager on ${name}.`,
        onNode(node, 'systemctl restart enxame'),
      ),
    ];
  }
  if (availability === 'active') return [];
  if (node.awaitedJobs !== undefined)
    return node.awaitedJobs.map((job) =>
      advice(`Node ${name} is being drained, and waits for job ${job} to finish.`, `enxame why ${job}`),
    );
  const what = availability === 'drain' ? 'is drained' : 'is paused and gets no new tasks';
  return [advice(`Node ${name} ${what}.`, `docker node update --availability active ${id}`)];
}

export function nodeHealth({ nodes, nowMs, certificateLifeMs }: ClusterFacts): Identified[] {
  return nodes.flatMap((node) => {
    const { name, health } = node;
    if (health === undefined) return [];
    return diskAndCertificate({
      name,
      health,
      nowMs,
      certificateLifeMs,
      at: (command) => onNode(node, command),
    });
  });
}

export function diskAndCertificate(node: {
  name: string;
  health: NodeHealth;
  nowMs: number;
  certificateLifeMs?: number;
  at(command: string): string | RemoteCommand;
}): Identified[] {
  const { name, health, nowMs, certificateLifeMs = defaultCertificateLifeMs } = node;
  const { bytes, freeBytes, path, fullInMs } = health.disk;
  const found: Identified[] = [];
  const free = `${formatBytes(freeBytes)} of ${formatBytes(bytes)} free in ${path}`;
  // If the volumes have a disk of their own, pruning images frees no space on it.
  const cures = path.endsWith('/volumes')
    ? [
        'enxame volume ls   # see what uses the space',
        'enxame volume move VOLUME --to NODE   # or "promote", with a standby',
      ]
    : [node.at(freeSpace)];
  if (freeBytes < Math.min(freeBytesMin, bytes / 2) || freeBytes < bytes * freeShareMin) {
    found.push(
      aboutNode('disk', node, critical(problem(`The disk of ${name} is nearly full: ${free}.`, ...cures))),
    );
  } else if (fullInMs !== undefined) {
    const what = `The disk of ${name} will be full in about ${formatSpan(fullInMs)} at the current rate: ${free}.`;
    found.push(
      aboutNode(
        'disk',
        node,
        problem(what, node.at('docker system df -v   # see what uses the space'), cures.at(-1)!),
      ),
    );
  }
  const leftMs = (health.certificateEndsAtMs ?? Number.POSITIVE_INFINITY) - nowMs;
  if (leftMs < certificateLifeMs * certificateShareMin) {
    const expiry =
      leftMs > 0 ? `expires in ${formatSpan(leftMs)} and its automatic renewal is overdue` : 'has expired';
    const late = problem(`The certificate of ${name} ${expiry}.`, node.at('systemctl restart enxame'));
    found.push(aboutNode('certificate', node, leftMs > 0 ? late : critical(late)));
  }
  return found;
}

const crashesMin = 3;

/** A check that makes at most one finding about each node. */
const ofEachNode =
  (check: string, find: (node: NodeFacts) => Found | undefined) =>
  ({ nodes }: ClusterFacts): Identified[] =>
    nodes.flatMap((node) => {
      const found = find(node);
      return found ? aboutNode(check, node, found) : [];
    });

export const managerCrashes = ofEachNode('manager', (node) => {
  if ((node.health?.managerCrashes ?? 0) < crashesMin) return undefined;
  return {
    ...problem(`The manager on ${node.name} keeps crashing.`, onNode(node, 'journalctl -u enxame')),
    details: ['Each change of the leader delays deployments and automatic failovers.'],
  };
});

/** Managers that refuse the clients with API tokens, such as CI jobs and the dashboard. */
export const apiPorts = ofEachNode('api', (node) => {
  const fault = node.health?.apiFault;
  if (fault === undefined) return undefined;
  const next = fault.includes('EADDRINUSE')
    ? 'ss -ltnp   # shows which program has the port'
    : 'journalctl -u enxame';
  return problem(`The HTTPS API on ${node.name} has a problem${because(fault)}`, onNode(node, next));
});

/** A node whose disk for volumes is missing writes new volumes to its root disk, where the returning disk would hide them. */
export const missingDisks = ofEachNode('volumes-disk', (node) => {
  const fault = node.health?.missingDisk;
  if (fault === undefined) return undefined;
  return problem(`On ${node.name}, ${fault}`, onNode(node, 'findmnt --verify'));
});

/**
 * The clocks were compared with one manager's. If most nodes agree on another time, that manager is wrong, and this
 * returns their offset.
 */
function usualAheadMs(nodes: ClusterFacts['nodes']): number {
  const all = nodes.flatMap(({ health }) => health?.clockAheadMs ?? []).sort((a, b) => a - b);
  const median = all[Math.floor(all.length / 2)] ?? 0;
  const agreeing = all.filter((each) => Math.abs(each - median) <= clockSkewMsMax).length;
  const isWrong = Math.abs(median) > clockSkewMsMax && agreeing > Math.max(1, nodes.length / 2);
  return isWrong ? median : 0;
}

export function clocks({ nodes, nowMs }: ClusterFacts): Identified[] {
  const usualMs = usualAheadMs(nodes);
  const setClock = (node: NodeFacts): RemoteCommand => onNode(node, 'timedatectl set-ntp true');
  return nodes.flatMap((node) => {
    if (node.silence === 'clock') {
      const text =
        `The certificate of ${node.name} is not valid yet: its start time is later than this manager's clock (${new Date(nowMs).toISOString()}). ` +
        "Either this manager's clock is behind, or the certificate was issued by a manager whose clock was ahead. The node renews the certificate once the clocks are correct.";
      const managers = nodes.filter((each) => each !== node && each.role !== 'worker');
      return aboutNode('clock', node, problem(text, ...[...managers, node].map(setClock)));
    }
    const aheadMs = (node.health?.clockAheadMs ?? usualMs) - usualMs;
    if (Math.abs(aheadMs) <= clockSkewMsMax) return [];
    const skew = `${formatSpan(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead' : 'behind'}`;
    return aboutNode('clock', node, problem(`The clock of ${node.name} is ${skew}.`, setClock(node)));
  });
}

export function versions({ nodes }: ClusterFacts): Found[] {
  const all = [...new Set(nodes.map(({ version }) => version))];
  if (all.length < 2) return [];
  const groups = all.map(
    (one) => `${one} on ${listed(nodes.filter(({ version }) => version === one).map(({ name }) => name))}`,
  );
  return [advice(`Nodes run different versions: ${groups.join(', ')}.`, 'enxame upgrade')];
}
