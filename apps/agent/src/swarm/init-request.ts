/** The options of `docker swarm init` for a new cluster: its address pools and its certificate authority. */
import { parsePrefix } from '#libs/network';
import { invalidArgument, trafficEncryptions, type NodeConfig, type TrafficEncryption } from '#libs/model';
import { dataPathPort, subnetSizes, type SwarmInitDto } from '../engine/front-door/swarm-requests.dto.js';

const defaults = { subnetSize: 24, dataPathPort: 4789 } as const;

/**
 * `freePool` supplies an address pool if the request has none. `usual` is the default encryption. Throws
 * `invalid-argument`, naming the field.
 */
export function initMembership(
  request: SwarmInitDto,
  freePool: () => string,
  usual?: TrafficEncryption,
): Extract<NodeConfig['membership'], { kind: 'init' }> {
  const port = request.DataPathPort || defaults.dataPathPort;
  if (port < dataPathPort.first) {
    throw invalidArgument(`invalid DataPathPort: must be from ${dataPathPort.first} to ${dataPathPort.last}`);
  }
  const pools = request.DefaultAddrPool ?? [];
  const subnetSize = request.SubnetSize || defaults.subnetSize;
  if (subnetSize < subnetSizes.first) {
    throw invalidArgument(`invalid SubnetSize: must be from ${subnetSizes.first} to ${subnetSizes.last}`);
  }
  for (const pool of pools) checkPool(pool, subnetSize);
  checkExternalCas(request.Spec);
  return {
    kind: 'init',
    addressPools: pools.length > 0 ? pools : [freePool()],
    subnetSize,
    dataPathPort: port,
    ...encryptionOf(request.Spec, usual),
  };
}

function encryptionOf(
  spec: SwarmInitDto['Spec'],
  usual: TrafficEncryption | undefined,
): { encryption?: TrafficEncryption } {
  const { DataPath } = (spec?.['EncryptionConfig'] ?? {}) as { DataPath?: TrafficEncryption };
  if (DataPath && !trafficEncryptions.includes(DataPath))
    throw invalidArgument('invalid EncryptionConfig.DataPath: must be on, off or auto');
  const encryption = DataPath || usual;
  return encryption === undefined ? {} : { encryption };
}

function checkPool(pool: string, subnetSize: number): void {
  const length = parsePrefix(pool)?.length;
  if (length === undefined) throw invalidArgument(`invalid DefaultAddrPool: ${pool} is not an IPv4 CIDR`);
  if (length > subnetSize) {
    throw invalidArgument(
      `invalid DefaultAddrPool: ${pool} is too small to hold a /${subnetSize} subnet (SubnetSize)`,
    );
  }
}

/** Rejects an external CA without a root certificate. Docker accepts one, and then no node can ever join. */
function checkExternalCas(spec: SwarmInitDto['Spec']): void {
  const { ExternalCAs } = (spec?.['CAConfig'] ?? {}) as { ExternalCAs?: unknown };
  if (!Array.isArray(ExternalCAs)) return;
  const position = ExternalCAs.findIndex((ca: { CACert?: string } | null) => !ca?.CACert);
  if (position < 0) return;
  throw invalidArgument(
    `invalid CAConfig.ExternalCAs[${position}]: CACert is missing. Without it, the cluster would generate its own root key, which the external CA ` +
      'does not have. Create the cluster without an external CA, then run: docker swarm ca ' +
      '--rotate --ca-cert ROOT.pem --external-ca protocol=cfssl,url=URL',
  );
}
