import { Field } from '../../api/routing/index.js';
import { rolloutEvidence, type RolloutEvidence } from '#libs/model';
import {
  dataActions,
  deploymentKinds,
  deploymentStates,
  failureActions,
  objectKinds,
  stepActions,
  stepStates,
  type DataStep,
  type Deployment,
  type Step,
} from './deployment-table.js';

const optional = true;
const changeKinds = ['added', 'removed', 'changed'] as const;

export class DependencyDto {
  @Field('string', { description: 'The name of another service of the deployment' }) service!: string;
  @Field('boolean', { optional, description: 'If false, go on even if that service fails. Default: true' })
  required?: boolean;
}

export class ServiceRequestDto {
  @Field('object', {
    description:
      'The spec in the format of POST /services/create. Secrets and configs may be given by name alone',
  })
  spec!: object;
  @Field([DependencyDto], { optional, description: 'The services that must be up, or complete, first' })
  after?: DependencyDto[];
  @Field('string', { optional, description: 'Registry credentials in the format of X-Registry-Auth' })
  registryAuth?: string;
}

export class RemovalDto {
  @Field('string', { values: objectKinds }) kind!: Step['kind'];
  @Field('string') name!: string;
  @Field('boolean', {
    optional,
    description:
      'Remove this service just before another one takes its port or its data. If none does, it goes before the others change',
  })
  first?: boolean;
}

export class OriginDto {
  @Field('string', { optional, description: 'A description for the history' }) message?: string;
  @Field('string', { optional, description: 'Shown beside the author, such as anna@laptop. Not verified' })
  client?: string;
  @Field('string', {
    optional,
    description:
      'A unique value. Repeating a request with the same one returns the same deployment. A different request with it fails with 409',
  })
  requestId?: string;
  @Field('integer', {
    optional,
    min: 0,
    description: "Fail with 409 unless this is the number of the stack's latest deployment",
  })
  basedOn?: number;
}

export class DeploymentRequestDto extends OriginDto {
  @Field([ServiceRequestDto], { description: 'Services to create, update or check. Others are left alone' })
  services!: ServiceRequestDto[];
  @Field(['object'], {
    optional,
    description: 'Networks to create unless they exist, in the format of POST /networks/create',
  })
  networks?: object[];
  @Field(['object'], {
    optional,
    description: 'Secrets to create or replace, in the format of POST /secrets/create',
  })
  secrets?: object[];
  @Field(['object'], {
    optional,
    description: 'Configs to create or replace, in the format of POST /configs/create',
  })
  configs?: object[];
  @Field([RemovalDto], { optional, description: 'What to remove once every service has succeeded' })
  remove?: RemovalDto[];
  @Field('string', {
    optional,
    values: failureActions,
    description: 'With rollback, a failure starts an undo. Default: stop',
  })
  onFailure?: Deployment['onFailure'];
  @Field('boolean', {
    optional,
    description: 'Accept the release even if requests or checks fail, as for a maintenance page',
  })
  allowErrors?: boolean;
  @Field('string', { optional, description: 'The commit that is deployed' }) commit?: string;
  @Field('boolean', {
    optional,
    description:
      "First take a snapshot of the stack's pinned volumes, and deploy nothing if that fails. Default: as the label enxame.snapshot says",
  })
  snapshot?: boolean;
}

const undoWithData =
  'Also restore the snapshot that has the data of that deployment. The replaced data is kept';
const undoTo =
  'The deployment to return to. Default: the last different one that succeeded or, after an undo, the same one again';

export class StackUndoRequestDto extends OriginDto {
  @Field('string', {
    optional,
    description: "The plan's `stateId`. Fail with 409 if a service has changed since",
  })
  stateId?: string;
  @Field('integer', { optional, min: 1, description: undoTo }) to?: number;
  @Field('boolean', { optional, description: undoWithData }) withData?: boolean;
  @Field('boolean', {
    optional,
    description: 'Accept the release even if requests or checks fail, as for a maintenance page',
  })
  allowErrors?: boolean;
}

export class StackUndoQueryDto {
  @Field('integer', { optional, min: 1, description: undoTo }) to?: number;
  @Field('boolean', { optional, description: undoWithData }) withData?: boolean;
}

export class CancelRequestDto {
  @Field('boolean', {
    optional,
    description: 'Also stop and remove running jobs, such as migrations. By default they run to their end',
  })
  stopJobs?: boolean;
}

export class DeploymentQueryDto {
  @Field('integer', {
    optional,
    min: 0,
    max: 600,
    description: 'Wait up to this many seconds while the state is running',
  })
  wait?: number;
  @Field('integer', {
    optional,
    description: 'With `wait`: wait until the deployment has a later version than this one instead',
  })
  version?: number;
  @Field('boolean', { optional, description: 'Ignored. The CLI of 0.9.0 sends it' }) probe?: boolean;
}

export class StepChangeDto {
  @Field('string', { description: 'Such as image or env LOG_LEVEL' }) field!: string;
  @Field('string', { values: changeKinds }) change!: (typeof changeKinds)[number];
  @Field('string', {
    optional,
    description: 'Omitted for values that may be secret, and for roles below deployer',
  })
  before?: string;
  @Field('string', { optional }) after?: string;
  @Field('boolean', { optional, description: 'In an undo: the present value was set outside a deployment' })
  overwrites?: boolean;
}

export class DeploymentStepDto {
  @Field('string', { values: [...objectKinds, 'volume'] }) kind!: Step['kind'] | 'volume';
  @Field('string') name!: string;
  @Field('string', { values: [...stepActions, ...dataActions] }) action!: Step['action'] | DataStep['action'];
  @Field('string', {
    values: stepStates,
    description: 'ready: started, but still monitored. waiting: for a promotion. skipped: never started',
  })
  state!: Step['state'];
  @Field('boolean', { description: 'Whether the service runs once to completion, as a migration does' })
  isJob!: boolean;
  @Field('string', { description: 'The progress or the result, in words' }) text!: string;
  @Field('boolean', { optional, description: 'The step has removed its object, and not only stopped it' })
  isRemoved?: boolean;
  @Field('string', { optional, description: "The ID of the service's rollout" }) rollout?: string;
  @Field('string', {
    optional,
    values: rolloutEvidence,
    description: 'For a service that was changed: its tasks passed a check, answered visitors, or only ran',
  })
  evidence?: RolloutEvidence;
  @Field([StepChangeDto]) changes!: StepChangeDto[];
  @Field(['string']) warnings!: string[];
}

export class DeploymentSummaryDto {
  @Field('string') stack!: string;
  @Field('integer') number!: number;
  @Field('string', {
    values: deploymentKinds,
    description: 'existing: the stack as it was found before the next deployment',
  })
  kind!: Deployment['kind'];
  @Field('string', {
    values: deploymentStates,
    description: 'waiting: only a promotion is missing. The states after that one are final',
  })
  state!: Deployment['state'];
  @Field('string', {
    optional,
    description: 'For the latest deployment, if it succeeded: why the stack is not up now',
  })
  trouble?: string;
  @Field('string', {
    optional,
    description: 'Why it did not succeed',
  })
  reason?: string;
  @Field('string') author!: string;
  @Field('string', { optional }) message?: string;
  @Field('string', { optional }) commit?: string;
  @Field('string', { description: 'In RFC 3339 format' }) startedAt!: string;
  @Field('string', { optional }) endedAt?: string;
  @Field('integer', { optional, description: 'In an undo: the deployment that it returns to' })
  restores?: number;
  @Field('integer', { optional, description: 'In an automatic undo: the deployment that failed' })
  causedBy?: number;
  @Field('integer', { optional, description: 'The automatic undo that followed this failure' })
  undoneBy?: number;
  @Field(['string'], {
    optional,
    description:
      'For a success: the unchanged services that were failing before it, and still were at its end',
  })
  notUp?: string[];
}

export class SnapshotCopyDto {
  @Field('string') volume!: string;
  @Field('string', { description: 'The name of the volume that holds the copy' }) name!: string;
  @Field('string') node!: string;
  @Field('integer', { description: 'A reflink shares most of this space with the original' })
  sizeBytes!: number;
}

export class StackSnapshotDto {
  @Field('string', { description: 'In RFC 3339 format' }) takenAt!: string;
  @Field('integer', {
    optional,
    description: 'The deployment whose data it has, which an undo can return to. See also changedBy',
  })
  dataOf?: number;
  @Field(['integer'], {
    optional,
    description: 'Deployments that had failed or been undone, and whose migrations it may have too',
  })
  changedBy?: number[];
  @Field([SnapshotCopyDto]) copies!: SnapshotCopyDto[];
}

export class DeploymentDto extends DeploymentSummaryDto {
  @Field('integer', { description: 'Increases with every change' }) version!: number;
  @Field('string', { values: failureActions }) onFailure!: Deployment['onFailure'];
  @Field('string', { optional }) cancelledBy?: string;
  @Field(['string'], { description: 'What the user should know, such as that data stays migrated' })
  notes!: string[];
  @Field(['string'], {
    optional,
    description: 'For the latest deployment, if it has ended: how the stack differs now',
  })
  since?: string[];
  @Field(['string'], {
    optional: true,
    description:
      'The notes that say what was not seen to work, such as a published port that no task had opened',
  })
  unconfirmed?: string[];
  @Field([DeploymentStepDto]) steps!: DeploymentStepDto[];
  @Field(StackSnapshotDto, { optional, description: 'The snapshot that it took first, while that is kept' })
  snapshot?: StackSnapshotDto;
}

export class DeploymentListDto {
  @Field([DeploymentDto], { description: 'Oldest first' }) items!: DeploymentDto[];
}

export class NeededImageDto {
  @Field('string') service!: string;
  @Field('string') image!: string;
  @Field('boolean', { description: 'The undo stops or removes what serves now before it tries this image' })
  stopsFirst!: boolean;
}

export class StackUndoPlanDto {
  @Field(DeploymentSummaryDto, { description: 'The deployment that the stack would return to' })
  target!: DeploymentSummaryDto;
  @Field('integer', { description: 'Pass it to the undo, so that it fails if the plan is out of date' })
  basedOn!: number;
  @Field('string', { optional, description: 'The same, for changes outside deployments' }) stateId?: string;
  @Field('boolean', { description: 'False if the stack is already there' }) hasChanges!: boolean;
  @Field(StackSnapshotDto, {
    optional,
    description: 'The snapshot that `withData` restores, if there is one',
  })
  snapshot?: StackSnapshotDto;
  @Field(['string'], { description: 'The services that stop while the data is replaced' }) stops!: string[];
  @Field([NeededImageDto], { optional, description: 'The images that a node or a public registry must have' })
  images?: NeededImageDto[];
  @Field(['string']) notes!: string[];
  @Field(['string'], { optional, description: 'The notes about downtime, lost routes and the like' })
  consequences?: string[];
  @Field([DeploymentStepDto]) steps!: DeploymentStepDto[];
}

export class StackDto {
  @Field('string') name!: string;
  @Field('integer', { description: 'The number of services' }) services!: number;
  @Field(DeploymentSummaryDto, { optional, description: 'The latest deployment' })
  deployment?: DeploymentSummaryDto;
}

export class StackListDto {
  @Field([StackDto]) items!: StackDto[];
}
