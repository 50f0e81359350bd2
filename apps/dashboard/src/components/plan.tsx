/** The differences and warnings that a dialog shows before a change is confirmed. */
import type { HistoryEntry } from '#libs/api-client';
import { sentence } from '../format.js';
import { Icon } from './icons.js';

export function Differences({ differences }: Pick<HistoryEntry, 'differences'>) {
  return (
    <dl class="differences">
      {differences.map(({ field, before, after }) => (
        <div key={field}>
          <dt>{field}</dt>
          <dd>
            {before !== undefined && <del>{before}</del>}
            {after !== undefined && <ins>{after}</ins>}
          </dd>
        </div>
      ))}
    </dl>
  );
}

/** Absent and false entries are left out. */
export function Warnings({ of }: { of: readonly (string | false | undefined)[] }) {
  const texts = of.filter((text) => typeof text === 'string');
  if (texts.length === 0) return null;
  return (
    <ul class="warnings">
      {texts.map((text) => (
        <li key={text}>
          <Icon name="alert" />
          <span>{sentence(text)}</span>
        </li>
      ))}
    </ul>
  );
}
