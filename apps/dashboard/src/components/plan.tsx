/** The effects, differences and warnings that a dialog shows before a change is confirmed. */
import type { HistoryEntry } from '#libs/api-client';
import type { ComponentChildren } from 'preact';
import { sentence } from '../format.js';
import type { Question } from './dialog.js';
import { Icon } from './icons.js';

/** The answer of one of the server's plan routes. */
export interface ServerPlan {
  effects: string[];
  warnings: string[];
  differences?: HistoryEntry['differences'];
}

/** Returns the part of a dialog that shows the plan, with `inputs` below the plan. */
export function shownPlan(
  { effects, warnings, differences = [] }: ServerPlan,
  inputs?: ComponentChildren,
): Pick<Question, 'text' | 'field'> {
  const [text = '', ...rest] = effects;
  const field = (
    <>
      {rest.map((effect) => (
        <p key={effect} class="muted">
          {effect}
        </p>
      ))}
      {differences.length > 0 && <Differences differences={differences} />}
      <Warnings of={warnings} />
      {inputs}
    </>
  );
  return { text, field };
}

/** Only a deployment's differences have the extra fields. `change` is shown if the values are hidden. */
type Difference = HistoryEntry['differences'][number] & { change?: string; overwrites?: boolean };

export function Differences({ differences }: { differences: readonly Difference[] }) {
  return (
    <dl class="differences">
      {differences.map(({ field, before, after, change, overwrites }) => (
        <div key={field}>
          <dt>{field}</dt>
          <dd>
            {before !== undefined && <del>{before}</del>}
            {after !== undefined && <ins>{after}</ins>}
            {(before ?? after) === undefined && change}
            {overwrites && <div class="bad-text">overwrites a change that was made outside a deployment</div>}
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
