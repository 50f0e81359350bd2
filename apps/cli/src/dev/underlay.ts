/**
 * The underlay network of a local cluster: one bridge, a namespace for each node except the first, and outbound NAT.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { hostMacAddress } from '#libs/model';
import type { DevLayout } from './layout.js';

/** On failure, throws an error with the command and its stderr. */
const run = (command: string, args: string[], input?: string): unknown =>
  execFileSync(command, args, { input, stdio: 'pipe' });

export function createUnderlay(layout: DevLayout): void {
  removeUnderlay(layout);
  const batch = [
    `link add ${layout.bridge} address ${hostMacAddress(layout.bridge)} type bridge`,
    `addr add ${layout.bridgeAddress}/24 dev ${layout.bridge}`,
    `link set ${layout.bridge} up`,
  ];
  for (const node of layout.nodes) {
    if (!node.namespace) continue;
    run('ip', ['netns', 'add', node.namespace]);
    batch.push(
      `link add ${node.hostLink} address ${hostMacAddress(node.hostLink ?? '')} type veth peer name eth0 netns ${node.namespace}`,
      `link set ${node.hostLink} master ${layout.bridge} up`,
    );
  }
  run('ip', ['-batch', '-'], `${batch.join('\n')}\n`);
  for (const node of layout.nodes) {
    if (!node.namespace) continue;
    run(
      'ip',
      ['-netns', node.namespace, '-batch', '-'],
      `link set lo up\naddr add ${node.address}/24 dev eth0\nlink set eth0 up\nroute add default via ${layout.bridgeAddress}\n`,
    );
  }
  translateAddresses(layout);
}

/**
 * Nodes in namespaces reach registries through the host, and only that outbound traffic is masqueraded. Connections
 * from the bridge to published ports have already been through DNAT, and keep their source address.
 *
 * The redirects come after the balancers' rules, because a published port takes precedence over a socket.
 */
function translateAddresses(layout: DevLayout): void {
  writeFileSync('/proc/sys/net/ipv4/ip_forward', '1');
  const script = `${layout.stateDir}/underlay.nft`;
  const redirects = layout.redirects.map(
    ({ from, to }) =>
      `    ip daddr ${layout.bridgeAddress} tcp dport ${from} dnat to ${layout.bridgeAddress}:${to}\n`,
  );
  const redirecting = (redirects.length === 0 ? [] : ['prerouting', 'output']).map(
    (hook) => `  chain ${hook} {\n    type nat hook ${hook} priority -102;\n${redirects.join('')}  }\n`,
  );
  writeFileSync(
    script,
    `table ip ${layout.nftTable} {
${redirecting.join('')}  chain postrouting {
    type nat hook postrouting priority srcnat;
    ct status dnat accept
    iifname "${layout.bridge}" oifname != "${layout.bridge}" ip saddr ${layout.underlaySubnet} masquerade
  }
}
`,
  );
  run('nft', ['-f', script]);
  rmSync(script);
}

/** Ignores failures, because a run that was killed may have created only some of these objects. */
export function removeUnderlay(layout: DevLayout): void {
  for (const node of layout.nodes) {
    if (node.namespace && existsSync(`/run/netns/${node.namespace}`))
      spawnSync('ip', ['netns', 'del', node.namespace]);
    if (node.hostLink) spawnSync('ip', ['link', 'del', node.hostLink]);
  }
  spawnSync('ip', ['link', 'del', layout.bridge]);
  spawnSync('nft', ['delete', 'table', 'ip', layout.nftTable]);
}
