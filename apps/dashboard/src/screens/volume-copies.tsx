/** Where a volume's data is: its copies on the nodes, and its newest good backup. */
import type { Operations } from '#libs/api-client';
import { useEffect, useState } from 'preact/hooks';
import { api } from '../api/session.js';
import type { Question } from '../components/dialog.js';
import { Command, Time } from '../components/parts.js';
import { Warnings } from '../components/plan.js';
import { bytes, shortImage } from '../format.js';

type VolumeData = Operations['getVolumeData']['response'];

const roles: Record<VolumeData['copies'][number]['role'], string> = {
  current: 'In use',
  'stand-in': 'Written while a task was away from its data',
  moved: 'From before a move or restore',
  replaced: 'From before the last restore',
  diverged: 'From before a standby was promoted',
  snapshot: 'From before a deployment',
};

export function copiesOf(volume: string): Question {
  return {
    title: `Copies of ${volume}`,
    text: 'What the nodes and the backup target have now.',
    field: <Copies volume={volume} />,
  };
}

/**
 * Fetches once instead of watching, because each request makes the nodes measure the copies and reads the backup
 * target.
 */
function Copies({ volume }: { volume: string }) {
  const [data, setData] = useState<VolumeData | Error>();
  useEffect(
    () => void api.call('getVolumeData', { params: { name: volume } }).then(setData, setData),
    [volume],
  );
  if (data === undefined) return <p class="muted">Asking the nodes and the backup target…</p>;
  if (data instanceof Error) return <Warnings of={[data.message]} />;
  const { copies, standby, backup, targetError } = data;
  return (
    <>
      {copies.length === 0 && <p>No node is known to have a copy.</p>}
      {copies.map(({ name, node, role, isReachable, sizeBytes, takenAt, image }) => (
        <p key={`${name} ${node}`}>
          <strong>{roles[role]}:</strong> {name} on {node} (
          {!isReachable ? 'unreachable' : sizeBytes === undefined ? 'size unknown' : bytes(sizeBytes)})
          {takenAt && (
            <>
              , taken <Time at={takenAt} />
            </>
          )}
          {image && `, written by ${shortImage(image)}`}
        </p>
      ))}
      {standby && (
        <p>
          <strong>Standby:</strong> <Time at={standby.at} /> on {standby.node}
        </p>
      )}
      {backup === undefined ? (
        !targetError && <p>It has no backup.</p>
      ) : (
        <>
          <p>
            <strong>Newest good backup:</strong> <Time at={backup.at} /> ({bytes(backup.sizeBytes)})
            {backup.image && `, made by ${shortImage(backup.image)}`}
            {backup.laterDumper && `. It is older than the dump of service ${backup.laterDumper}.`}
          </p>
          <Command text={backup.command} />
        </>
      )}
      <Warnings of={[targetError && `the backup target could not be read: ${targetError}`]} />
    </>
  );
}
