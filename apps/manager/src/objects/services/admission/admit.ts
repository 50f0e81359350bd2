/** The one place that decides whether the cluster accepts a service spec. Create, update, rollback and the dry run all call it. Pure. */
import { findNetwork } from '#libs/docker-api';
import {
  bridgeNetwork,
  EnxameError,
  hostNetwork,
  isEnxameError,
  parkedLabel,
  settingsOf,
  type ClusterView,
  type RuleInput,
  type Service,
  type ServiceRule,
  type ServiceSettings,
  type ServiceSpec,
} from '#libs/model';
import { requireInScope, type Access } from '../../../api/routing/access.js';
import { repairRule, secondReplicaRule } from '../exclusive-volumes.js';
import { withOrderOf } from '../reference-order.js';
import { checkServiceSpec } from '../service-rules.js';
import { completed, modeOf } from './defaults.js';
import { claimRules, specRules } from './rules.js';
import { essence, isOnlyScaled } from './scaled-spec.js';
import {
  isDoneScrub,
  requirePreviewRules,
  withPreviewSettings,
} from '../../../releases/previews/preview-admission.js';
import { isDeepStrictEqual } from 'node:util';

export interface Verdict {
  /** Empty if the spec is accepted. A write fails with the first one. */
  refusals: EnxameError[];
  warnings: string[];
}

export interface Admission extends Verdict {
  /** The spec to store, unless it is refused. */
  spec: ServiceSpec;
  settings: ServiceSettings;
  /** Set if the spec is accepted, but the service stays as it is. */
  whyKept?: string;
}

/** `before` is the stored service, or undefined to create one. For a rollback, `sent` is one of the service's earlier specs. */
export function admit(
  view: ClusterView,
  access: Access,
  before: Readonly<Service> | undefined,
  sent: ServiceSpec,
  { isRollback = false } = {},
): Admission {
  try {
    // The caller's permissions come first, because later refusals may name other stacks' objects.
    requireInScope(access, 'service', before?.spec ?? { Name: sent.Name, Labels: sent.Labels });
    const confined = withPreviewSettings(view, sent);
    const spec = permitted(view, access, before?.spec, confined, isRollback);
    if (before !== undefined) requireSameIdentity(before.spec, spec);
    if (before !== undefined && !isRollback) refuseStartingParked(spec);
    if (isRollback) requireNetworks(view, spec);
    requirePreviewRules(view, spec);
    checkServiceSpec(view, spec, before?.id);
    if (before === undefined) requireFreeName(view, spec.Name);
    const verdict = applyRules({ view, spec, before, isRollback });
    if (confined !== sent && !isDeepStrictEqual(essence(confined), essence(sent)))
      verdict.warnings.push('the rules for previews have changed or dropped some of these settings');
    if (access.policy && before && isOnlyScaled(before.spec, spec))
      verdict.warnings.push(...access.policy.storedWarnings(view, before.spec));
    const whyKept =
      'a scrub runs once for each copy of the data, so it stays as it is until "enxame preview reset"';
    return {
      spec,
      settings: settingsOf(spec),
      ...verdict,
      ...(before && isDoneScrub(view, before) && { whyKept }),
    };
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    return { spec: sent, settings: settingsOf(sent), refusals: [error], warnings: [] };
  }
}

/** Returns the spec with its defaults filled in and the policy of the caller's token applied. */
function permitted(
  view: ClusterView,
  { policy }: Access,
  stored: ServiceSpec | undefined,
  sent: ServiceSpec,
  isRollback: boolean,
): ServiceSpec {
  if (stored !== undefined && isRollback) return policy?.admitRestore(view, sent, stored) ?? sent;
  const spec = completed(view, sent);
  if (stored === undefined) return policy?.admitCreate(view, spec) ?? spec;
  const ordered = withOrderOf(stored, spec);
  return policy?.admitUpdate(view, ordered, stored) ?? ordered;
}

function requireSameIdentity(stored: ServiceSpec, spec: ServiceSpec): void {
  if (spec.Name !== stored.Name)
    throw new EnxameError('not-implemented', 'invalid Name: renaming services is not supported');
  if (modeOf(spec) !== modeOf(stored))
    throw new EnxameError('not-implemented', 'invalid Mode: service mode change is not allowed');
}

/** An earlier spec's networks were resolved when it was written, and may have been removed since. */
function requireNetworks(view: ClusterView, { TaskTemplate }: ServiceSpec): void {
  for (const { Target = '' } of TaskTemplate.Networks ?? [])
    if (Target !== hostNetwork && Target !== bridgeNetwork && findNetwork(view, Target) === undefined)
      throw new EnxameError(
        'failed-precondition',
        `the earlier version uses network ${Target}, which was removed`,
      );
}

function refuseStartingParked({ Name, Labels, Mode }: ServiceSpec): void {
  if (Labels?.[parkedLabel] === undefined || Mode?.Replicated?.Replicas === 0) return;
  throw new EnxameError(
    'failed-precondition',
    `a deployment or undo has stopped service ${Name} and kept only its anonymous volumes, so it would start without its settings. Deploy it again instead`,
  );
}

function requireFreeName(view: ClusterView, name: string): void {
  if (view.serviceByName(name) === undefined) return;
  throw new EnxameError(
    'conflict',
    `rpc error: code = AlreadyExists desc = name conflicts with an existing object: service ${name} already exists`,
  );
}

/** Applies the lists in `rules.ts`. */
export function applyRules(input: RuleInput): Verdict {
  const refusals = new Map<string, EnxameError>();
  const warnings = new Set<string>();
  for (const rule of [...specRules, ...claimRules]) {
    for (const objection of rule(input)) {
      if (typeof objection === 'string') warnings.add(objection);
      else if ((input.isRollback && specRules.includes(rule)) || isStoredFault(input, rule, objection))
        warnings.add(objection.message);
      else refusals.set(objection.message, objection);
    }
  }
  return { refusals: [...refusals.values()], warnings: [...warnings] };
}

function isStoredFault(
  { view, spec, before }: RuleInput,
  rule: ServiceRule,
  { message }: EnxameError,
): boolean {
  // These two rules always refuse, because scaling is what causes their fault.
  if (before === undefined || rule === repairRule || rule === secondReplicaRule) return false;
  if (isOnlyScaled(before.spec, spec)) return true;
  return [...rule({ view, spec: before.spec, before })].some(
    (each) => isEnxameError(each) && each.message === message,
  );
}
