/** The standbys in `enxame volume ls`, and `enxame volume promote`. The leader carries out a promotion. */
import { ApiError, type ApiClient, type Operations } from '#libs/api-client';
import { formatShortSpan, formatSpan } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { apiClient } from '../api.js';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { printable } from '../output.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';
import { Comeback } from './comeback.js';

export type Standby = Operations['listVolumeStandbys']['response']['standbys'][number];
type Plan = Operations['planVolumePromotion']['response'];

const pollMs = 250;
const checkWaitMs = 45_000;
const startWaitMs = 300_000;

export async function readStandbys(client: ApiClient): Promise<Standby[]> {
  return (await client.call('listVolumeStandbys')).standbys;
}

const conditions = {
  ready: '',
  copying: 'first copy',
  late: 'late',
  failing: 'failing',
  'no-node': 'needs a node',
  needed: 'can be promoted',
} satisfies Record<Standby['condition'], string>;

export function standbyCell({
  node,
  ageSeconds,
  condition,
  isAutomatic,
  isCatchingUp,
  isStranded,
}: Standby): string {
  const state = isStranded ? 'the services cannot run there' : conditions[condition];
  const age = ageSeconds === undefined ? '' : `${shortAge(ageSeconds)} old`;
  return [node, age, state || (isCatchingUp && 'catching up'), isAutomatic && 'automatic']
    .filter(Boolean)
    .join(', ');
}

/** Shows exact seconds below five minutes, so that the age can be compared with an interval such as `1m`. */
const shortAge = (seconds: number): string =>
  seconds < 300 ? `${seconds} s` : formatShortSpan(seconds * 1_000);

function planLines({
  volumes,
  services,
  from,
  to,
  copiedAt,
  ageSeconds,
  lossReason,
  warnings,
}: Plan): string[] {
  const copy = `The copy on ${to} is from ${copiedAt.replace(/\.\d+/, '')}, ${formatSpan(ageSeconds * 1_000)} ago.`;
  return [
    `${to} becomes the home of ${volumes.join(', ')}, instead of ${from}.`,
    ...(services.length > 0 ? [`These services restart there: ${services.join(', ')}.`] : []),
    ...(lossReason === undefined
      ? [`${copy} The last changes are sent first, so nothing is lost.`]
      : [
          `${copy} Everything that was written since then is lost, because ${lossReason}.`,
          `Whatever ${from} still has is kept there under another name.`,
        ]),
    ...warnings.map((warning) => `Warning: ${printable(warning)}`),
  ];
}

/** Returns false if there is no promotion, or the caller may not cancel it. Throws for one that a drain started. */
export async function cancelPromotion(name: string): Promise<boolean> {
  try {
    await apiClient().call('cancelVolumePromotion', { params: { name } });
  } catch (error) {
    if (error instanceof ApiError && (error.status === 404 || error.status === 403)) return false;
    throw error;
  }
  console.log(`Cancelled the promotion of volume ${name}.`);
  return true;
}

export async function promoteVolume(name: string, { yes }: { yes: boolean }): Promise<void> {
  const [client, params] = [apiClient(), { name }];
  const plan = await client.call('planVolumePromotion', { params });
  const { from, lossReason, needsOldNodeOff } = plan;
  console.log(planLines(plan).join('\n'));
  if (needsOldNodeOff)
    console.log(
      `If ${from} is only cut off, it still accepts writes, and those are lost too. Switch it off first.`,
    );
  await askWhetherToGoOn(
    { yes },
    needsOldNodeOff ? `Is ${from} switched off, and should ${plan.to} take over?` : undefined,
  );

  const present = yes ? plan : await client.call('planVolumePromotion', { params });
  if (present.from !== from || present.to !== plan.to)
    throw new UserError(
      `the home is now ${present.from}, and the standby ${present.to}. Nothing was changed`,
    );
  const body = { acceptsLoss: lossReason !== undefined, isOldNodeOff: needsOldNodeOff };
  const read = async () => {
    await sleep(pollMs);
    return retryDuringOutage(
      () => client.call('getVolumePromotion', { params }),
      'The promotion may have succeeded. Look at the home in "enxame volume ls" before you try again',
    );
  };
  let promotion = await client.call('promoteVolume', { params, body });
  console.log('The promotion continues if you interrupt this command.');
  for (const shown = new Set<string>(); promotion.state === 'running'; promotion = await read()) {
    const { waitsFor, stoppingTasks = [] } = promotion;
    const waits = stoppingTasks.map((task) => `task ${task} to exit, at most for its grace period`);
    if (waitsFor !== undefined) waits.push(`a ${waitsFor} of the volume to end`);
    for (const wait of waits.filter((each) => !shown.has(each))) {
      shown.add(wait);
      console.log(`Waiting for ${wait}`);
    }
  }
  for (let waitedMs = 0; promotion.isChecking && waitedMs < checkWaitMs; waitedMs += pollMs) {
    const next = await read();
    // Another promotion has begun.
    if (next.to !== promotion.to) break;
    promotion = next;
  }
  const { state, error = '', volumes, to, lostSeconds, divergedVolumes, lateWriter } = promotion;
  if (state === 'failed')
    throw new UserError(
      `could not promote the standby of volume ${name}: ${printable(error)}. The home is still ${from}`,
    );
  if (lateWriter !== undefined)
    throw new UserError(
      `${to} is now the home of ${volumes.join(', ')}, but on ${from}, ${printable(lateWriter)}. Whatever that writes stays in the old copy. Stop it, and look at the copy before you remove it`,
    );
  console.log(
    `${to} is now the home of ${volumes.join(', ')}. ${lostSeconds === undefined ? 'Nothing was lost' : `At most ${lostSeconds} seconds of writes were lost`}.`,
  );
  if (promotion.isChecking)
    console.log(`Warning: ${from} has not yet confirmed that no program on the host wrote to the old copy.`);
  if (divergedVolumes.length > 0)
    console.log(`${from} will keep its data as ${divergedVolumes.join(', ')}, if it still has it.`);

  if (promotion.monitorMs !== undefined)
    console.log(`Waiting until the tasks have run for ${formatSpan(promotion.monitorMs)}.`);
  const shownErrors = new Set<string>();
  const comeback = new Comeback(performance.now(), startWaitMs);
  for (; ; promotion = await read()) {
    if (promotion.to !== to)
      throw new UserError(
        `the volumes are moving on to ${promotion.to}, before all tasks have run steadily on ${to}${promotion.refusal ? `: ${printable(promotion.refusal)}` : ''}`,
      );
    const waiting = promotion.waitingTasks.toSorted(
      (a, b) => Number(b.needsUser ?? 0) - Number(a.needsUser ?? 0),
    );
    const [[task], { runningTasks }] = [waiting, promotion];
    const verdict = comeback.judge(
      {
        waitingTasks: waiting.map(
          (each) => `task ${each.name} is not running: ${each.error ?? `it is ${each.state}`}`,
        ),
        needsUser: task?.needsUser === true,
        runningTasks,
        failedTasks: promotion.failedTasks,
        monitorMs: promotion.monitorMs,
        hasTasks: runningTasks?.length !== 0,
      },
      performance.now(),
    );
    if (verdict?.isBack) return console.log(verdict.seen);
    if (verdict)
      throw new UserError(
        `the standby was promoted, but ${task ? printable(verdict.task) : 'its tasks keep being replaced'}`,
      );
    if (task?.error !== undefined && !shownErrors.has(task.error)) {
      shownErrors.add(task.error);
      console.log(`Waiting for task ${task.name}: ${printable(task.error)}`);
    }
  }
}
