/** The output of `enxame status`. Pure. */
import { formatBytes, formatSpan } from '#libs/model';
import {
  sshCommand,
  statusOnManager,
  type ClusterFacts,
  type Facts,
  type Finding,
  type NodeAloneFacts,
} from '#libs/status';
import { aligned, printable } from '../output.js';
import { volumeBackupLines, type BackupState } from './volume-backup-lines.js';

export function screenOf(
  facts: Facts,
  findings: readonly Finding[],
  login = 'root',
  backups: readonly BackupState[] = [],
  muteLines: string[] = [],
): string {
  const parts: string[][] = [];
  if (facts.kind === 'cluster')
    parts.push([head(facts)], table(facts), [backupLine(facts), ...trafficLines(facts)]);
  if (facts.kind === 'cluster' && backups.length > 0) parts.push(volumeBackupLines(backups, facts.nowMs));
  if (facts.kind === 'node') parts.push(nodeLines(facts, login));
  if (muteLines.length > 0) parts.push(muteLines);
  const wrong = findings.filter(({ kind }) => kind === 'wrong');
  const advice = findings.filter(({ kind }) => kind === 'advice');
  if (wrong.length > 0) parts.push(['Problems', ...wrong.flatMap(findingLines)]);
  if (advice.length > 0) parts.push(['Suggestions', ...advice.flatMap(findingLines)]);
  if (wrong.length === 0) parts.push(['No problems found.']);
  return parts.map((lines) => `${lines.join('\n')}\n`).join('\n');
}

export function findingLines({ what, details = [], commands }: Finding): string[] {
  return [
    `  ${what}`,
    ...details.map((line) => `    ${printable(line)}`),
    ...commands.map((command) => `      ${command}`),
  ];
}

function head({ nodes, leaderFault }: ClusterFacts): string {
  const managers = nodes.filter(({ role }) => role !== 'worker');
  const reached = managers.filter(({ role, isReachable }) => role === 'leader' || isReachable !== false);
  const spare = reached.length - Math.floor(managers.length / 2) - 1;
  const counts = `${counted(nodes.length, 'node')}, ${counted(managers.length, 'manager')}`;
  if (leaderFault !== undefined) return `${counts}: no leader.`;
  if (spare > 0) return `${counts}: the cluster tolerates the loss of ${counted(spare, 'manager')}.`;
  return `${counts}${managers.length === 1 ? '' : ': the cluster loses quorum if one more manager fails'}.`;
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

function table({ nodes, nowMs }: ClusterFacts): string[] {
  const rows = nodes.map(({ name, address, role, state, availability, version, health }) => [
    name,
    address,
    role,
    availability === 'active' ? state : `${state}, ${availability}`,
    version,
    health === undefined ? '-' : `${formatBytes(health.disk.freeBytes)} of ${formatBytes(health.disk.bytes)}`,
    health?.certificateEndsAtMs === undefined ? '-' : left(health.certificateEndsAtMs - nowMs),
  ]);
  return aligned([['NODE', 'ADDRESS', 'ROLE', 'STATE', 'VERSION', 'DISK FREE', 'CERTIFICATE'], ...rows]);
}

function left(ms: number): string {
  return ms > 0 ? `${formatSpan(ms)}, auto-renews` : 'expired';
}

function backupLine({ backup, targetBackup, nowMs }: ClusterFacts): string {
  const { lastAtMs } = targetBackup ?? {};
  if (lastAtMs !== undefined && lastAtMs >= (backup?.lastAtMs ?? 0))
    return `Last backup of the cluster's state: ${formatSpan(Math.max(nowMs - lastAtMs, 0))} ago, to the backup target.`;
  if (backup?.lastAtMs === undefined)
    return targetBackup ? "Last backup of the cluster's state: none by this cluster." : 'Last backup: none.';
  const repeated = backup.daily ? ', repeated daily' : '';
  return `Last backup: ${formatSpan(Math.max(nowMs - backup.lastAtMs, 0))} ago, to ${backup.to}${repeated}.`;
}

function trafficLines({ nodes, encryption }: ClusterFacts): string[] {
  const linked = nodes
    .filter(({ isPublic, lacksWireGuard }) => isPublic && !lacksWireGuard)
    .map(({ name }) => name);
  if (nodes.length < 2) return [];
  if (encryption === 'on') return ['Traffic between nodes: encrypted.'];
  return encryption === 'off' || linked.length === 0
    ? ['Traffic between nodes: not encrypted, except on encrypted overlay networks.']
    : [
        `Traffic between nodes: encrypted to and from the nodes that have a public address (${linked.join(', ')}).`,
      ];
}

function nodeLines({ name, version, state, managers, health }: NodeAloneFacts, login: string): string[] {
  const disk =
    health === undefined
      ? ''
      : ` Disk: ${formatBytes(health.disk.freeBytes)} of ${formatBytes(health.disk.bytes)} free.`;
  const lines = [`${name} runs Enxame ${version}.${disk}`];
  if (state === 'inactive') {
    lines.push(
      'It is not in a cluster.',
      '      docker swarm init   # create one',
      '      docker swarm join   # run `docker swarm join-token worker` on a manager for the full command',
    );
  } else if (state === 'active') {
    const [manager] = managers;
    lines.push('It is a worker. To see the whole cluster, ask a manager:');
    lines.push(
      `      ${manager === undefined ? 'enxame status' : sshCommand(statusOnManager(manager), login)}`,
    );
  }
  return lines;
}
