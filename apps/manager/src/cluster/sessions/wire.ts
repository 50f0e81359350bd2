/** Translates between the model's objects and the session's messages. Messages from nodes are validated before use. */
import {
  EnxameError,
  failureKinds,
  invalidArgument,
  nodeRefusal,
  taskStateOrder,
  taskStateOwner,
  type AssignmentItem,
  type AttachmentClaim,
  type ClusterEvent,
  type HeldTls,
  type MachineStop,
  type NodeDescription,
  type TaskStatusReport,
} from '#libs/model';
import { containerIdOf, putField, type session } from '#libs/rpc';
import { isIPv4 } from 'node:net';
import { checkAddress, checkLinkKey, checkPort, mtuMin } from '../membership/node-claims.js';
import type { NodeRegistration } from './node-states.js';
import { protocolError } from './session-stream.js';

export function encodeItem(item: AssignmentItem): session.Item {
  return { kind: item.kind, id: item.id, body: Buffer.from(JSON.stringify(item)) };
}

const revisionFields = new WeakMap<AssignmentItem, Buffer>();

/**
 * Encodes the item as a field of an assignment. A revision goes to every node that runs it, so its encoding is cached.
 */
export function itemField(item: AssignmentItem): Buffer {
  const { kind, id } = item;
  const field = revisionFields.get(item) ?? putField({ kind, id, json: JSON.stringify(item) });
  if (kind === 'revision') revisionFields.set(item, field);
  return field;
}

/** Limits on what nodes send, because it ends up in the Raft log and in the managers' memory. */
const gatewayEntriesMax = 8;
const documentBytesMax = 256 * 1024;

function parse(bytes: Buffer, what: string): Record<string, unknown> {
  let value: unknown;
  try {
    value = JSON.parse(bytes.toString('utf8'));
  } catch (error) {
    throw new EnxameError('invalid-argument', `invalid ${what}: not JSON`, { cause: error });
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw invalidArgument(`invalid ${what}: not an object`);
  }
  return value as Record<string, unknown>;
}

const textLengthMax = 4096;

export function text(value: unknown): string {
  return typeof value === 'string' ? value.slice(0, textLengthMax) : '';
}

function count(value: unknown): number {
  return typeof value === 'number' && Number.isFinite(value) && value >= 0 ? value : 0;
}

function labels(value: unknown): Record<string, string> {
  if (typeof value !== 'object' || value === null) return {};
  return Object.fromEntries(
    Object.entries(value)
      .filter((entry): entry is [string, string] => typeof entry[1] === 'string')
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  );
}

/** The limit on a node's kinds of generic resources, on the named resources of one kind, and on its volume plugins. */
const resourcesMax = 1_000;

function genericResources(value: unknown): Pick<NodeDescription['resources'], 'generic'> {
  if (typeof value !== 'object' || value === null) return {};
  const generic = Object.entries(value)
    .slice(0, resourcesMax)
    .map(([kind, has]): [string, number | string[]] => [
      text(kind),
      Array.isArray(has) ? has.slice(0, resourcesMax).map(text) : count(has),
    ]);
  return generic.length === 0 ? {} : { generic: Object.fromEntries(generic) };
}

function volumePlugins(value: unknown): Pick<NodeDescription['engine'], 'volumePlugins'> {
  return Array.isArray(value) ? { volumePlugins: value.slice(0, resourcesMax).map(text) } : {};
}

const featuresMax = 256;

function decodeFeatures(names: unknown[]): string[] {
  return names.slice(0, featuresMax).map(text);
}

/** Large enough for root certificates with long RSA keys, in base64. */
const tlsLengthMax = 16 * 1024;

export function decodeTls(tls: session.HeldTls | undefined): HeldTls | undefined {
  if (tls === undefined) return undefined;
  const { trustRootPem, issuerSubject, issuerPublicKey } = tls;
  if (trustRootPem.length + issuerSubject.length + issuerPublicKey.length > tlsLengthMax) {
    throw invalidArgument(`the node's TLS information is longer than ${tlsLengthMax} characters`);
  }
  return { trustRootPem, issuerSubject, issuerPublicKey };
}

export function decodeRegistration(register: session.Register): NodeRegistration {
  const { address, enginePort, dataPathAddress, dataPathMtu, linkKey, linksNodes, ipv4Address } = register;
  const description = decodeDescription(register.description);
  const refusal = nodeRefusal(description);
  if (refusal !== undefined) throw new EnxameError('failed-precondition', refusal);
  const tls = decodeTls(register.tls);
  checkAddress('address', address);
  checkPort('engine_port', enginePort);
  if (dataPathAddress !== '') checkAddress('data_path_address', dataPathAddress);
  if (linkKey !== '') checkLinkKey(linkKey);
  if (ipv4Address !== '' && !isIPv4(ipv4Address))
    throw protocolError('ipv4_address: must be an IPv4 address');
  return {
    description,
    address,
    enginePort,
    ...(tls === undefined ? {} : { tls }),
    ...(dataPathAddress === '' ? {} : { dataPathAddress }),
    ...(dataPathMtu < mtuMin ? {} : { dataPathMtu }),
    ...(linkKey === '' ? {} : { linkKey }),
    ...(linksNodes ? { linksNodes } : {}),
    ...(ipv4Address === '' ? {} : { ipv4Address }),
    ...(register.stopping ? { stopping: decodeMachineStop(register.stopping) } : {}),
  };
}

export function decodeMachineStop(reason: string): MachineStop {
  return reason === 'reboot' ? reason : 'poweroff';
}

export function decodeDescription(bytes: Buffer): NodeDescription {
  if (bytes.length > documentBytesMax)
    throw protocolError(`the node's description is larger than ${documentBytesMax} bytes`);
  const value = parse(bytes, 'node description');
  const part = (name: string): Record<string, unknown> => (value[name] ?? {}) as Record<string, unknown>;
  return {
    hostname: text(value['hostname']),
    platform: { os: text(part('platform')['os']), architecture: text(part('platform')['architecture']) },
    resources: {
      nanoCpus: count(part('resources')['nanoCpus']),
      memoryBytes: count(part('resources')['memoryBytes']),
      ...genericResources(part('resources')['generic']),
    },
    engine: {
      version: text(part('engine')['version']),
      labels: labels(part('engine')['labels']),
      ...volumePlugins(part('engine')['volumePlugins']),
    },
    ...(Array.isArray(value['features']) ? { features: decodeFeatures(value['features']) } : {}),
    ...(value['gateway'] ? { gateway: decodeGateway(part('gateway')) } : {}),
    ...(value['hungHelpers'] ? { hungHelpers: labels(value['hungHelpers']) } : {}),
  };
}

function decodeGateway({ ports, errors }: Record<string, unknown>): NonNullable<NodeDescription['gateway']> {
  const few = (list: unknown): unknown[] => (Array.isArray(list) ? list.slice(0, gatewayEntriesMax) : []);
  const reasons = few(errors).map(text);
  return { ports: few(ports).map(count), ...(reasons.length === 0 ? {} : { errors: reasons }) };
}

const exposedPortsMax = 8;
const isPort = (port: number): boolean => Number.isInteger(port) && port > 0 && port < 65_536;

/** Decodes a task status. Accepts only states that agents may set, and truncates long strings. */
export function decodeReport(bytes: Buffer): TaskStatusReport {
  const value = parse(bytes, 'task status');
  const status = value['status'] as Partial<TaskStatusReport['status']> | undefined;
  const state = status?.state;
  if (typeof value['taskId'] !== 'string' || !state || !(state in taskStateOrder)) {
    throw invalidArgument('the node sent a task status that lacks "taskId" or a valid "state"');
  }
  if (taskStateOwner[state] !== 'agent') {
    throw invalidArgument(`the node sent a task status with the state ${state}, which only managers may set`);
  }
  const { container, failure, volumeFault: fault, portWait } = status;
  const taskId = value['taskId'] as TaskStatusReport['taskId'];
  return {
    taskId,
    status: {
      state,
      atMs: count(status.atMs),
      message: text(status.message),
      ...(status.error ? { error: text(status.error) } : {}),
      ...(status.upMs === undefined ? {} : { upMs: count(status.upMs) }),
      ...(portWait ? { portWait: portWait.checkFault ? { checkFault: text(portWait.checkFault) } : {} } : {}),
      ...(status.isChecked === true ? { isChecked: true } : {}),
      ...(failure && failureKinds.includes(failure.kind)
        ? {
            failure: {
              kind: failure.kind,
              ...(Number.isInteger(failure.exitCode) && { exitCode: failure.exitCode }),
            },
          }
        : {}),
      ...(fault
        ? {
            volumeFault: {
              volume: text(fault.volume),
              ...(fault.movedTo ? { movedTo: text(fault.movedTo) } : {}),
            },
          }
        : {}),
      ...(container && typeof container.id === 'string'
        ? {
            container: {
              // The id is a DNS name and routes `docker exec`, so a node must not choose it.
              id: containerIdOf(taskId),
              pid: count(container.pid),
              ...(typeof container.exitCode === 'number' ? { exitCode: container.exitCode } : {}),
              ...(container.oomKilled === true ? { oomKilled: true } : {}),
              ...(container.hasAnonymousVolumes === true ? { hasAnonymousVolumes: true } : {}),
              ...(Array.isArray(container.anonymousPaths) && {
                anonymousPaths: container.anonymousPaths.slice(0, namesMax).map((path) => text(path)),
              }),
              ...(isDigest(container.image?.id) && isDigest(container.image.digest)
                ? { image: { id: container.image.id, digest: container.image.digest } }
                : {}),
              ...(Array.isArray(container.exposedPorts)
                ? { exposedPorts: container.exposedPorts.slice(0, exposedPortsMax).filter(isPort) }
                : {}),
              ...(Array.isArray(container.hostVolumes) && {
                hostVolumes: container.hostVolumes.slice(0, namesMax).map((name) => text(name)),
              }),
              ...(Array.isArray(container.sharedVolumes)
                ? { sharedVolumes: container.sharedVolumes.slice(0, namesMax).map((name) => text(name)) }
                : {}),
            },
          }
        : {}),
    },
  };
}

/** An undo puts the digest into a spec, so a node must not send anything else in its place. */
const isDigest = (value: unknown): value is string =>
  typeof value === 'string' && /^sha(256|384|512):[0-9a-f]{64,128}$/.test(value);

const namesMax = 256;
const idLengthMax = 128;
/** The maximum length of a DNS name. */
const nameLengthMax = 253;
/** The limit for all claims of one node, because they may be written in one transaction. */
const claimsBytesMax = 2 * 1024 * 1024;

export function decodeClaims(claims: readonly Buffer[]): AttachmentClaim[] {
  if (claims.reduce((sum, { length }) => sum + length, 0) > claimsBytesMax)
    throw protocolError(`the node's list of network attachments is larger than ${claimsBytesMax} bytes`);
  return claims.map(decodeClaim);
}

function decodeClaim(bytes: Buffer): AttachmentClaim {
  const value = parse(bytes, 'attachment');
  const { id, networkId, containerId } = value as Partial<AttachmentClaim>;
  if (typeof id !== 'string' || typeof networkId !== 'string' || typeof containerId !== 'string') {
    throw invalidArgument('the node sent a network attachment that lacks "id", "networkId" or "containerId"');
  }
  if (id === '' || Math.max(id.length, containerId.length) > idLengthMax)
    throw protocolError(`the ids in a network attachment must have 1 to ${idLengthMax} characters`);
  const names: unknown[] = Array.isArray(value['names']) ? value['names'].slice(0, namesMax) : [];
  const wanted = value['wanted'] as Partial<NonNullable<AttachmentClaim['wanted']>> | undefined;
  return {
    id,
    networkId,
    containerId,
    names: names.map(text).filter((name) => name !== '' && name.length <= nameLengthMax),
    ...(wanted?.address
      ? { wanted: { address: text(wanted.address), isRequired: wanted.isRequired === true } }
      : {}),
  };
}

const clusterEventTypes = new Set(['service', 'node', 'secret', 'config']);

/** Undefined for an event that is too large, or that only the leader may publish. */
export function decodeEvent(bytes: Buffer): ClusterEvent | undefined {
  if (bytes.length > documentBytesMax) return undefined;
  const value = parse(bytes, 'event') as unknown as ClusterEvent;
  if (typeof value.Type !== 'string' || typeof value.Actor?.ID !== 'string') {
    throw invalidArgument('the node sent an event that lacks "Type" or "Actor.ID"');
  }
  return value.scope === 'local' && !clusterEventTypes.has(value.Type) ? value : undefined;
}
