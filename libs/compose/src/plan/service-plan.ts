/** The plan for one service. */
import type { ServiceSpec } from '#libs/model';
import type { StackService } from '../convert/stack.js';
import type { LiveService } from './cluster.js';
import type { Difference } from './differences.js';

export interface ServicePlan {
  service: StackService;
  live: LiveService | undefined;
  /** `recreate`: the mode changes, which an update cannot do. `retry`: the same spec, but its job failed or its update paused. */
  action: 'create' | 'update' | 'recreate' | 'retry' | 'unchanged';
  needsBuild: boolean;
  /** An undo has pinned the image that the file's tag still means, so dropping that digest brings no other image. */
  keepsImage: boolean;
  /** Complete once the images are built and the secrets and configs exist. */
  spec: ServiceSpec;
  differences: Difference[];
}

/** False only if the deployment is certain to leave the service as it is. */
export const mayChange = ({ action, needsBuild }: ServicePlan): boolean =>
  action !== 'unchanged' || needsBuild;
