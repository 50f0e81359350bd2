/** Lists the mutes for `enxame status`, so that nobody takes silence for health. Pure. */
import { formatSpan, type ClusterView } from '#libs/model';
import { about, advice, shellWord, theCluster, type Identified } from '#libs/status';
import { everything, mutes } from './alert-tables.js';

export function muteFindings(view: ClusterView, nowMs: number): Identified[] {
  return [...mutes.rows(view).all()]
    .filter(({ untilMs }) => untilMs > nowMs)
    .map(({ id, untilMs }) => {
      const [subject, target] =
        id === everything ? ['All alerts', ''] : [`Alerts for ${id}`, ` ${shellWord(id)}`];
      const found = advice(
        `${subject} are muted for another ${formatSpan(untilMs - nowMs)}.`,
        `enxame alert mute${target} --off`,
      );
      return about('mute', theCluster, found, id);
    });
}
