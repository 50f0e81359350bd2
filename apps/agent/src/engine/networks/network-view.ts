/** Presents, in Docker's format, the networks that this node knows without asking a manager. */
import { rfc3339Nano } from '#libs/docker-api';
import type { NetworkItem } from '#libs/model';
import {
  addressUsage,
  isIpv6,
  partsOf,
  type AddressPlan,
  type BridgePlan,
  type AddressConfig,
} from '#libs/network';
import type { LocalNetworkRecord } from './local-networks.js';
import type { NetworkConfigRecord } from './network-configs.js';
import { endpointId } from './network-ids.js';
import type { NetworkUser } from './network-users.js';

export interface OwnNetwork {
  id: string;
  name: string;
  /** `bridge`, `host`, `null`, `overlay`, `macvlan`, `ipvlan`, or a plugin's name. */
  driver: string;
  isPredefined: boolean;
  createdAtMs: number;
  record?: LocalNetworkRecord;
  /** A configuration network. */
  settings?: NetworkConfigRecord;
  /** A network of the cluster, as a node without a manager knows it. */
  item?: NetworkItem;
  users(): NetworkUser[];
}

export function scopeOf({ item, record }: Pick<OwnNetwork, 'item' | 'record'>): 'swarm' | 'local' {
  return item || record?.ofCluster ? 'swarm' : 'local';
}

/** `bridge` has the addresses of the node's default network. */
export function presentNetwork(
  own: OwnNetwork,
  { withUsers, bridge }: { withUsers: boolean; bridge: BridgePlan | undefined },
): Record<string, unknown> {
  const { record, item, driver, settings } = own;
  if (settings !== undefined) return presentSettings(settings);
  const shown = record ?? item;
  return {
    Name: own.name,
    Id: own.id,
    Created: rfc3339Nano(own.createdAtMs),
    Scope: scopeOf(own),
    Driver: driver,
    EnableIPv4: !record?.isIpv6Only,
    EnableIPv6: hasIpv6(own, bridge),
    IPAM: {
      Driver: record?.plugin?.pool?.driver ?? 'default',
      Options: record?.ipamOptions ?? null,
      Config: addressing(own, bridge),
    },
    Internal: shown?.internal ?? false,
    Attachable: shown?.attachable ?? false,
    Ingress: false,
    ConfigFrom: { Network: record?.configFrom ?? '' },
    ConfigOnly: false,
    Containers: withUsers ? presentUsers(own.id, own.users()) : {},
    Options: record?.options ?? {},
    Labels: shown?.labels ?? {},
  };
}

/**
 * Returns the `Status` field of API 1.52. Only local networks have it, because no node sees all addresses of an
 * overlay.
 */
export function presentStatus(own: OwnNetwork, bridge: BridgePlan | undefined): { Status?: object } {
  if (own.item !== undefined || own.settings !== undefined) return {};
  const used = own.users().flatMap(({ link }) => [link.address, link.ipv6?.address ?? '']);
  return { Status: addressUsage((addressing(own, bridge) ?? []) as AddressConfig[], used) };
}

function presentSettings({ id, name, createdAtMs, body }: NetworkConfigRecord): Record<string, unknown> {
  return {
    Name: name,
    Id: id,
    Created: rfc3339Nano(createdAtMs),
    Scope: 'local',
    Driver: 'null',
    EnableIPv4: body.EnableIPv4 ?? true,
    EnableIPv6: body.EnableIPv6 ?? false,
    IPAM: { Driver: 'default', Options: body.IPAM?.Options ?? null, Config: body.IPAM?.Config ?? [] },
    Internal: body.Internal ?? false,
    Attachable: false,
    Ingress: false,
    ConfigFrom: { Network: '' },
    ConfigOnly: true,
    Containers: {},
    Options: body.Options ?? {},
    Labels: body.Labels ?? {},
  };
}

function addressing({ driver, record, item }: OwnNetwork, bridge: BridgePlan | undefined): object[] | null {
  if (item !== undefined) {
    const parts = partsOf(item);
    const subnets = [
      ...parts.map(({ subnet }) => subnet),
      ...parts.flatMap(({ ipv6Subnet }) => ipv6Subnet ?? []),
    ];
    return [...new Set(subnets)].map((Subnet) => ({ Subnet }));
  }
  if (record !== undefined) {
    const plans = [
      ...(record.isIpv6Only ? [] : [record]),
      ...(record.ipv6 ? [record.ipv6] : []),
      ...(record.further ?? []),
    ];
    // IPv4 subnets come first.
    return plans
      .sort((a, b) => Number(isIpv6(a.subnet)) - Number(isIpv6(b.subnet)))
      .map((plan) => presentPlan(plan, record.writings));
  }
  if (driver !== 'bridge') return null;
  return bridge === undefined
    ? []
    : [bridge, ...(bridge.ipv6 ? [bridge.ipv6] : [])].map((plan) => presentPlan(plan));
}

function hasIpv6({ driver, record, item }: OwnNetwork, bridge: BridgePlan | undefined): boolean {
  const isBridge = driver === 'bridge' && record === undefined;
  return (record?.ipv6 ?? item?.ipv6Subnet ?? (isBridge ? bridge?.ipv6 : undefined)) !== undefined;
}

function presentPlan(
  { subnet, addressRange, gateway, auxiliaryAddresses }: AddressPlan,
  writings: Readonly<Record<string, string>> = {},
): object {
  const asWritten = (text: string): string => writings[text] ?? text;
  const others = Object.entries(auxiliaryAddresses ?? {});
  return {
    Subnet: asWritten(subnet),
    ...(addressRange === undefined ? {} : { IPRange: addressRange }),
    Gateway: asWritten(gateway),
    ...(auxiliaryAddresses === undefined
      ? {}
      : { AuxiliaryAddresses: Object.fromEntries(others.map(([name, text]) => [name, asWritten(text)])) }),
  };
}

/** Containers on the network, by id. */
export function presentUsers(networkId: string, users: readonly NetworkUser[]): Record<string, object> {
  return Object.fromEntries(
    users.map(({ config, link }) => [
      config.id,
      {
        Name: config.name,
        EndpointID: endpointId(config.id, networkId),
        MacAddress: link.macAddress ?? '',
        IPv4Address: link.isIpv6Only ? '' : inSubnet(link),
        IPv6Address: link.ipv6 === undefined ? '' : inSubnet(link.ipv6),
      },
    ]),
  );
}

function inSubnet({ address, subnet }: { address: string; subnet: string }): string {
  return `${address}/${subnet.split('/')[1] ?? '32'}`;
}
