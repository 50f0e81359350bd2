/**
 * Tells a retry from another request that reuses its ID. The request itself is not stored, so this compares it with the
 * record, and counts only what neither admission nor a later change to the cluster can explain. Pure.
 */
import { findNetwork } from '#libs/docker-api';
import {
  EnxameError,
  bridgeNetwork,
  hostNetwork,
  plainVolumeLabel,
  serviceLabels,
  stackLabel,
  tokenStackLabel,
  type ClusterView,
  type ServiceSpec,
} from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { documentOf } from '../../api/edge/body.js';
import { changesContent } from '../../objects/secrets-and-configs/payload-versions.js';
import { PayloadSpecDto } from '../../objects/secrets-and-configs/payload-spec.dto.js';
import { completed } from '../../objects/services/admission/defaults.js';
import { essence } from '../../objects/services/admission/scaled-spec.js';
import { ServiceSpecDto } from '../../objects/services/service-spec.dto.js';
import { historyOf, type Deployment } from './deployment-table.js';
import type { DeploymentRequestDto, StackUndoRequestDto } from './deployments.dto.js';
import { changedFields } from './stack-content.js';

type Row = Readonly<Deployment>;
export type SentRequest =
  | { kind: 'deploy'; request: DeploymentRequestDto }
  | { kind: 'undo'; request: StackUndoRequestDto };

const namedMax = 5;
const addedLabels = [stackLabel, tokenStackLabel, serviceLabels.http.limitedMiddlewares.name];

/** Returns the deployment that an earlier try of this request started. Throws if another request has used its ID. */
export function earlierTry(view: ClusterView, stack: string, sent: SentRequest): Row | undefined {
  const { requestId } = sent.request;
  const row = historyOf(view, stack).find((each) => requestId && each.requestId === requestId);
  if (row === undefined) return undefined;
  const found =
    sent.kind !== row.kind
      ? ['whether it is an undo']
      : sent.kind === 'undo'
        ? undoDifferences(view, row, sent.request)
        : deployDifferences(view, row, sent.request);
  if (found.length === 0) return row;
  const more = found.length > namedMax ? ` and ${found.length - namedMax} more` : '';
  throw new EnxameError(
    'conflict',
    `requestId "${requestId}" was already used for deployment ${row.number} of ${stack}, and this request differs in ${found.slice(0, namedMax).join(', ')}${more}. Nothing was changed. Send it with a new requestId`,
  );
}

function undoDifferences(view: ClusterView, row: Row, { to, withData }: StackUndoRequestDto): string[] {
  // An undo with data has no data step if an earlier one has restored it. That one's record may be gone by now.
  const earlier = historyOf(view, row.stack).filter(({ number }) => number < row.number);
  const sinceTarget = earlier.filter(({ number }) => number > row.restores!);
  const mayBeRestored =
    sinceTarget.length < row.number - row.restores! - 1 ||
    sinceTarget.some(({ data }) => data?.action === 'restore');
  const hasData = row.data !== undefined;
  return [
    ...(to !== undefined && to !== row.restores ? ['"to"'] : []),
    ...((withData ? !hasData && !mayBeRestored : hasData) ? ['"withData"'] : []),
  ];
}

/** A retry may have another message, client or `basedOn`, because they do not change what is deployed. */
function deployDifferences(view: ClusterView, row: Row, request: DeploymentRequestDto): string[] {
  const { onFailure = 'stop', commit, snapshot, remove = [] } = request;
  const removed = row.steps.filter(({ action }) => action === 'remove');
  const { services, networks, payloads } = row.content;
  const kept = [
    ...services.map(({ spec }) => ({ kind: 'service', name: spec.Name })),
    ...networks.map(({ spec }) => ({ kind: 'network', name: spec.Name })),
    ...payloads,
  ];
  const removesOthers =
    removed.some((step) => !includes(remove, step)) ||
    remove.some((each) => includes(kept, each) && !includes(removed, each));
  return [
    ...serviceDifferences(view, row, request),
    ...payloadDifferences(view, row, request),
    ...(removesOthers ? ['"remove"'] : []),
    ...(commit !== row.commit ? ['"commit"'] : []),
    ...(Boolean(request.allowErrors) !== Boolean(row.allowsErrors) ? ['"allowErrors"'] : []),
    ...(onFailure !== row.onFailure ? ['"onFailure"'] : []),
    ...(snapshot === false && row.data !== undefined ? ['"snapshot"'] : []),
  ];
}

type Identity = { kind: string; name: string };
const includes = (list: readonly Identity[], { kind, name }: Identity): boolean =>
  list.some((each) => each.kind === kind && each.name === name);

function serviceDifferences(view: ClusterView, row: Row, request: DeploymentRequestDto): string[] {
  const specs = request.services.map(({ spec }) => documentOf(ServiceSpecDto, spec) as ServiceSpec);
  const sent = new Map(specs.map((spec) => [spec.Name, spec]));
  // The content also has the services that the request left alone.
  const names = new Set(row.steps.flatMap(({ action, name }) => (action === 'remove' ? [] : name)));
  const recorded = new Map(row.content.services.map(({ spec }) => [spec.Name, spec]));
  return [...new Set([...sent.keys(), ...names])].flatMap((name) => {
    const [before, after] = [names.has(name) ? recorded.get(name) : undefined, sent.get(name)];
    if (before === undefined || after === undefined) return `whether it has service ${name}`;
    return fieldDifferences(view, row, before, after).map((field) => `${field} of service ${name}`);
  });
}

function fieldDifferences(view: ClusterView, row: Row, recorded: ServiceSpec, sent: ServiceSpec): string[] {
  const nameOf = (target = ''): string | undefined =>
    [hostNetwork, bridgeNetwork].includes(target)
      ? target
      : (
          row.content.networks.find(({ id, spec }) => id === target || spec.Name === target) ??
          findNetwork(view, target)
        )?.spec.Name;
  // Leave the networks out here, because `completed` would refuse one that has been removed since.
  const { Networks: inner = [], ...template } = sent.TaskTemplate;
  const filled = completed(view, { ...sent, Networks: undefined, TaskTemplate: template });
  const networks = [recorded.TaskTemplate.Networks, inner.length > 0 ? inner : sent.Networks].map(
    (list = []) => list.map((each) => ({ ...each, Target: nameOf(each.Target) })),
  );
  const knowsNetworks = networks.flat().every(({ Target }) => Target !== undefined);
  const hasDigests = [recorded, sent].every(({ TaskTemplate }) =>
    TaskTemplate.ContainerSpec?.Image?.includes('@'),
  );
  const [before, after] = [recorded, filled].map((spec, index) => {
    const plain = asRequested(spec);
    plain.TaskTemplate.Networks = knowsNetworks ? networks[index] : [];
    const container = plain.TaskTemplate.ContainerSpec;
    if (container?.Image && !hasDigests) container.Image = container.Image.replace(/@.*/, '');
    return plain;
  }) as [ServiceSpec, ServiceSpec];
  // For a token, admission may keep the stored spec in place of one that only lists things in another order.
  if (isDeepStrictEqual(essence(before), essence(after))) return [];
  return changedFields(view, before, after);
}

/** Returns a copy without what the cluster adds. */
function asRequested(spec: ServiceSpec): ServiceSpec {
  const copy = structuredClone(spec);
  for (const label of addedLabels) delete copy.Labels?.[label];
  const { Mounts = [], Secrets = [], Configs = [] } = copy.TaskTemplate.ContainerSpec ?? {};
  for (const { VolumeOptions } of Mounts) delete VolumeOptions?.Labels?.[plainVolumeLabel];
  for (const each of Secrets) each.SecretID = '';
  for (const each of Configs) each.ConfigID = '';
  return copy;
}

function payloadDifferences(view: ClusterView, row: Row, request: DeploymentRequestDto): string[] {
  return (['secret', 'config'] as const).flatMap((kind) =>
    (request[`${kind}s`] ?? []).flatMap((body) => {
      const sent = documentOf(PayloadSpecDto, body) as PayloadSpecDto;
      const recorded = row.content.payloads.find((each) => each.kind === kind && each.name === sent.Name);
      if (recorded === undefined)
        return includes(row.steps, { kind, name: sent.Name }) ? [] : `whether it has ${kind} ${sent.Name}`;
      const stored = view[`${kind}s`].get(recorded.id);
      return stored && changesContent(stored.spec, sent) ? `the content of ${kind} ${sent.Name}` : [];
    }),
  );
}
