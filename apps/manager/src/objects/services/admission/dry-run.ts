/** Runs a deployment's steps on a copy of the store, with the same functions that plan the real writes. Pure. */
import { mapInSteps } from '#libs/concurrency';
import {
  isEnxameError,
  isJob,
  settingsOf,
  type Change,
  type ClusterView,
  type NetworkId,
  type ServiceSpec,
} from '#libs/model';
import { isScheduled } from '#libs/orchestrator';
import { previewChanges } from '#libs/store';
import { isDeepStrictEqual } from 'node:util';
import { documentOf } from '../../../api/edge/body.js';
import { requirePermission } from '../../../api/routing/decorators.js';
import { requireInScope } from '../../../api/routing/index.js';
import { ignoredTraefikWarnings, routeWarnings } from '../../../traffic/gateway/route-warnings.js';
import { NetworkCreateDto } from '../../networks/network-create.dto.js';
import { checkedNetworkSpec } from '../../networks/network-rules.js';
import { checkFit, type FitInput } from '../../../scheduling/placement/check-fit.js';
import type { FitDto } from '../../../scheduling/placement/fit.dto.js';
import { checkPayloadName, type PayloadNoun } from '../../secrets-and-configs/payload-rules.js';
import { planCreate, planRemoval, planUpdate, type WriteContext } from '../service-changes.js';
import { ServiceSpecDto } from '../service-spec.dto.js';
import type { Verdict } from './admit.js';
import type {
  PlannedObjectDto,
  PlannedPayloadDto,
  ServicePlanDto,
  ServicePlanRequestDto,
} from './dry-run.dto.js';
import { whyRouteIsTaken } from './held-claims.js';
import { inheritedGuardError } from './guard-rules.js';
import { activeSpecs, addedWriterError } from '../added-writer.js';

/** Yields between services, so that a large stack does not block the manager. */
export function* dryRun(
  context: WriteContext,
  request: ServicePlanRequestDto,
): Generator<void, ServicePlanDto> {
  const { services, remove = [], removeAfter = [], networks = [], secrets = [], configs = [] } = request;
  const copy = new ClusterCopy(context);
  const removal = (Name: string) => step('service', { Name }, () => copy.removeService(Name));
  const objects = [
    ...networks.map((body) => step('network', body, () => copy.createNetwork(body))),
    ...secrets.map((spec) => step('secret', spec, () => copy.putPayload('secret', spec))),
    ...configs.map((spec) => step('config', spec, () => copy.putPayload('config', spec))),
  ];
  const prepared = copy.context;
  objects.push(...(yield* mapInSteps(remove, removal)));
  const writes = yield* mapInSteps(services, (body) => step('service', body, () => copy.putService(body)));
  objects.push(...writes, ...(yield* mapInSteps(removeAfter, removal)));

  const { view } = copy.context;
  const specs = new Set<ServiceSpec>();
  for (const write of writes) {
    yield;
    const { name, refusals, warnings } = write;
    const spec = view.serviceByName(name)?.spec;
    if (spec === undefined || refusals.length > 0) continue;
    specs.add(spec);
    const taken = whyRouteIsTaken(context.view, spec, { isRecreated: remove.includes(name) });
    // Skip jobs: whether a job may write beside a service depends on their order, which only the deployment knows.
    const writerError = isJob(spec) ? undefined : addedWriterError(context.view, spec, activeSpecs(view));
    const refusal =
      taken ?? (inheritedGuardError(context.view, spec, [...remove, ...removeAfter]) ?? writerError)?.message;
    if (refusal !== undefined) write.deploymentRefusal = refusal;
    warnings.push(...ignoredTraefikWarnings(spec, view));
    // Skip the route warnings if the passwords come from a new secret, which is empty in the copy of the store.
    const { auth } = settingsOf(spec).http;
    if (!secrets.some(({ Name }) => Name === auth)) warnings.push(...routeWarnings(spec, view));
  }
  const admitted = objects.every(({ refusals }) => refusals.length === 0);
  return {
    admitted,
    objects,
    scheduled: [...specs].filter((spec) => isScheduled(view, { spec })).map(({ Name }) => Name),
    fit: admitted ? fitOf(prepared, [...specs], [...remove, ...removeAfter]) : undefined,
  };
}

function step(
  kind: PlannedObjectDto['kind'],
  { Name }: { Name?: unknown },
  take: () => Verdict | void,
): PlannedObjectDto {
  let verdict: Verdict = { refusals: [], warnings: [] };
  try {
    verdict = take() ?? verdict;
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    verdict.refusals.push(error);
  }
  const refusals = verdict.refusals.map(({ code, message }) => ({ code, message }));
  return { kind, name: typeof Name === 'string' ? Name : '', refusals, warnings: verdict.warnings };
}

export function fitOf(context: FitInput, specs: ServiceSpec[], remove: string[]): FitDto | undefined {
  try {
    return checkFit(context, specs, remove, { areAdmitted: true });
  } catch (error) {
    // Skip the fit check if there are too many tasks for it. The real write has no such limit, so this is no error.
    if (isEnxameError(error) && error.code === 'invalid-argument') return undefined;
    throw error;
  }
}

class ClusterCopy {
  context: WriteContext;

  constructor(context: WriteContext) {
    this.context = context;
  }

  createNetwork(body: object): void {
    const { view, access, newId } = this.context;
    this.#requireDeployer('POST /networks/create');
    const spec = checkedNetworkSpec(view, access, documentOf(NetworkCreateDto, body) as NetworkCreateDto);
    this.#apply([{ op: 'put', table: 'networks', object: { id: newId<NetworkId>(), spec, blocks: {} } }]);
  }

  putPayload(noun: PayloadNoun, { Name, Labels = {} }: PlannedPayloadDto): void {
    const { view, access, newId } = this.context;
    this.#requireDeployer(`POST /${noun}s/create`);
    const spec = { Name, Labels, Data: '' };
    const stored = noun === 'secret' ? view.secretByName(Name) : view.configByName(Name);
    requireInScope(access, noun, spec);
    if (stored !== undefined) return requireInScope(access, noun, stored.spec);
    access.policy?.checkNew(view, noun, spec);
    checkPayloadName(Name);
    this.#apply([{ op: 'put', table: `${noun}s`, object: { id: newId(), spec } } as Change]);
  }

  putService(body: { Name?: unknown }): Verdict {
    const { view, newId } = this.context;
    if (view.serviceByName(String(body.Name)) === undefined) this.#requireDeployer('POST /services/create');
    const read = documentOf(ServiceSpecDto, body) as ServiceSpec;
    const sent = withPayloadIds(view, { ...read, Name: read.Name ?? '' });
    const before = view.serviceByName(sent.Name);
    const write =
      before === undefined
        ? planCreate(this.context, newId(), sent)
        : planUpdate(this.context, before, sent, { version: before.version });
    if (write.refusals.length > 0) return write;
    this.#apply(write.changes);
    // Simulate the leader, which would now free the ports that the service no longer publishes.
    if (before !== undefined && !isDeepStrictEqual(before.spec.EndpointSpec, write.spec.EndpointSpec))
      this.#apply([{ op: 'patch', table: 'services', id: before.id, fields: { endpoint: undefined } }]);
    return write;
  }

  removeService(name: string): void {
    this.#requireDeployer('DELETE /services/:id');
    const service = this.context.view.serviceByName(name);
    if (service !== undefined) this.#apply(planRemoval(this.context, service));
  }

  /** An operator may call the dry run, but of the routes that it simulates, an operator may call only the update. */
  #requireDeployer(route: string): void {
    requirePermission(this.context.access, { role: 'deployer', scoped: true }, route);
  }

  #apply(changes: Change[]): void {
    const { view, nowMs } = this.context;
    const { state } = previewChanges(view, changes, { index: view.index + 1, atMs: nowMs });
    this.context = { ...this.context, view: state };
  }
}

/**
 * Resolves references to secrets and configs by name, because the client cannot know the ID of one that does not exist
 * yet.
 */
export function withPayloadIds(view: ClusterView, spec: ServiceSpec): ServiceSpec {
  const copy = structuredClone(spec);
  const { Secrets = [], Configs = [] } = copy.TaskTemplate.ContainerSpec ?? {};
  for (const each of Secrets) {
    const { SecretID: id = '', SecretName: name = '' } = each;
    each.SecretID = (view.secrets.get(id) ?? view.secretByName(name))?.id ?? (id || 'missing');
  }
  for (const each of Configs) {
    const { ConfigID: id = '', ConfigName: name = '' } = each;
    each.ConfigID = (view.configs.get(id) ?? view.configByName(name))?.id ?? (id || 'missing');
  }
  return copy;
}
