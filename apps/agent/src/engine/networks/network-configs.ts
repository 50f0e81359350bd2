/**
 * `docker network create --config-only`: settings that this node stores for networks created with `--config-from`. They
 * create no network themselves. They let each node have its own parent device and address range for one cluster
 * network.
 */
import { EnxameError, type OwnNetworkDefaults } from '#libs/model';
import { NamedRecords } from './named-records.js';
import type { LocalNetworkCreateDto } from './network-create.dto.js';

export interface NetworkConfigRecord {
  id: string;
  name: string;
  createdAtMs: number;
  body: LocalNetworkCreateDto;
}

export class NetworkConfigs extends NamedRecords<NetworkConfigRecord> {
  constructor(folder: string) {
    super(folder, 'network-configs.json');
  }
}

/**
 * Returns the request merged with its `--config-from` settings, or else with the node's default options for its driver.
 */
export function withConfig(
  body: LocalNetworkCreateDto,
  configs: Pick<NetworkConfigs, 'find'>,
  driverOptions: OwnNetworkDefaults['driverOptions'] = {},
): LocalNetworkCreateDto {
  const reference = body.ConfigFrom?.Network ?? '';
  if (reference === '')
    return { ...body, Options: { ...driverOptions[body.Driver || 'bridge'], ...body.Options } };
  const config = configs.find(reference);
  if (config === undefined)
    throw new EnxameError('not-found', `configuration network ${JSON.stringify(reference)} not found`);
  const isSet = (value: object | null | undefined): boolean => Object.keys(value ?? {}).length > 0;
  if (isSet(body.Options) || (body.IPAM?.Config ?? []).length > 0 || isSet(body.IPAM?.Options)) {
    throw new EnxameError(
      'forbidden',
      'user specified configurations are not supported if the network depends on a configuration network',
    );
  }
  const { Options, IPAM, Internal, EnableIPv6, Labels } = config.body;
  return {
    ...body,
    Options: Options ?? {},
    IPAM: IPAM ?? null,
    Internal: body.Internal || Internal || false,
    ...(EnableIPv6 === undefined ? {} : { EnableIPv6 }),
    Labels: { ...Labels, ...body.Labels },
  };
}
