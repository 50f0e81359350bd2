/** The open alerts, and who has been told. */
import { useLive } from '../api/live.js';
import { number } from '../format.js';
import { href } from '../shell/router.js';
import { Icon } from './icons.js';
import { Section, Time } from './parts.js';

const shownMax = 20;

export function OpenAlerts() {
  const alerts = useLive('listAlerts', {}).data?.alerts ?? [];
  if (alerts.length === 0) return null;
  return (
    <Section
      title="Open alerts"
      note={
        alerts.length > shownMax
          ? `${shownMax} of ${number(alerts.length)}; "enxame alert ls" lists all`
          : undefined
      }
    >
      <ul class="card timeline">
        {alerts.slice(0, shownMax).map(({ key, message, since, service, sentTo, mutedUntil }) => (
          <li key={key} class={mutedUntil ? '' : 'level-problem'}>
            <Icon name="bell" />
            <div>
              <p>{service ? <a href={href('services', service)}>{message}</a> : message}</p>
              <p class="note">
                Began <Time at={since} /> ·{' '}
                {sentTo.length > 0 ? `sent to ${sentTo.join(', ')}` : 'not sent to anyone'}
                {mutedUntil && (
                  <>
                    {' '}
                    · mute ends <Time at={mutedUntil} />
                  </>
                )}
              </p>
            </div>
          </li>
        ))}
      </ul>
    </Section>
  );
}
