/** Checks of the cluster's root certificate, backups and Redis. */
import { formatSpan } from '#libs/model';
import type { ClusterFacts } from '../facts.js';
import { advice, listed, onNode, problem, type Found } from './finding.js';

const dayMs = 24 * 3_600_000;
const rootWarningMs = 90 * dayMs;
const backupAgeMsMax = 2 * dayMs;

export function unreadFacts({ unread = [] }: ClusterFacts): Found[] {
  if (unread.length === 0) return [];
  return [
    problem(
      `The manager failed to list the ${listed(unread)}, so they were not checked.`,
      'enxame status   # try again',
    ),
  ];
}

export function rootCertificate({ nowMs, rootEndsAtMs }: ClusterFacts): Found[] {
  const leftMs = rootEndsAtMs - nowMs;
  if (leftMs > rootWarningMs) return [];
  const expiry = leftMs > 0 ? `expires in ${formatSpan(leftMs)}` : 'has expired';
  return [problem(`The cluster's root certificate ${expiry}.`, 'docker swarm ca --rotate')];
}

export function targetBackupAge({ targetBackup, nowMs }: ClusterFacts): Found[] {
  if (targetBackup === undefined) return [];
  const { sinceMs, error, isRestoring } = targetBackup;
  if (isRestoring)
    return [
      problem(
        'The restore of this cluster has not finished. If "enxame restore --from" was interrupted, run it again.',
      ),
    ];
  if (targetBackup.readOnly !== undefined) return [advice(`Nothing is backed up: ${targetBackup.readOnly}.`)];
  if (error !== undefined)
    return [problem(`The last backup of the cluster's state failed: ${error}`, 'enxame backup now')];
  if (nowMs - sinceMs < backupAgeMsMax) return [];
  return [
    problem(
      `The cluster's state has not been backed up for ${formatSpan(nowMs - sinceMs)}.`,
      'enxame backup now',
    ),
  ];
}

export function backupAge({ backup: plan, targetBackup, nowMs }: ClusterFacts): Found[] {
  if (targetBackup !== undefined && !plan?.daily) return [];
  if (plan?.lastAtMs === undefined && plan?.lastError === undefined) {
    return [
      advice(
        'This cluster has no backup.',
        'enxame backup target set --help   # back up to S3, SFTP or a shared directory',
      ),
    ];
  }
  const again = `enxame backup --to ${plan.to}${plan.daily ? ' --daily' : ''}`;
  if (plan.lastError !== undefined) return [problem(`The last backup failed: ${plan.lastError}`, again)];
  const ageMs = nowMs - (plan.lastAtMs ?? 0);
  if (ageMs < backupAgeMsMax) return [];
  const old = `The last backup is ${formatSpan(ageMs)} old`;
  return [
    plan.daily
      ? problem(`${old}, although daily backups are enabled.`, again)
      : advice(`${old}.`, `${again} --daily`),
  ];
}

export function redis({ redisProblem, nodes }: ClusterFacts): Found[] {
  if (redisProblem === undefined) return [];
  return [
    problem(
      `Redis is not storing events and stats: ${redisProblem.replace(/\.$/, '')}. Services are not affected, but past events and stats will be lost if another manager becomes the leader.`,
      ...nodes
        .filter(({ role }) => role === 'leader')
        .map((node) => onNode(node, 'grep redis /etc/enxame/config.json   # shows which server to check')),
    ),
  ];
}
