/** Describes what cancelling a deployment would do, by running the leader's planner on a copy of the store. Pure. */
import { atOnce } from '#libs/concurrency';
import type { ActionPlanDto } from '../../api/action-plan.dto.js';
import { downtimeOf } from '../../objects/services/admission/update-plan.js';
import type { WriteContext } from '../../objects/services/service-changes.js';
import { deployments, isOpen, type Deployment } from './deployment-table.js';
import { planDeployment } from './plan-deployment.js';
import { Transaction } from './transaction.js';

/** Limits the simulation, because a step whose job is still running never ends in the copy. */
const roundsMax = 5;

export function describeCancel(context: WriteContext, before: Readonly<Deployment>): ActionPlanDto {
  const copy = new Transaction(context);
  const cancel = before.cancel ?? { by: 'you', stopsJobs: false };
  copy.add([deployments.patch(before, { state: 'running', cancel })]);
  const current = (): Readonly<Deployment> => deployments.rows(copy.view).get(before.id)!;
  for (let round = 0; round < roundsMax && isOpen(current()); round++) {
    const { changes } = atOnce(planDeployment(copy.context, current(), new Map()));
    if (changes.length === 0) break;
    copy.add(changes);
  }

  const effects = ['The deployment starts no further step.'];
  const warnings: string[] = [];
  const [kept, skipped, jobs]: [string[], string[], string[]] = [[], [], []];
  let isIncomplete = false;
  if (before.data?.state === 'running') effects.push(`Its ${before.data.action} of the data is given up.`);
  for (const step of current().steps) {
    const { name, action, state, isJob, hasWritten } = step;
    const result = state === 'cancelled' ? step.outcome : undefined;
    if (result !== undefined) {
      isIncomplete = true;
      const service = copy.view.serviceByName(name);
      const old = context.view.serviceByName(name);
      (result.isWarning ? warnings : effects).push(`Service ${name}: ${result.text}.`);
      const downtime = service && service.revisionId !== old?.revisionId && downtimeOf(copy.view, service);
      if (downtime) warnings.push(`service ${name}: ${downtime}`);
    } else if (state === 'queued' || state === 'skipped') {
      if (action !== 'keep') skipped.push(`${action} ${name}`);
    } else if (isJob) {
      if (state === 'running') effects.push(`Job ${name} runs to its end.`);
      if (hasWritten) jobs.push(name);
    } else if (hasWritten && state !== 'rolled-back') {
      if (isOpen(current()) && state !== 'done' && state !== 'cancelled' && state !== 'failed')
        effects.push(`Service ${name}: its step is cancelled too.`);
      else kept.push(`${action} ${name}`);
    }
  }
  if (kept.length > 0) effects.push(`These changes stay: ${kept.join(', ')}.`);
  if (skipped.length > 0) effects.push(`These are left out: ${skipped.join(', ')}.`);
  if (jobs.length > 0)
    warnings.push(
      `what ${jobs.join(', ')} did to the data stays, also for services that keep their old version`,
    );
  if (kept.length > 0 && (isIncomplete || skipped.length > 0))
    warnings.push(
      'the stack is left with a part of this deployment. An undo afterwards takes that part back',
    );
  return { effects, warnings };
}
