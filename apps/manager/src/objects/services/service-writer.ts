/** Stores changes to services. Each method throws the first admission error, or returns the result for the caller. */
import { findService } from '#libs/docker-api';
import {
  EnxameError,
  isJob,
  type ClusterStore,
  type ClusterView,
  type IdSource,
  type RegistryAuth,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import type { Clock } from '../../timing/clock.js';
import { proposeInSequence, requireSpecOf } from '../../api/edge/in-sequence.js';
import {
  clockToken,
  idSourceToken,
  randomToken,
  storeToken,
  type RandomBytes,
} from '../../api/edge/providers.js';
import { randomName } from './random-name.js';
import { requireInScope, type Access } from '../../api/routing/index.js';
import { restoredDataWarnings } from '../../releases/deployments/restored-data.js';
import { routeWarnings } from '../../traffic/gateway/route-warnings.js';
import type { UpdatePlanDto } from './admission/update-plan.dto.js';
import { describeUpdate } from './admission/update-plan.js';
import { addedWriterError } from './added-writer.js';
import { jobWriterObjections } from './exclusive-volumes.js';
import {
  planCreate,
  planRemoval,
  planRestore,
  planUpdate,
  rollbackTarget,
  type Restoration,
  type ServiceWrite,
  type UpdateOptions,
  type WriteContext,
} from './service-changes.js';

const nameAttemptsMax = 100;

type Chooser = (view: ClusterView, service: Readonly<Service>) => Restoration;

export interface Written {
  warnings: string[];
  rolloutId: string;
}

@Injectable()
export class ServiceWriter {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
  ) {}

  async create(access: Access, sent: ServiceSpec, auth?: RegistryAuth): Promise<Written & { id: ServiceId }> {
    const id = this.newId<ServiceId>();
    const written = await this.#write(access, (context) =>
      planCreate(context, id, { ...sent, Name: sent.Name || this.#freeName(context.view) }, auth),
    );
    return { id, ...written };
  }

  update(access: Access, reference: string, sent: ServiceSpec, options: UpdateOptions): Promise<Written> {
    return this.#write(access, (context) => {
      const service = findInScope(context, reference);
      requireSpecOf(service, options.version);
      return planUpdate(context, service, { ...sent, Name: sent.Name ?? service.spec.Name }, options);
    });
  }

  /** `docker service rollback`: swaps the current and previous specs, and rolls out with the rollback settings. */
  rollBack(access: Access, reference: string, version: number): Promise<Written> {
    return this.restore(access, reference, (view, service) => {
      requireSpecOf(service, version);
      return rollbackTarget(view, service);
    });
  }

  /** Rolls back to the spec that `choose` returns. `choose` is called again if the service changes meanwhile. */
  restore(access: Access, reference: string, choose: Chooser): Promise<Written> {
    return this.#write(access, (context) => {
      const service = findInScope(context, reference);
      return planRestoreByHand(context, service, choose(context.view, service));
    });
  }

  /** Says what `update` would do. */
  describeUpdate(access: Access, reference: string, sent: ServiceSpec): UpdatePlanDto {
    const context = this.#context(access);
    const service = findInScope(context, reference);
    const spec = { ...sent, Name: sent.Name ?? service.spec.Name };
    const write = planUpdate(context, service, spec, { version: service.version });
    return describeUpdate(context, service, besideOwners(context.view, write));
  }

  /** Says what `restore` would do. */
  describeRestore(access: Access, reference: string, choose: Chooser): UpdatePlanDto {
    const context = this.#context(access);
    const service = findInScope(context, reference);
    const write = planRestoreByHand(context, service, choose(context.view, service));
    return describeUpdate(context, service, besideOwners(context.view, write));
  }

  async remove(access: Access, reference: string): Promise<void> {
    await proposeInSequence(this.store, () => {
      const context = this.#context(access);
      return planRemoval(context, findService(context.view, reference));
    });
  }

  async #write(access: Access, plan: (context: WriteContext) => ServiceWrite): Promise<Written> {
    let write!: ServiceWrite;
    await proposeInSequence(this.store, () => {
      const context = this.#context(access);
      write = besideOwners(context.view, plan(context));
      if (write.refusals.length > 0) throw write.refusals[0];
      return write.changes;
    });
    const view = this.store.view();
    // Which service wins a route is known only once the spec is stored.
    const warnings = [...write.warnings, ...routeWarnings(write.spec, view)];
    return { warnings, rolloutId: write.rolloutId! };
  }

  #context(access: Access): WriteContext {
    return { view: this.store.view(), access, nowMs: this.clock.nowMs(), newId: this.newId };
  }

  #freeName(view: ClusterView): string {
    const random = this.randomBytes(2);
    for (let attempt = 0; attempt < nameAttemptsMax; attempt++) {
      const name = randomName(random, attempt);
      if (view.serviceByName(name) === undefined) return name;
    }
    throw new EnxameError('conflict', 'cannot generate an unused service name; give the service a name');
  }
}

function findInScope({ view, access }: WriteContext, reference: string): Readonly<Service> {
  const service = findService(view, reference);
  requireInScope(access, 'service', service.spec);
  return service;
}

function planRestoreByHand(context: WriteContext, service: Readonly<Service>, to: Restoration): ServiceWrite {
  const write = planRestore(context, service, to);
  return { ...write, warnings: [...write.warnings, ...restoredDataWarnings(context.view, service)] };
}

/**
 * Adds the objections to a second writer of an exclusive volume. They are not admission rules, because a deployment is
 * checked as a whole: it may stop the volume's owner, or create both services.
 */
function besideOwners(view: ClusterView, write: ServiceWrite): ServiceWrite {
  if (write.refusals.length > 0) return write;
  const objections = isJob(write.spec)
    ? [...jobWriterObjections(view, write.spec)]
    : [addedWriterError(view, write.spec) ?? []].flat();
  const refusals = objections.filter((each) => typeof each !== 'string');
  const warnings = [...write.warnings, ...objections.filter((each) => typeof each === 'string')];
  return { ...write, refusals, warnings, ...(refusals.length > 0 && { changes: [] }) };
}
