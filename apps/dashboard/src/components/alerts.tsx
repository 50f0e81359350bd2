/** The open alerts, and the destinations that were notified. */
import { seesWholeCluster } from '../api/cluster.js';
import { useLive } from '../api/live.js';
import { api } from '../api/session.js';
import { number } from '../format.js';
import { href } from '../shell/router.js';
import { Action } from './action.js';
import { withCurrentPlan } from './current-plan.js';
import { askWhenPlanned } from './dialog.js';
import { Icon } from './icons.js';
import { Section, Time } from './parts.js';
import { shownPlan } from './plan.js';

const shownMax = 20;

const muteTimes = { 3600: '1 hour', 14400: '4 hours', 86400: '1 day', 604800: '1 week' };

/** Refuses a token that is limited to stacks, because alerts and their destinations belong to the whole cluster. */
export const scopeRefusal = (): string | false =>
  !seesWholeCluster() && 'This needs a token for the whole cluster, and yours is limited to stacks.';

/** Without a target, it mutes everything. `name` is for screen readers and the dialog's title. */
export function MuteAction({ target, name }: { target?: string; name?: string }) {
  const times = (
    <label class="field">
      For
      <select name="value">
        {Object.entries(muteTimes).map(([seconds, title]) => (
          <option key={seconds} value={seconds}>
            {title}
          </option>
        ))}
      </select>
    </label>
  );
  const run = (): void =>
    askWhenPlanned(
      withCurrentPlan({
        read: () => api.call('planAlertMute', { query: { target } }),
        show: (plan) => ({
          title: `Mute ${name ?? 'all alerts'}?`,
          ...shownPlan(plan, times),
          confirm: 'Mute',
        }),
        act: (_plan, seconds) =>
          api
            .call('muteAlerts', { body: { target, seconds: Number(seconds) } })
            .then(({ until }) => `Muted until ${new Date(until).toLocaleString()}`),
      }),
    );
  return (
    <Action
      label={name ? 'Mute' : 'Mute all'}
      icon="mute"
      needs="operator"
      rowName={name}
      run={run}
      refusal={scopeRefusal()}
    />
  );
}

export function AllMuted() {
  const mute = useLive('listAlerts', {}).data?.mutes?.find(({ target }) => target === undefined);
  if (mute === undefined) return null;
  return (
    <p class="card padded" role="status">
      <strong>All alerts are muted</strong> by {mute.author}. The mute ends <Time at={mute.until} />.
    </p>
  );
}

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
            {!mutedUntil && (
              <MuteAction target={key} name={service ? `this alert of ${service}` : 'this alert'} />
            )}
          </li>
        ))}
      </ul>
    </Section>
  );
}
