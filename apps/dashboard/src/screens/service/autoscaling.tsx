import type { Operations } from '#libs/api-client';
import { Section, Time } from '../../components/parts.js';
import { number, sentence } from '../../format.js';

type Scaling = Operations['listAutoscaling']['response']['items'][number];

const decisionsMax = 5;

export function Autoscaling({ scaling: { min, max, status, targets, decisions } }: { scaling: Scaling }) {
  const newest = decisions.toSorted((a, b) => b.time.localeCompare(a.time)).slice(0, decisionsMax);
  return (
    <Section title="Autoscaling" note={`${min} to ${max} replicas`}>
      <div class="card padded">
        <div class="summary">
          <strong>{sentence(status)}</strong>
          {targets.map(({ metric, target, current }) => (
            <span key={metric}>
              {metric}: {current === undefined ? 'no data' : number(current)}, target {number(target)}
            </span>
          ))}
        </div>
        {newest.length > 0 && (
          <ol class="steps">
            {newest.map(({ time, from, to, reason }) => (
              <li key={time}>
                <strong>
                  {from} → {to}
                </strong>
                <span>{sentence(reason)}</span>
                <Time at={time} />
              </li>
            ))}
          </ol>
        )}
      </div>
    </Section>
  );
}
