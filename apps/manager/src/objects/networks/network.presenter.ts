/** A network of the cluster as `/networks` shows it. */
import { rfc3339Nano } from '#libs/docker-api';
import { type bridgeNetwork, type hostNetwork, type Network, type NetworkId } from '#libs/model';
import { gatewaysOf, ipv6SubnetOf, isIpv6 } from '#libs/network';

export function presentNetwork(network: Readonly<Network>): Record<string, unknown> {
  const { spec, subnet, vni } = network;
  const ipv6Subnet = ipv6SubnetOf(network);
  const asked = spec.IPAM?.Config ?? [];
  const [[ipv4, ...more], [ipv6, ...moreIpv6]] = [false, true].map((is) =>
    asked.filter(({ Subnet = '' }) => isIpv6(Subnet) === is),
  ) as [typeof asked, typeof asked];
  const gateways = subnet === undefined ? [] : gatewaysOf({ ...network, subnet });
  const allocated = [
    ...[{ ...ipv4, Subnet: subnet }, ...more].map((config, number) => ({
      Gateway: gateways[number]?.ipv4,
      ...config,
    })),
    ...(ipv6Subnet === undefined ? [] : [{ Subnet: ipv6Subnet, ...ipv6 }, ...moreIpv6]).map(
      (config, number) => ({ Gateway: gateways[number]?.ipv6, ...config }),
    ),
  ];
  const configs = subnet === undefined ? asked : allocated;
  return {
    Name: spec.Name,
    Id: network.id,
    Created: rfc3339Nano(network.createdAtMs),
    Scope: 'swarm',
    Driver: spec.Driver ?? 'overlay',
    EnableIPv4: true,
    EnableIPv6: ipv6Subnet !== undefined,
    IPAM: {
      Driver: spec.IPAM?.Driver ?? 'default',
      Options: spec.IPAM?.Options ?? null,
      Config: configs.length === 0 ? null : configs,
    },
    Internal: spec.Internal ?? false,
    Attachable: spec.Attachable ?? false,
    Ingress: spec.Ingress ?? false,
    ConfigFrom: { Network: spec.ConfigFrom?.Network ?? '' },
    ConfigOnly: false,
    Containers: null,
    Options: {
      ...spec.Options,
      ...(vni === undefined ? {} : { 'com.docker.network.driver.overlay.vxlanid_list': String(vni) }),
    },
    Labels: spec.Labels ?? {},
  };
}

/**
 * Presents the host or bridge network, which exists on every node, under one ID. The docker CLI looks it up before it
 * creates a service with `--network host`.
 */
export function presentNodesNetwork(
  name: typeof hostNetwork | typeof bridgeNetwork,
  createdAtMs: number,
): Record<string, unknown> {
  return presentNetwork({
    id: name as NetworkId,
    spec: { Name: name, Driver: name },
    blocks: {},
    version: 0,
    createdAtMs,
    updatedAtMs: createdAtMs,
  });
}
