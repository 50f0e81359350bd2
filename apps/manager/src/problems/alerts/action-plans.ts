/** Describes what adding, testing or muting a destination would do. No sentence repeats a URL, which is a secret. Pure. */
import { formatSpan, type ClusterView } from '#libs/model';
import type { ActionPlanDto } from '../../api/action-plan.dto.js';
import {
  destinationMutedUntilMs,
  destinations,
  everything,
  mutes,
  mutingIds,
  openAlerts,
  parseMuteId,
  type Destination,
} from './alert-tables.js';
import { concerns } from './plan-alerts.js';

type Planned = Pick<Destination, 'name' | 'kind' | 'url' | 'mail' | 'stacks' | 'afterMs' | 'withLogs'>;

const alertsShownMax = 2;

const placeOf = ({ url, mail }: Planned): string =>
  mail === undefined ? new URL(url).host : `${mail.to}, through ${new URL(url).host}`;

const getsNoAlerts = (view: ClusterView, name: string, nowMs: number): boolean =>
  Math.max(destinationMutedUntilMs(view, name), mutes.rows(view).get(everything)?.untilMs ?? 0) > nowMs;

export function describeAddition(view: ClusterView, destination: Planned, warnings: string[]): ActionPlanDto {
  const { kind, stacks, afterMs } = destination;
  if (kind === 'heartbeat')
    return {
      effects: [`The cluster sends a request to ${placeOf(destination)} every minute, and no alerts.`],
      warnings,
    };
  const scope = stacks === undefined ? 'the whole cluster' : `stack ${stacks.join(' or ')}`;
  const open = [...openAlerts.rows(view).all()].filter(({ subject }) => concerns(subject, stacks)).length;
  return {
    effects: [
      `Problems of ${scope} are sent to ${placeOf(destination)}${afterMs > 0 ? `, once they have lasted ${formatSpan(afterMs)}` : ''}.`,
      `That includes the problems that exist now${open > 0 ? `, with ${open} open ${open === 1 ? 'alert' : 'alerts'}` : ''}.`,
      ...(destination.withLogs ? ["A message may quote a task's last log line."] : []),
    ],
    warnings,
  };
}

export function describeTest(
  view: ClusterView,
  destination: Readonly<Destination>,
  nowMs: number,
): ActionPlanDto {
  const { name, kind, failure } = destination;
  const isMuted = kind !== 'heartbeat' && getsNoAlerts(view, name, nowMs);
  const warnings = [
    isMuted && `${name} is muted: it gets the test, but no alerts`,
    kind === 'teams' && 'Teams does not report whether it posts a message, so look for it in the channel',
    failure !== undefined && `the last delivery failed: ${failure}`,
  ];
  return {
    effects: [
      `One ${kind === 'heartbeat' ? 'heartbeat' : 'test message'} is sent to ${placeOf(destination)}.`,
    ],
    warnings: warnings.filter((each) => typeof each === 'string'),
  };
}

/** `id` is that of a `Mute`. */
export function describeMute(view: ClusterView, id: string, nowMs: number): ActionPlanDto {
  const untilMsOf = (name: string): number => mutes.rows(view).get(name)?.untilMs ?? 0;
  const all = [...destinations.rows(view).all()].filter(({ kind }) => kind !== 'heartbeat');
  const target = parseMuteId(id);
  const own = all.find(
    ({ name }) => name === target.name && (target.kind ?? 'destination') === 'destination',
  );
  const others = all.filter((each) => each !== own && !getsNoAlerts(view, each.name, nowMs));
  const covered = [...openAlerts.rows(view).all()].filter(({ subject }) =>
    own === undefined ? mutingIds(subject).includes(id) : concerns(subject, own.stacks),
  );
  const more = covered.length - alertsShownMax;
  const warnings = [
    (id === everything || (own !== undefined && others.length === 0)) &&
      'meanwhile nobody is told about new problems',
    untilMsOf(id) > nowMs &&
      `this replaces the mute by ${mutes.rows(view).get(id)?.author}, which lasts until ${new Date(untilMsOf(id)).toISOString().slice(0, 16).replace('T', ' ')} UTC`,
  ];
  return {
    effects: [
      own !== undefined
        ? `No alerts are sent to ${own.name}.`
        : id === everything
          ? 'No alerts are sent to any destination.'
          : `Nothing is sent about ${target.kind ? `${target.kind} ${target.name}` : openAlerts.rows(view).get(id) ? 'this problem' : id}, even if it gets worse.`,
      ...(own !== undefined && others.length > 0
        ? [`Alerts still go to ${others.map(({ name }) => name).join(', ')}.`]
        : []),
      own === undefined
        ? 'Problems that remain are sent when the mute ends. Recoveries are always sent.'
        : 'Waiting messages, recoveries and problems that remain are sent when the mute ends.',
      ...covered.slice(0, alertsShownMax).map(({ subject }) => `Open now: ${subject.message}`),
      ...(more > 0 ? [`Further open alerts: ${more}.`] : []),
    ],
    warnings: warnings.filter((each) => typeof each === 'string'),
  };
}
