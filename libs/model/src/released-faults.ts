/**
 * The previous release describes its faults only in sentences. This is the one place that reads them, for the answers
 * of its nodes and the rows of its leader during a rolling upgrade. Keep the patterns as they are when our own messages
 * change.
 */
import { diskFaultIn, type Fault } from './faults.js';

const losses = [
  [/^the data of volume (\S+) is missing on (\S+)$/, 'missing'],
  [/^volume (\S+) was removed and created again on (\S+)$/, 'created-again'],
  [/^volume (\S+) lacks a disk that was mounted at .* on (\S+)$/, 'unmounted'],
  [/^the disk of volume (\S+) has failed on (\S+)$/, 'disk-failed'],
] as const;

const phrases: readonly (readonly [string, Fault])[] = [
  ['That would not hold up a failover', { kind: 'obstacle', sparesMainServices: true }],
  ['the services could not start on', { kind: 'obstacle' }],
  ["has changed or removed files of the standby's copy", { kind: 'copy-damaged' }],
  ['the standby has been promoted already', { kind: 'copy-promoted' }],
  ['the home has announced a reboot', { kind: 'reboot-awaited' }],
  ['is no longer on the node', { kind: 'staging-lost' }],
  [' on the restored files', { kind: 'bad-backup' }],
  [' does not contain ', { kind: 'bad-backup' }],
  ['cannot reach', { kind: 'unreachable' }],
  ['is not mounted', { kind: 'disk', problem: 'unmounted' }],
];

export function releasedFaultIn(error: string): Fault | undefined {
  for (const [pattern, how] of losses) {
    const [, volume, hostname] = pattern.exec(error) ?? [];
    if (volume && hostname) return { kind: 'volume-lost', loss: { volume, hostname, how } };
  }
  const [, reason] = /cannot read from the source node[^:]*: (.*)/s.exec(error) ?? [];
  if (reason !== undefined) return { kind: 'source', reason, disk: diskFaultIn(reason)?.problem };
  const [what] = /a program or mount of the host.*/s.exec(error) ?? [];
  if (what !== undefined) return { kind: 'late-writer', what };
  return phrases.find(([phrase]) => error.includes(phrase))?.[1] ?? diskFaultIn(error);
}
