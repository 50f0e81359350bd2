/**
 * Changes of services as transactions. A service and the revision that holds its template are written together; the
 * rest (tasks, addresses, rollouts) follows from them in the leader's loops.
 */
import { findNetwork, findService } from '#libs/docker-api';
import {
  EnxameError,
  bridgeNetwork,
  hostNetwork,
  isJob,
  shownTaskSpec,
  type Change,
  type ClusterStore,
  type ClusterView,
  type Draft,
  type IdSource,
  type NetworkAttachmentConfig,
  type RegistryAuth,
  type Revision,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceMode,
  type ServiceSpec,
  type TaskSpec,
} from '#libs/model';
import {
  keepsHistory,
  recordSpecChange,
  specUpdate,
  splitUpdate,
  withRolloutLabelsOf,
} from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../clock.js';
import { proposeInSequence, requireSpecOf } from '../api/edge/in-sequence.js';
import {
  clockToken,
  idSourceToken,
  randomToken,
  storeToken,
  type RandomBytes,
} from '../api/edge/providers.js';
import { routeClaimChanges } from '../gateway/cluster-routes.js';
import { withPluginSpec } from './plugin-spec.js';
import { randomName } from './random-name.js';
import { payloadGuards } from './payload-references.js';
import { withOrderOf } from './reference-order.js';
import { checkServiceSpec } from './service-rules.js';
import { authorOf, hasRole, requireInScope, type Access } from '../api/routing/index.js';

const nameAttemptsMax = 100;
/** Tasks changed in one transaction: a log entry has a size limit, and the leader's loops do the rest. */
const tasksPerTransactionMax = 2_000;

/** An earlier spec to go back to. */
export interface Restoration {
  spec: ServiceSpec;
  /** For the history: `aborted`. The caller's name is added. */
  action: string;
}

@Injectable()
export class ServiceWriter {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
  ) {}

  async create(access: Access, sent: ServiceSpec, auth?: RegistryAuth): Promise<ServiceId> {
    const view = this.store.view();
    const asked = completed(view, {
      ...sent,
      Name: (sent.Name ?? '') === '' ? this.#freeName(view) : sent.Name,
    });
    requireInScope(access, 'service', asked);
    const spec = access.policy?.admitCreate(view, asked) ?? asked;
    checkServiceSpec(view, spec);
    if (view.serviceByName(spec.Name) !== undefined) {
      throw new EnxameError(
        'conflict',
        `rpc error: code = AlreadyExists desc = name conflicts with an existing object: service ${spec.Name} already exists`,
      );
    }
    const id = this.newId<ServiceId>();
    const revision = this.#revisionOf({ id }, spec, auth);
    const release = { number: 1, atMs: this.clock.nowMs(), author: authorOf(access) };
    const service = { id, spec, revisionId: revision.id, ...(keepsHistory(view) && { release }) };
    await this.store.propose([
      { op: 'put', table: 'services', object: service },
      { op: 'put', table: 'revisions', object: revision },
      ...payloadGuards(spec.TaskTemplate.ContainerSpec),
    ]);
    return id;
  }

  /** Without credentials of its own an update keeps those of the spec it replaces, or of the one before. */
  async update(
    access: Access,
    reference: string,
    version: number,
    sent: ServiceSpec,
    registry: { auth: RegistryAuth | undefined; isFromPrevious: boolean },
  ): Promise<void> {
    // Scaling and restarting must not replace the credentials.
    const credentials = hasRole(access, 'deployer') ? registry : { auth: undefined, isFromPrevious: false };
    await proposeInSequence(this.store, () => this.#updating(access, reference, version, sent, credentials));
  }

  #updating(
    access: Access,
    reference: string,
    version: number,
    sent: ServiceSpec,
    registry: { auth: RegistryAuth | undefined; isFromPrevious: boolean },
  ): Change[] {
    const view = this.store.view();
    const service = findService(view, reference);
    requireInScope(access, 'service', service.spec);
    requireSpecOf(service, version);
    const asked = withOrderOf(
      service.spec,
      completed(view, { ...sent, Name: sent.Name ?? service.spec.Name }),
    );
    const admitted = access.policy?.admitUpdate(view, asked, service.spec) ?? asked;
    const count = splitUpdate(service, admitted, { version, nowMs: this.clock.nowMs() });
    if (count.countOnly !== undefined && registry.auth === undefined) return count.countOnly;
    const { spec } = count;
    if (spec.Name !== service.spec.Name) {
      throw new EnxameError('not-implemented', 'invalid Name: renaming services is not supported');
    }
    if (modeOf(spec) !== modeOf(service.spec)) {
      throw new EnxameError('not-implemented', 'invalid Mode: service mode change is not allowed');
    }
    checkServiceSpec(view, spec, service.id);
    // A job runs again for every update, and its runs are told apart by their revisions.
    const sameTemplate = !isJob(spec) && isSameTemplate(spec.TaskTemplate, service.spec.TaskTemplate);
    const kept = registry.isFromPrevious ? service.previousRevisionId : service.revisionId;
    const auth = registry.auth ?? (kept && view.revisions.get(kept)?.registryAuth);
    const revision = sameTemplate ? undefined : this.#revisionOf(service, spec, auth);
    const changes = specUpdate(view, service, {
      spec,
      revisionId: revision?.id ?? service.revisionId,
      author: authorOf(access),
      atMs: this.clock.nowMs(),
    });
    if (revision !== undefined) changes.push({ op: 'put', table: 'revisions', object: revision });
    else if (registry.auth !== undefined) {
      changes.push({
        op: 'patch',
        table: 'revisions',
        id: service.revisionId,
        fields: { registryAuth: registry.auth },
      });
    }
    changes.push(...routeClaimChanges(view, service, spec, this.clock.nowMs()));
    return [...changes, ...count.countChanges, ...payloadGuards(spec.TaskTemplate.ContainerSpec)];
  }

  /** `docker service rollback`: the two specs change places, and the rollout goes by the rollback rules. */
  rollBack(access: Access, reference: string, version: number): Promise<void> {
    return this.restore(access, reference, (_, service) => {
      requireSpecOf(service, version);
      if (service.previousSpec === undefined)
        throw new EnxameError('failed-precondition', `service ${service.id} does not have a previous spec`);
      return { spec: withRolloutLabelsOf(service.spec, service.previousSpec), action: 'rolled back' };
    });
  }

  /** Rolls back to the spec that `choose` returns. It is called again if the service changes meanwhile. */
  async restore(
    access: Access,
    reference: string,
    choose: (view: ClusterView, service: Readonly<Service>) => Restoration,
  ): Promise<void> {
    await proposeInSequence(this.store, () => {
      const view = this.store.view();
      const service = findService(view, reference);
      requireInScope(access, 'service', service.spec);
      return this.#restoring(access, view, service, choose(view, service));
    });
  }

  #restoring(
    access: Access,
    view: ClusterView,
    service: Readonly<Service>,
    { spec: chosen, action }: Restoration,
  ): Change[] {
    const spec = access.policy?.admitRestore(view, chosen, service.spec) ?? chosen;
    checkServiceSpec(view, spec, service.id);
    const kept = [service.previousRevisionId, service.revisionId]
      .flatMap((id) => (id && view.revisions.get(id)) ?? [])
      .find(({ taskTemplate }) => !isJob(spec) && isSameTemplate(taskTemplate, spec.TaskTemplate));
    const auth = view.revisions.get(service.revisionId)?.registryAuth;
    const revision = kept ?? this.#revisionOf(service, spec, auth);
    const [author, atMs] = [authorOf(access), this.clock.nowMs()];
    const rollbackReason = `${action} by ${author}`;
    const { release, rows } = recordSpecChange(view, service, { spec, author, atMs, rollbackReason });
    const changes: Change[] = [
      {
        op: 'patch',
        table: 'services',
        id: service.id,
        ifVersion: service.version,
        fields: {
          spec,
          previousSpec: service.spec,
          revisionId: revision.id,
          previousRevisionId: service.revisionId,
          release,
          updateStatus: isJob(spec)
            ? undefined
            : { state: 'rollback_started', startedAtMs: atMs, message: 'manually requested rollback' },
        },
      },
      ...rows,
      ...routeClaimChanges(view, service, spec, atMs),
    ];
    if (kept === undefined) changes.push({ op: 'put', table: 'revisions', object: revision });
    return [...changes, ...payloadGuards(spec.TaskTemplate.ContainerSpec)];
  }

  /** The service is gone at once and its name free; its tasks are told to go in the same transaction. */
  async remove(access: Access, reference: string): Promise<void> {
    const view = this.store.view();
    const service = findService(view, reference);
    requireInScope(access, 'service', service.spec);
    const tasks = view.tasksOfService(service.id).filter((task) => task.desiredState !== 'remove');
    const changes: Change[] = [{ op: 'delete', table: 'services', id: service.id }];
    for (const task of tasks.slice(0, tasksPerTransactionMax)) {
      changes.push({ op: 'patch', table: 'tasks', id: task.id, fields: { desiredState: 'remove' } });
    }
    await this.store.propose(changes);
  }

  #revisionOf(
    service: Pick<Service, 'id'> & Partial<Pick<Service, 'revisionId'>>,
    spec: ServiceSpec,
    auth?: RegistryAuth,
  ): Draft<Revision> {
    const before = service.revisionId && this.store.view().revisions.get(service.revisionId);
    return {
      id: this.newId<RevisionId>(),
      serviceId: service.id,
      serviceName: spec.Name,
      serviceLabels: spec.Labels ?? {},
      taskTemplate: spec.TaskTemplate,
      ...(isJob(spec) ? { jobIteration: before ? (before.jobIteration ?? 0) + 1 : 0 } : {}),
      ...(auth === undefined ? {} : { registryAuth: auth }),
    };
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

function isSameTemplate(a: TaskSpec, b: TaskSpec): boolean {
  return isDeepStrictEqual(shownTaskSpec(a), shownTaskSpec(b));
}

/**
 * The spec with what Docker's daemon fills in: a mode, networks by id wherever they were named, the type of a mount, and
 * all tasks at once for an update that says how it goes but not in which steps.
 */
function completed(view: ClusterView, sent: ServiceSpec): ServiceSpec {
  const { Networks: outer, ...rest } = withPluginSpec(sent);
  // Before API 1.44 networks stood beside the task template.
  const inner = rest.TaskTemplate.Networks ?? [];
  const networks = inner.length > 0 ? inner : (outer ?? []);
  const container = rest.TaskTemplate.ContainerSpec;
  const template = {
    ...rest.TaskTemplate,
    ...(networks.length > 0 ? { Networks: networks.map((network) => withId(view, network)) } : {}),
    ...(container?.Mounts && {
      ContainerSpec: {
        ...container,
        Mounts: container.Mounts.map((mount) => ({ ...mount, Type: mount.Type ?? 'bind' })),
      },
    }),
  };
  return {
    ...rest,
    TaskTemplate: template,
    Mode: completedMode(rest.Mode ?? {}),
    ...(rest.UpdateConfig && { UpdateConfig: { Parallelism: 0, ...rest.UpdateConfig } }),
    ...(rest.RollbackConfig && { RollbackConfig: { Parallelism: 0, ...rest.RollbackConfig } }),
  };
}

function completedMode(mode: ServiceMode): ServiceMode {
  if (mode.ReplicatedJob !== undefined) {
    const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = mode.ReplicatedJob;
    return { ...mode, ReplicatedJob: { MaxConcurrent, TotalCompletions } };
  }
  const isReplicated = Object.keys(mode).length === 0 || mode.Replicated !== undefined;
  return isReplicated ? { ...mode, Replicated: { Replicas: mode.Replicated?.Replicas ?? 1 } } : mode;
}

function withId(view: ClusterView, attachment: NetworkAttachmentConfig): NetworkAttachmentConfig {
  const target = attachment.Target ?? '';
  if (target === hostNetwork || target === bridgeNetwork) return attachment;
  const network = findNetwork(view, target);
  if (network === undefined) {
    throw new EnxameError(
      'not-found',
      `network ${target} not found in the cluster: services cannot use a node's local networks, such as bridge networks`,
    );
  }
  if (network.spec.Ingress === true) {
    throw new EnxameError(
      'forbidden',
      `Service cannot be explicitly attached to the ingress network "${network.spec.Name}"`,
    );
  }
  return { ...attachment, Target: network.id };
}

/** As Docker's filter names it. */
export function modeOf({ Mode: mode = {} }: ServiceSpec): string {
  if (mode.ReplicatedJob !== undefined) return 'replicated-job';
  if (mode.GlobalJob !== undefined) return 'global-job';
  return mode.Global === undefined ? 'replicated' : 'global';
}
