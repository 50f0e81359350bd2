/** Which gateways are published: rules 1, 3 and 5 of docs/deploy/failover.md. Pure. */
import { isPublicAddress, type ClusterView, type Node } from '#libs/model';
import { isIP, SocketAddress } from 'node:net';
import { gatewayNodes } from '../gateway/gateway-nodes.js';
import type { GatewaySet } from './failover-tables.js';

export const addressesLabel = 'enxame.gateway.addresses';
export const withdrawAfterMs = 6_000;
const returnAfterMs = 30_000;

/** A run of probes with the same result. The times are those at which the first and the last began. */
export interface Streak {
  fault: string | undefined;
  firstAtMs: number;
  lastAtMs: number;
}

export function extended(streak: Streak | undefined, fault: string | undefined, atMs: number): Streak {
  const isSame = streak !== undefined && (streak.fault === undefined) === (fault === undefined);
  return { fault, firstAtMs: isSame ? streak.firstAtMs : atMs, lastAtMs: atMs };
}

export interface Candidate {
  id: string;
  name: string;
  addresses: string[];
  /** It is drained or shuts down. */
  isLeaving: boolean;
  streak: Streak;
}

/** Returns no gateway if none answers. The records must then stay as they are. */
export function choose(candidates: readonly Candidate[], publishedIds: readonly string[]): Candidate[] {
  const isPublished = ({ id }: Candidate): boolean => publishedIds.includes(id);
  const lastedMs = ({ streak }: Candidate): number => streak.lastAtMs - streak.firstAtMs;
  const alive = candidates.filter(
    (each) => each.streak.fault === undefined || (isPublished(each) && lastedMs(each) < withdrawAfterMs),
  );
  const staying = ifAny(alive, ({ isLeaving }) => !isLeaving);
  const chosen = ifAny(staying, (each) => isPublished(each) || lastedMs(each) >= returnAfterMs);
  return alive.some(({ streak }) => streak.fault === undefined) ? chosen : [];
}

/** Filters the list, unless nothing would be left. */
function ifAny(all: Candidate[], isPreferred: (each: Candidate) => boolean): Candidate[] {
  return all.some(isPreferred) ? all.filter(isPreferred) : all;
}

export function setOf(gateways: readonly Candidate[]): GatewaySet {
  return {
    nodeIds: gateways.map(({ id }) => id).sort(),
    nodeNames: gateways.map(({ name }) => name).sort(),
    addresses: [...new Set(gateways.flatMap(({ addresses }) => addresses))].sort(),
  };
}

export const isLeaving = ({ spec, status }: Readonly<Node>): boolean =>
  spec.Availability === 'drain' || status.stopping !== undefined;

/** Empty if the node has no public address, or if its label is not a list of addresses. */
export function publicAddressesOf({ spec, status }: Readonly<Node>): string[] {
  const labelled = spec.Labels?.[addressesLabel]?.split(/[\s,]+/).filter(Boolean);
  const addresses = labelled ?? [status.address].filter(isPublicAddress);
  return addresses.every((address) => isIP(address) !== 0) ? addresses.map(canonical) : [];
}

/** Normalizes an address, because an IPv6 address can be written in many ways. */
export const canonical = (address: string): string =>
  new SocketAddress({ address, family: isIP(address) === 6 ? 'ipv6' : 'ipv4' }).address;

export const gatewaysWithoutAddress = (view: ClusterView): string[] =>
  gatewayNodes(view)
    .filter((node) => publicAddressesOf(node).length === 0)
    .map(({ description }) => description.hostname)
    .sort();
