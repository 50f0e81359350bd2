/** In formats 6 to 8, a deployment's record has two facts only as sentences. They get fields of their own. Pure. */
import type { Change, ClusterView } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { deployments, isOpen } from '../releases/deployments/deployment-table.js';

const pause = /^an undo brings its schedule back paused\. It was paused by (.+)$/;
const changedByOthers = /^The stack was not up before this deployment, .* by other means in (.+)\.$/;

const found = (pattern: RegExp, lines: readonly string[] = []): string | undefined =>
  lines.map((line) => pattern.exec(line)?.[1]).find(Boolean);

export function addDeploymentFacts(view: ClusterView): Change[] {
  return [...deployments.rows(view).all()].flatMap((row) => {
    const unrecorded = row.unrecorded ?? found(changedByOthers, row.notes)?.split(', ');
    const steps = row.steps.map((step) => {
      const pausedBy = step.pausedBy ?? found(pause, step.warnings);
      return pausedBy === undefined ? step : { ...step, pausedBy };
    });
    const isConverted = unrecorded === row.unrecorded && isDeepStrictEqual(steps, row.steps);
    const endedAtMs = isOpen(row) ? undefined : row.updatedAtMs;
    return isConverted ? [] : deployments.patch(row, { unrecorded, steps, endedAtMs });
  });
}
