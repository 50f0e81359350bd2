/** `enxame gateway failover`. */
import type { Operations } from '#libs/api-client';
import { decodeText } from '#libs/model';
import { buffer } from 'node:stream/consumers';
import { apiClient } from '../api.js';
import { aligned, printable, warningLine } from '../output.js';
import { printJson } from '../print-json.js';
import { readFileOf } from '../user-error.js';

type Failover = Operations['getGatewayFailover']['response'];

interface SetOptions {
  dns?: string[];
  ttl?: number;
  command?: string;
  cloudflareTokenFile?: string;
  json: boolean;
}

export async function setFailover({
  dns,
  ttl,
  command,
  cloudflareTokenFile: file,
  json,
}: SetOptions): Promise<void> {
  const token =
    file === undefined ? undefined : file === '-' ? await buffer(process.stdin) : readFileOf(file);
  const body = { names: dns, ttlSeconds: ttl, command, cloudflareToken: token && decodeText(token).trim() };
  const failover = await apiClient().call('setGatewayFailover', { body });
  print(failover, json);
  if (failover.state !== 'published') process.exitCode = 1;
}

export async function testFailover({ json }: { json: boolean }): Promise<void> {
  const failover = await apiClient().call('testGatewayFailover');
  print(failover, json);
  if (failover.state !== 'published' || managerFaults(failover).length > 0) process.exitCode = 1;
  else if (!json)
    console.log('\nEvery manager reaches every gateway, and has what it needs to publish them.');
}

export async function showFailover({ json }: { json: boolean }): Promise<void> {
  print(await apiClient().call('getGatewayFailover'), json);
}

export async function removeFailover(): Promise<void> {
  await apiClient().call('removeGatewayFailover');
  console.log('The failover is off. The records stay as they are.');
}

function print(failover: Failover, json: boolean): void {
  if (json) return printJson(failover);
  if (failover.state === 'off')
    return console.log('The failover is off. See "enxame gateway failover set --help".');
  const { names, ttlSeconds, command, gateways, errorDetail } = failover;
  const rows = gateways.map((each) => [
    each.node,
    each.addresses.join(', ') || '-',
    each.isPublished ? 'yes' : 'no',
    healthOf(each),
  ]);
  const lines = [
    ...aligned([
      ['Provider:', command ?? 'Cloudflare'],
      ...(names.length > 0 ? [['Names:', names.join(', ')]] : []),
      ['TTL:', `${ttlSeconds} s`],
      ['State:', stateOf(failover)],
    ]),
    ...(errorDetail?.split('\n').map((line) => `  ${printable(line)}`) ?? []),
    ...(rows.length > 0 ? ['', ...aligned([['NODE', 'ADDRESSES', 'PUBLISHED', 'HEALTH'], ...rows])] : []),
    ...managerFaults(failover).map(warningLine),
  ];
  console.log(lines.join('\n'));
}

function stateOf({ state, error, cachedSeconds }: Failover): string {
  if (state === 'paused')
    return 'paused, because this cluster was restored. Set the failover again to send visitors here';
  if (state === 'no-gateway') return 'no gateway answers, so the records stay as they are until one does';
  if (state === 'failing') return `failing, and will be tried again: ${error}`;
  if (state === 'publishing') return 'publishing';
  return `published${cachedSeconds > 0 ? `. DNS caches may have the earlier addresses for ${cachedSeconds} s more` : ''}`;
}

function healthOf({ fault, isLeaving }: Failover['gateways'][number]): string {
  if (fault !== undefined) return `failing: ${fault}`;
  return isLeaving ? 'healthy, but drained or shutting down' : 'healthy';
}

function managerFaults({ managers = [] }: Failover): string[] {
  return managers.flatMap(({ node, hasAnswered, providerFault, gatewayFaults }) => [
    ...(hasAnswered ? [] : [`manager ${node} did not answer, so it was not checked`]),
    ...(providerFault === undefined ? [] : [`manager ${node} cannot use the provider: ${providerFault}`]),
    ...gatewayFaults.map((fault) => `manager ${node} cannot reach the gateway on ${fault}`),
  ]);
}
