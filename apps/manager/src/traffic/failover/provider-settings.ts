/** Validates the arguments of `enxame gateway failover set`. Pure. */
import { invalidArgument } from '#libs/model';
import { domainToASCII } from 'node:url';
import type { SetGatewayFailoverDto } from './failover.dto.js';
import type { Provider } from './failover-tables.js';

const namesMax = 20;
const cloudflareTtlSecondsMin = 30;

export function providerFrom({
  names = [],
  ttlSeconds = 60,
  command,
  cloudflareToken,
}: SetGatewayFailoverDto): Provider {
  if ((command === undefined) === (cloudflareToken === undefined))
    throw invalidArgument('give either --cloudflare-token-file or --command');
  if (names.length > namesMax)
    throw invalidArgument(`at most ${namesMax} names are allowed: make the other sites aliases of one`);
  const common = { names: [...new Set(names.map(dnsName))], ttlSeconds };
  if (command !== undefined) {
    if (!/^\/[^\0]*$/.test(command))
      throw invalidArgument("invalid --command: must be a program's absolute path, without arguments");
    return { ...common, command };
  }
  if (!/^[\w.~+/=-]{1,500}$/.test(cloudflareToken!))
    throw invalidArgument('invalid Cloudflare token: the file must contain only the token');
  if (names.length === 0)
    throw invalidArgument('Cloudflare needs a name whose records to change: add --dns NAME');
  if (ttlSeconds < cloudflareTtlSecondsMin)
    throw invalidArgument(`Cloudflare allows no TTL below ${cloudflareTtlSecondsMin} s`);
  return { ...common, cloudflareToken };
}

function dnsName(text: string): string {
  const name = /[/\\?#]/.test(text) ? '' : domainToASCII(text.trim().replace(/\.$/, ''));
  if (name.length > 253 || !/^(?:\*\.)?(?:[a-z\d][a-z\d-]{0,62}\.)+[a-z][a-z\d-]{0,62}$/.test(name))
    throw invalidArgument(`invalid --dns ${JSON.stringify(text)}: must be a name such as edge.example.com`);
  return name;
}
