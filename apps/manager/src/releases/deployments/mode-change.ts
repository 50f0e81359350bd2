/**
 * A change of mode removes the service and creates another, which has no previous version to roll back to. If that one
 * fails, the old version comes back from the stack's history, with its anonymous volumes if it was parked. Pure.
 */
import type { ClusterView, Service, ServiceId, TaskImage } from '#libs/model';
import { isWriter, pauseSchedule, stableVersion, usesAnonymousVolumes } from '#libs/orchestrator';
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
import { onFormerService } from './parked-services.js';
import { endedPause } from './paused-schedules.js';
import { goesToOlder, mayHaveRun } from './upgraded-data.js';
import { markDeployed, isDataRestored, plainly, withAddressesOf } from './service-steps.js';
import { fingerprintOf, runsOnce } from './stack-content.js';
import { withoutTakenPorts } from './taken-ports.js';
import { Transaction } from './transaction.js';
import { withRecordedImage } from './unpinned-images.js';
import { withOutcome } from './step-outcome.js';

/** Returns the step with the old version as its object, or else with the reason why that cannot come back. */
export function returnToOldMode(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  step: Step,
  failed: Readonly<Service>,
): Step {
  const { view, context } = transaction;
  const isCancelled = step.state === 'cancelled';
  const old = oldVersion(view, deployment, step);
  // The user wants an undo's version, so it stays if the undo is cancelled.
  if (
    old === undefined ||
    (isCancelled && deployment.kind === 'undo') ||
    isDataRestored(view, deployment.stack)
  )
    return step;
  const staying = (why: string): Step => withOutcome(step, `cannot roll back: ${why}`, true);
  const risk = dataRisk(view, deployment, failed, old);
  if (risk !== undefined) return staying(risk);

  // As in any automatic rollback, skip the permission check for the version that ran. A spec that may differ is
  // checked.
  const isExact = fingerprintOf(old.spec) === step.fingerprint;
  const draft = new Transaction({ ...context, ...(isExact && { access: rootAccess() }), author: 'enxame' });
  draft.add(planRemoval(draft.context, failed));
  const { spec, step: warned } = withoutTakenPorts(
    draft.view,
    {},
    withRecordedImage(draft.view, old, []).spec,
    step,
  );
  const former = onFormerService(draft.context, spec, (renamed, service) =>
    planRestore(renamed, service, { spec, auth: old.auth, action: 'restore' }),
  );
  const objectId = former?.id ?? context.newId<ServiceId>();
  const { changes, refusals } = former ?? planCreate(draft.context, objectId, spec, old.auth);
  if (refusals.length > 0) return staying(plainly(refusals[0]!));
  draft.add(withAddressesOf(failed, changes));
  const pause = endedPause(view, [deployment], step.name);
  if (pause) draft.add(pauseSchedule(draft.view, draft.view.services.get(objectId)!, pause.author));
  transaction.add(draft.changes);
  markDeployed(transaction, step.name);

  const { isNew: _isNew, keepsSites: _keepsSites, keepsNetworks: _keepsNetworks, ...rest } = step;
  const doubt = `it is back as deployment ${old.number} left it, without later changes by other means`;
  const back = { ...rest, objectId, warnings: [...(warned.warnings ?? []), ...(isExact ? [] : [doubt])] };
  return isCancelled
    ? withOutcome(back, 'the update is rolled back')
    : { ...back, state: 'running', text: `rolling back: ${step.text}`, failure: step.text };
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
