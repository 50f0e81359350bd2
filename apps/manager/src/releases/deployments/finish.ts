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
  requestsDuring,
} from '#libs/orchestrator';
import {
  historyOf,
  servicesIn,
  type DeployedService,
  type Deployment,
  type Step,
} from './deployment-table.js';
import type { FinalChecks } from './final-checks.js';
import { isTakenBack } from './manual-changes.js';
import { crashesSince, doubtAbout, keepsCrashing, replicasOf } from './replicas.js';
import { plainly } from './service-steps.js';
import { runsOnce } from './stack-content.js';
import { check } from './step-writes.js';
import { attempt, type Transaction } from './transaction.js';

export interface FinishInput {
  view: ClusterView;
  nowMs: number;
  checks?: Pick<FinalChecks, 'of'> | undefined;
}

const changesServices = ({ steps, data }: Readonly<Deployment>): boolean =>
  data?.action === 'restore' || steps.some(({ action, hasWritten }) => action !== 'keep' || hasWritten);

/** Why a service's tasks are not up, if they are not merely starting. Worded to follow its name. */
function taskTroubleOf({ view, nowMs }: FinishInput, service: Readonly<Service>): string | undefined {
  if (runsOnce(view, service.spec)) return undefined;
  if (doubtAbout(view, service, Infinity) !== undefined) {
    const { running, wanted, failed } = replicasOf(view, service);
    if (failed > 0 || blockageOf(view, service) !== undefined)
      return `has ${running}/${wanted} tasks running`;
  }
  return service.stableRevisionId === service.revisionId && keepsCrashing(view, service, 0, nowMs)
    ? 'keeps crashing'
    : undefined;
}

/** Notes how the unchanged services are before anything changes. Undefined until their nodes have answered. */
export function withStartingState(input: FinishInput, deployment: Readonly<Deployment>): Step[] | undefined {
  const { view, checks } = input;
  const asks = !deployment.allowsErrors && deployment.cancel === undefined;
  let isComplete = true;
  const steps = deployment.steps.map((step): Step => {
    const service = step.action === 'keep' ? view.services.get(step.objectId ?? '') : undefined;
    if (service === undefined) return step;
    if (taskTroubleOf(input, service) !== undefined) return { ...step, wasFailing: true };
    if (!asks || !hasCheck(service.spec)) return step;
    const answer = checks?.of(view, servicesIn(deployment.content).get(step.name)!, 'start');
    isComplete &&= answer !== null;
    return answer ? { ...step, passedCheck: answer.passes } : step;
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

/** A service that does not work. `text` is worded to follow its name. */
interface Trouble {
  name: string;
  text: string;
}

const momentOf = (steps: readonly Step[]): 'end' | 'before pruning' =>
  steps.every(({ state }) => state === 'done') ? 'end' : 'before pruning';

/** The first service that the release has broken. `pending` while a check is under way. */
export function brokenService(
  input: FinishInput,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): Trouble | 'pending' | undefined {
  const { view, checks } = input;
  if (deployment.allowsErrors) return undefined;
  const hasChanged = changesServices(deployment);
  for (const { spec } of hasChanged ? deployment.content.services : []) {
    const service = view.serviceByName(spec.Name);
    const text = service && requestFailure(view, service, 'end', deployment.id);
    if (text !== undefined) return { name: spec.Name, text };
  }
  const moment = momentOf(steps);
  const answers = steps.flatMap(({ stage, name, passedCheck, hasWritten, rolloutId = '' }) => {
    const entry = stage === 'services' ? servicesIn(deployment.content).get(name) : undefined;
    const hasPassed = passedCheck || (hasWritten && findRollout(view, rolloutId)?.evidence === 'checked');
    return entry && hasCheck(entry.spec) && (hasPassed ? hasChanged : passedCheck === false)
      ? { name, hasPassed, answer: checks?.of(view, entry, moment) }
      : [];
  });
  const failed = answers.find(({ hasPassed, answer }) => hasPassed && answer?.passes === false);
  if (failed !== undefined)
    return { name: failed.name, text: `its check passed before, but now ${failed.answer!.text}` };
  return answers.some(({ answer }) => answer === null)
    ? 'pending'
    : brokenByEarlierTry(input, deployment, steps);
}

/** Finds a service that an earlier try has left failing, so that a retry does not succeed by calling that an old problem. */
function brokenByEarlierTry(
  input: FinishInput,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): Trouble | undefined {
  const history = historyOf(input.view, deployment.stack);
  const tries = history.slice(history.findLastIndex(({ state }) => state === 'succeeded') + 1);
  if (deployment.kind !== 'deploy' || tries.length < 2) return undefined;
  for (const { name, text } of troublesOf(input, deployment, steps)) {
    const first = tries.find((row) =>
      row.steps.some((step) => step.name === name && step.action === 'keep' && step.state === 'failed'),
    );
    if (first !== undefined) return { name, text: `it ${text}, as it did in deployment ${first.number}` };
  }
  return undefined;
}

/** The unchanged services that still fail, and those that an undo has left down. */
function troublesOf(input: FinishInput, deployment: Readonly<Deployment>, steps: readonly Step[]): Trouble[] {
  const { view, checks } = input;
  const own = new Map(steps.flatMap((step) => (step.kind === 'service' ? [[step.name, step]] : [])));
  const [moment, hasChanged] = [momentOf(steps), changesServices(deployment)];
  const troubleOf = (entry: DeployedService, service: Readonly<Service>, step: Step | undefined) => {
    const ofTasks = step === undefined || step.wasFailing ? taskTroubleOf(input, service) : undefined;
    if (ofTasks !== undefined || deployment.allowsErrors) return ofTasks;
    const answer = step?.passedCheck === false ? checks?.of(view, entry, moment) : undefined;
    if (answer?.passes === false) return `fails its check (${answer.text})`;
    // Use the requests since this deployment's changes, because earlier errors say nothing about the present.
    const { total, bad } = requestsDuring(view, service, deployment.id);
    const stillFails = total === 0 ? !hasChanged : 2 * bad >= total;
    return stillFails && failsRequests(view, service) ? 'fails its requests' : undefined;
  };
  return deployment.content.services.flatMap((entry) => {
    const { Name: name } = entry.spec;
    const [step, service] = [own.get(name), view.serviceByName(name)];
    const counts = step
      ? step.action === 'keep' && !step.hasWritten
      : deployment.kind === 'undo' && !entry.hasCompleted && !entry.isUnproven;
    const text = counts && service ? troubleOf(entry, service, step) : undefined;
    return text === undefined ? [] : { name, text };
  });
}

export const notUp = (
  input: FinishInput,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): string[] =>
  troublesOf(input, deployment, steps).map(
    ({ name, text }) => `Service ${name} ${text}, as before this deployment. See "enxame why ${name}".`,
  );

/** The unchanged services whose requests were failing, and that have had none since the deployment's changes. */
export function unvisitedSince(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): string[] {
  return (changesServices(deployment) ? steps : []).flatMap(
    ({ name, action, objectId = '', passedCheck }) => {
      const service =
        action === 'keep' && passedCheck === undefined ? view.services.get(objectId) : undefined;
      return service &&
        failsRequests(view, service) &&
        requestsDuring(view, service, deployment.id).total === 0
        ? `${name} was failing its requests, and has had none since`
        : [];
    },
  );
}
