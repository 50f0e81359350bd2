/**
 * Compares a stack at the end of its deployment with how it was at the start. A service's rollout has ended by then, but
 * a later change may have broken it. Pure.
 */
import { hasCheck, type ClusterView, type Service } from '#libs/model';
import {
  blockageOf,
  failsRequests,
  findRollout,
  latestRollout,
  requestFailure,
  wasVisited,
} from '#libs/orchestrator';
import { attempt } from './attempt.js';
import { servicesIn, type Deployment, type Step } from './deployment-table.js';
import type { FinalChecks } from './final-checks.js';
import { isTakenBack } from './manual-changes.js';
import { crashesSince, doubtAbout, keepsCrashing, replicasOf } from './replicas.js';
import { plainly } from './service-steps.js';
import { runsOnce } from './stack-content.js';
import { check } from './step-writes.js';
import type { Transaction } from './transaction.js';

export interface FinishInput {
  view: ClusterView;
  nowMs: number;
  checks?: Pick<FinalChecks, 'of'> | undefined;
}

const changesServices = ({ steps, data }: Readonly<Deployment>): boolean =>
  data?.action === 'restore' || steps.some(({ action, hasWritten }) => action !== 'keep' || hasWritten);

/** Why a service is not up, if it is not merely starting. Worded to follow its name. */
export function troubleOf({ view, nowMs }: FinishInput, service: Readonly<Service>): string | undefined {
  if (runsOnce(view, service.spec)) return undefined;
  if (doubtAbout(view, service, Infinity) !== undefined) {
    const { running, wanted, failed } = replicasOf(view, service);
    if (failed > 0 || blockageOf(view, service) !== undefined)
      return `has ${running}/${wanted} tasks running`;
  } else if (failsRequests(view, service) && !wasVisited(view, service)) return 'fails its requests';
  return service.stableRevisionId === service.revisionId && keepsCrashing(view, service, 0, nowMs)
    ? 'keeps crashing'
    : undefined;
}

/** Notes how the unchanged services are before anything changes. Undefined until their nodes have answered. */
export function withStartingState(input: FinishInput, deployment: Readonly<Deployment>): Step[] | undefined {
  const { view, checks } = input;
  const asks = changesServices(deployment) && !deployment.allowsErrors && deployment.cancel === undefined;
  let isComplete = true;
  const steps = deployment.steps.map((step): Step => {
    const service = step.action === 'keep' ? view.services.get(step.objectId ?? '') : undefined;
    if (service === undefined) return step;
    if (troubleOf(input, service) !== undefined) return { ...step, wasFailing: true };
    if (!asks || !hasCheck(service.spec)) return step;
    const answer = checks?.of(view, servicesIn(deployment.content).get(step.name)!, 'start');
    isComplete &&= answer !== null;
    return answer?.passes ? { ...step, passedCheck: true } : step;
  });
  return isComplete ? steps : undefined;
}

/**
 * Reopens a step that is done if its service has since been removed or changed, has crashed, or lacks tasks. Otherwise
 * returns undefined.
 */
export function reopened(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  step: Step,
): Step | undefined {
  const { view } = transaction;
  if (step.state !== 'done' || step.isJob || step.action === 'remove') return undefined;
  const service = view.services.get(step.objectId ?? '');
  if (service === undefined) return { ...step, state: 'running', text: 'checking' };
  if (findRollout(view, step.rolloutId ?? '')?.to.revisionId !== service.revisionId) {
    const { id: rolloutId } = latestRollout(service);
    // `dropOldSites` refuses a changed service.
    if (step.keepsSites || rolloutId === step.rolloutId) return undefined;
    return step.hasWritten && isTakenBack(view, deployment, service.spec)
      ? { ...step, state: 'failed', text: 'taken back by somebody else', isOverridden: true }
      : { ...step, state: 'running', text: 'checking', rolloutId, isOverridden: true };
  }
  const doubt = step.wasFailing ? undefined : doubtAbout(view, service, step.doneAtIndex ?? Infinity);
  if (doubt === undefined) return undefined;
  const isRepeated = step.hasCrashed || crashesSince(view, service, step.doneAtIndex ?? Infinity).length > 1;
  if (doubt === 'crashed' && isRepeated) return { ...step, state: 'failed', text: 'it has crashed again' };
  return attempt(
    transaction,
    (draft) => ({
      ...step,
      state: 'running',
      text: 'checking',
      rolloutId: check(draft, deployment, service),
      ...(doubt === 'crashed' && { hasCrashed: true }),
    }),
    (error) => ({ ...step, state: 'failed', text: `it cannot be checked: ${plainly(error)}` }),
  );
}

/** The first service whose requests or check the release has broken. `pending` while a check is under way. */
export function brokenService(
  { view, checks }: FinishInput,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): { name: string; text: string } | 'pending' | undefined {
  if (deployment.allowsErrors || !changesServices(deployment)) return undefined;
  for (const { spec } of deployment.content.services) {
    const service = view.serviceByName(spec.Name);
    const text = service && requestFailure(view, service, 'end', deployment.id);
    if (text !== undefined) return { name: spec.Name, text };
  }
  const moment = steps.every(({ state }) => state === 'done') ? 'end' : 'before pruning';
  const answers = steps.flatMap(({ stage, name, passedCheck, hasWritten, rolloutId = '' }) => {
    const entry = stage === 'services' ? servicesIn(deployment.content).get(name) : undefined;
    const hasPassed = passedCheck || (hasWritten && findRollout(view, rolloutId)?.evidence === 'checked');
    return entry && hasPassed && hasCheck(entry.spec)
      ? { name, answer: checks?.of(view, entry, moment) }
      : [];
  });
  const failed = answers.find(({ answer }) => answer?.passes === false);
  if (failed !== undefined)
    return { name: failed.name, text: `its check passed before, but now ${failed.answer!.text}` };
  return answers.some(({ answer }) => answer === null) ? 'pending' : undefined;
}

/** Describes the services that were failing before the deployment and still are, and those that an undo has left down. */
export function notUp(
  input: FinishInput,
  { kind, content }: Readonly<Deployment>,
  steps: readonly Step[],
): string[] {
  const judged = new Set(
    steps.flatMap(({ name, wasFailing, hasWritten }) => (wasFailing && !hasWritten ? [] : name)),
  );
  const included = new Set(steps.map(({ name }) => name));
  return content.services.flatMap(({ spec: { Name: name }, hasCompleted, isUnproven }) => {
    const counts =
      !judged.has(name) && (included.has(name) || (kind === 'undo' && !hasCompleted && !isUnproven));
    const service = counts ? input.view.serviceByName(name) : undefined;
    const trouble = service && troubleOf(input, service);
    return trouble ? `Service ${name} ${trouble}, as before this deployment. See "enxame why ${name}".` : [];
  });
}
