/** Warns of an update by hand that builds on a version which a deployment is holding back. Pure. */
import { stackLabel, type Objections, type RuleInput } from '#libs/model';
import { heldSpecOf } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { holdOnRollout } from '../../../releases/deployments/deployment-table.js';

export function* watchedVersionRule({ view, spec, before }: RuleInput): Objections {
  if (before === undefined || holdOnRollout(view, before) === undefined) return;
  if (
    ![before.spec, heldSpecOf(before)].some((each) =>
      isDeepStrictEqual(spec.TaskTemplate, each?.TaskTemplate),
    )
  )
    yield `a deployment was still watching the requests to the new version of ${spec.Name}. This update ends that, and replaces the old tasks even if requests fail. To go back, run: enxame stack undo ${before.spec.Labels?.[stackLabel]}`;
}
