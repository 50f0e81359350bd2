/**
 * A change of mode removes the service and creates another, which has no previous version to roll back to. If that one
 * fails, the old version comes back from the stack's history, with its anonymous volumes if it was parked. Pure.
 */
import type { ClusterView, Service, ServiceId, TaskImage } from '#libs/model';
import {
  isWriter,
  latestRollout,
  pauseSchedule,
  serviceOfRollout,
  stableVersion,
  usesAnonymousVolumes,
} from '#libs/orchestrator';
import { rootAccess } from '../../api/routing/index.js';
import { modeOf } from '../../objects/services/admission/defaults.js';
import { planCreate, planRemoval, planRestore } from '../../objects/services/service-changes.js';
import {
  hasCompletedBefore,
  historyOf,
  type DeployedService,
  type Deployment,
  type Step,
} from './deployment-table.js';
import { isRunningJob, judgeService, type Verdict } from './judge-service.js';
import { onFormerService } from './parked-services.js';
import { endedPause } from './paused-schedules.js';
import { goesToOlder, mayHaveRun } from './paused-update.js';
import { isDataRestored, plainly, withAddressesOf } from './service-steps.js';
import { fingerprintOf, runsOnce } from './stack-content.js';
import { stopIfGivenUp } from './step-writes.js';
import { withoutTakenPorts } from './taken-ports.js';
import { Transaction } from './transaction.js';
import { withRecordedImage } from './unpinned-images.js';

const rollingBack = 'rolling back: ';
const cannotRollBack = '; cannot roll back: ';

/** True once the step's object is the old version again. Its rollout remains that of the service that failed. */
export function hasReturned({ action, objectId, rolloutId }: Step): boolean {
  return action === 'recreate' && rolloutId !== undefined && serviceOfRollout(rolloutId) !== objectId;
}

/** Judges a step for which `hasReturned` is true. */
export function judgeReturn(view: ClusterView, step: Step): Verdict {
  const service = view.services.get(step.objectId ?? '');
  const verdict = judgeService(view, { ...step, rolloutId: service && latestRollout(service).id });
  const cause = step.text.replace(rollingBack, '');
  if (verdict.state === 'done') return { state: 'rolled-back', text: `rolled back: ${cause}` };
  if (verdict.state === 'running') return { ...verdict, text: step.text };
  return { ...verdict, state: 'failed', text: `${cause}; the rollback failed too: ${verdict.text}` };
}

/** Ends the wait for an old version that cannot start. It is not withdrawn, because it should run as soon as it can. */
export function stuckReturn({ text }: Step): Verdict {
  return { state: 'failed', text: `${text.replace(rollingBack, '')}; the old version cannot start yet` };
}

/** Brings back the old version if the step is a change of mode that has been given up. Otherwise returns undefined. */
export function returnToOldMode(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
  step: Step,
): Step | undefined {
  const { view, context } = transaction;
  // The user wants an undo's version, so it stays if the undo is cancelled.
  const isCancelled = step.state === 'cancelled' && deployment.kind === 'deploy';
  if (step.action !== 'recreate' || !step.hasWritten || step.isOverridden) return undefined;
  if ((step.state !== 'failed' && !isCancelled) || hasReturned(step) || step.text.includes(cannotRollBack))
    return undefined;
  // The new service is gone already if it never started.
  const failed = view.serviceByName(step.name);
  if (failed !== undefined && (failed.id !== step.objectId || isRunningJob(view, failed))) return undefined;
  const old = oldVersion(view, deployment, step);
  if (old === undefined || isDataRestored(view, deployment.stack)) return undefined;
  const staying = (why: string): Step => {
    const explained = { ...step, text: step.text + cannotRollBack + why };
    return stopIfGivenUp(transaction, steps, explained) ?? explained;
  };
  const risk = failed && dataRisk(view, deployment, failed, old);
  if (risk !== undefined) return staying(risk);

  // As in any automatic rollback, the version that ran needs no permission. One that may differ from it does.
  const isExact = fingerprintOf(old.spec) === step.fingerprint;
  const draft = new Transaction({ ...context, ...(isExact && { access: rootAccess() }), author: 'enxame' });
  if (failed !== undefined) draft.add(planRemoval(draft.context, failed));
  const { spec, step: warned } = withoutTakenPorts(
    draft.view,
    {},
    withRecordedImage(draft.view, old, []).spec,
    step,
  );
  const former = onFormerService(draft.context, spec, (renamed, service) =>
    planRestore(renamed, service, { spec, auth: old.auth, action: 'restored' }),
  );
  const objectId = former?.id ?? context.newId<ServiceId>();
  const { changes, refusals } = former ?? planCreate(draft.context, objectId, spec, old.auth);
  if (refusals.length > 0) return staying(plainly(refusals[0]!));
  draft.add(withAddressesOf(failed, changes));
  const pause = endedPause(view, [deployment], step.name);
  if (pause) draft.add(pauseSchedule(draft.view, draft.view.services.get(objectId)!, pause.author));
  transaction.add(draft.changes);

  const { isNew: _isNew, keepsSites: _keepsSites, keepsNetworks: _keepsNetworks, ...rest } = step;
  const doubt = `it is back as deployment ${old.number} left it, without later changes by other means`;
  const back = { ...rest, objectId, warnings: [...(warned.warnings ?? []), ...(isExact ? [] : [doubt])] };
  return isCancelled
    ? { ...back, text: 'cancelled; the update is rolled back' }
    : { ...back, state: 'running', text: rollingBack + step.text.replace(/; it never started.*/, '') };
}

/** The last recorded version that worked, if it has another mode. A job or migration is not brought back, because it would run. */
function oldVersion(
  view: ClusterView,
  { stack, content }: Readonly<Deployment>,
  { name, fingerprint }: Step,
): (DeployedService & { number: number }) | undefined {
  const serviceIn = ({ services }: Deployment['content']) => services.find(({ spec }) => spec.Name === name);
  const row = historyOf(view, stack).findLast(
    (each) =>
      each.state === 'succeeded' ||
      // A service stays updated when its deployment fails because of another one.
      (each.steps.some((step) => step.stage === 'services' && step.name === name && step.state === 'done') &&
        fingerprintOf(serviceIn(each.content)!.spec) === fingerprint),
  );
  const old = row && serviceIn(row.content);
  if (old === undefined || old.isUnproven || runsOnce(view, old.spec)) return undefined;
  if (old.hasCompleted || hasCompletedBefore(view, old.spec)) return undefined;
  return modeOf(old.spec) === modeOf(serviceIn(content)!.spec) ? undefined : { ...old, number: row!.number };
}

/** Why replacing the failed service by the old version could cost data, if it could. */
function dataRisk(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  failed: Readonly<Service>,
  old: DeployedService,
): string | undefined {
  const hasServed =
    failed.createdAtMs < (deployment.begunAtMs ?? deployment.createdAtMs) ||
    stableVersion(failed) !== undefined;
  if (hasServed && usesAnonymousVolumes(view, failed.id)) return 'its anonymous volumes would be lost';
  const tasks = view.tasksOfService(failed.id);
  const ran = tasks.flatMap(({ status }) => status.container?.image ?? []);
  const [image, oldImage = ''] = [failed, old].map(({ spec }) => spec.TaskTemplate.ContainerSpec?.Image);
  // An undo adds a digest to the image's name.
  const isOld = ({ id, digest }: TaskImage): boolean =>
    id === old.image?.id || [id, digest].some((each) => oldImage.endsWith(`@${each}`));
  const isOtherImage =
    ran.length === 0
      ? image !== oldImage
      : !ran.every(isOld) && (image !== oldImage || old.image !== undefined);
  const hasWritten = tasks.some((task) => mayHaveRun(task) && isWriter(view, task));
  return isOtherImage && hasWritten && !goesToOlder(view, deployment)
    ? 'its new image may have changed its data'
    : undefined;
}
