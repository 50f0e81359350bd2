/** Describes what promoting a canary or blue-green rollout would do. Pure. */
import { stackLabel, type ClusterView, type Service } from '#libs/model';
import { authorOf, type Access } from '../../api/routing/index.js';
import type { UpdatePlanDto } from '../../objects/services/admission/update-plan.dto.js';
import { historyOf, isOpen } from '../deployments/deployment-table.js';
import { promotion } from './rollout-commands.js';
import { presentRollout } from './rollouts.presenter.js';
import { specDifferences } from './spec-differences.js';

/** Throws if the promotion would be refused. */
export function describePromotion(
  access: Access,
  view: ClusterView,
  service: Readonly<Service>,
): UpdatePlanDto {
  promotion(service, authorOf(access));
  const { spec, previousSpec = spec } = service;
  const { percent = 0, updatedTasks, currentStep, undecided } = presentRollout(view, service);
  const { requests = 0, errors = 0 } = currentStep?.new ?? {};
  const deployment = historyOf(view, spec.Labels?.[stackLabel] ?? '').find(isOpen);
  const queued = (deployment?.steps ?? []).flatMap(({ state, action, name }) =>
    state === 'queued' && action !== 'keep' ? `${action} ${name}` : [],
  );
  const warnings = [
    updatedTasks === 0 && 'no task of the new version is running yet',
    errors > 0
      ? `the new version has failed ${errors} of ${requests} requests in this step`
      : undecided && 'the checks have not found the new version to be sound',
    queued.length > 0 && `deployment ${deployment!.number} can then go on to: ${queued.join(', ')}`,
  ];
  return {
    effects: [
      `The new version goes from ${percent}% of the traffic to all of it, and replaces the old tasks.`,
      'The remaining checks are skipped.',
    ],
    differences: specDifferences(access, previousSpec, spec),
    warnings: warnings.filter((each) => typeof each === 'string'),
  };
}
