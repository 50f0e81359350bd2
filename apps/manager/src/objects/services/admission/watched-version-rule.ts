/** Warns of an update by hand that builds on a version which a deployment is holding back. Pure. */
import { differences } from '#libs/compose/changes';
import { stackLabel, type Objections, type RuleInput, type ServiceSpec } from '#libs/model';
import { heldSpecOf } from '#libs/orchestrator';
import { holdOnRollout } from '../../../releases/deployments/deployment-table.js';

export function* watchedVersionRule({ view, spec, before }: RuleInput): Objections {
  if (before === undefined || holdOnRollout(view, before) === undefined) return;
  const keepsTasks = (other: ServiceSpec): boolean =>
    differences(
      other,
      { ...other, TaskTemplate: spec.TaskTemplate },
      { networks: new Map(), payloads: new Map() },
    ).length === 0;
  if (![before.spec, heldSpecOf(before) ?? before.spec].some(keepsTasks))
    yield `a deployment was still watching the requests to the new version of ${spec.Name}. This update ends that, and replaces the old tasks even if requests fail. To go back, run: enxame stack undo ${before.spec.Labels?.[stackLabel]}`;
}
