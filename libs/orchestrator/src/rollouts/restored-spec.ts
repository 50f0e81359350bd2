/**
 * Decides which parts of the current spec survive a rollback. Guards stay, other labels declare this with
 * `onRollback`, and fields in `kept-fields.ts`.
 */
import {
  becomesExclusive,
  declaredLabels,
  formatBindings,
  serviceLabels,
  settingsOf,
  stackLabel,
  tokenStackLabel,
  withGuardsOf,
  type Label,
  type ServiceSpec,
} from '#libs/model';
import { templateText } from '../template.js';
import { keptFields, type WayBack } from './kept-fields.js';
import { exclusiveRefusal, sideBySideRefusal } from './settings.js';

/** The spec's labels that declare this rule. */
function labelsWith(rule: Label['onRollback'], spec: Readonly<ServiceSpec>): [string, string][] {
  return declaredLabels.flatMap((label): [string, string][] =>
    label.onRollback === rule && label.isSetOn(spec) ? [[label.name, label.textIn(spec)!]] : [],
  );
}

function withLabels(spec: Readonly<ServiceSpec>, labels: [string, string][]): ServiceSpec {
  return labels.length === 0 ? spec : { ...spec, Labels: { ...spec.Labels, ...Object.fromEntries(labels) } };
}

/** Returns the earlier spec with the fields that a change during an update has set, if they survive its rollback. */
export function withNewFields(
  before: Readonly<ServiceSpec>,
  after: Readonly<ServiceSpec>,
  earlier: Readonly<ServiceSpec>,
): ServiceSpec {
  return keptFields
    .filter(({ keepsNew, read }) => keepsNew && read(before) !== read(after))
    .reduce((spec, { copy }) => copy(after, spec), earlier);
}

/** Returns the spec to write when a service goes back to `earlier`. */
export function restoredSpec(
  way: WayBack,
  current: Readonly<ServiceSpec>,
  earlier: Readonly<ServiceSpec>,
): ServiceSpec {
  const spec = keptFields
    .filter(({ keptBy }) => keptBy.includes(way))
    .reduce((each, { copy }) => copy(current, each), earlier);
  return withOwnerOf(
    current,
    withPortLimitsOf(current, withRolloutLabelsOf(current, withGuardsOf(current, spec))),
  );
}

/**
 * Keeps the current `tokenStackLabel`, so that a failed update does not lock out the stack's tokens. A rollback that
 * leaves the task template unchanged restores the earlier labels instead.
 */
function withOwnerOf(current: Readonly<ServiceSpec>, earlier: Readonly<ServiceSpec>): ServiceSpec {
  const owner = current.Labels?.[tokenStackLabel];
  if (owner === undefined || earlier.Labels?.[stackLabel] !== undefined) return earlier;
  return hasSameTasks(current, earlier) ? earlier : withLabels(earlier, [[tokenStackLabel, owner]]);
}

function hasSameTasks(a: Readonly<ServiceSpec>, b: Readonly<ServiceSpec>): boolean {
  return templateText(a.TaskTemplate) === templateText(b.TaskTemplate);
}

/**
 * A rollback never makes a private port public. The current limits win over earlier ones, unless the rollback leaves
 * the task template unchanged.
 */
function withPortLimitsOf(current: Readonly<ServiceSpec>, earlier: Readonly<ServiceSpec>): ServiceSpec {
  if (labelsWith('keep-limit', current).length === 0) return earlier;
  const specs = hasSameTasks(current, earlier) ? [current, earlier] : [earlier, current];
  const limits = specs.flatMap((spec) => labelsWith('keep-limit', spec));
  // This label has a limit for each port.
  const bound = new Map(specs.flatMap((spec) => [...(settingsOf(spec).ports.bindings ?? [])]));
  if (bound.size > 0) limits.push([serviceLabels.ports.bindings.name, formatBindings(bound)]);
  return withLabels(earlier, limits);
}

/**
 * Returns the earlier spec with the current rollout labels, because the attempt after a failed one needs them most. A
 * rollback that leaves the task template unchanged is meant to undo labels, so it restores the earlier ones.
 */
function withRolloutLabelsOf(current: Readonly<ServiceSpec>, earlier: Readonly<ServiceSpec>): ServiceSpec {
  // A volume that the spec does not show is the likely reason why the label was dropped for this rollout.
  const mayHaveVolumes = becomesExclusive(current, earlier);
  const canHaveThem =
    !serviceLabels.cron.schedule.isSetOn(earlier) &&
    (sideBySideRefusal(earlier) ?? exclusiveRefusal(earlier, mayHaveVolumes)) === undefined;
  return canHaveThem && !hasSameTasks(current, earlier)
    ? withLabels(earlier, labelsWith('keep', current))
    : earlier;
}

export function withoutRolloutLabels(spec: Readonly<ServiceSpec>): ServiceSpec {
  const Labels = { ...spec.Labels };
  for (const [name] of labelsWith('keep', spec)) delete Labels[name];
  // A rollback keeps this one too.
  delete Labels[tokenStackLabel];
  return { ...spec, Labels };
}
