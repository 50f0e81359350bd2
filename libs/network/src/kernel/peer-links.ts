/**
 * Whether packets get to another node through the real overlay. A mark leads them there, whatever address they are for, as it
 * does replies to clients that came in through that node; so does that node's answer come back.
 */
import type { NodeId, PeerItem } from '#libs/model';
import type { NetworkProgram, PeerLink } from '../contract.js';
import { innerAddress } from '../underlay.js';
import { readFile } from 'node:fs/promises';
import { runCommand } from './command.js';
import { widestNetwork } from './desired-state.js';
import { linkedNodes, nodesByLinks } from './link-plan.js';
import { peerMark } from './names.js';

/** IP 20, ICMP 8. */
const headerBytes = 28;
const smallPacketBytes = 100;
const timeoutFile = '/proc/sys/net/netfilter/nf_conntrack_icmp_timeout';
const timeoutSecondsDefault = 30;
/** Arguments of ping. Two packets, for one may be lost. */
const tryWords = ['-q', '-c', '2', '-i', '0.2', '-W', '1', '-M', 'do'];

/** `mtu`: what the path between the nodes takes. None while there is no network of the cluster, and no overlay. */
export function peerLinks(program: NetworkProgram | undefined, markBase: number, mtu: number): PeerLink[] {
  const widest = program && widestNetwork(program.networks, mtu);
  if (program === undefined || widest === undefined) return [];
  const linked = linkedNodes(program);
  const byLinks = new Set(nodesByLinks(program).map(({ id }) => id));
  const { dataPathPort } = program.settings;
  const linkTo = ({ id, hostname, index, address, advertisedAddress, linkPort }: PeerItem): PeerLink => ({
    nodeId: id,
    hostname,
    address: advertisedAddress ?? address,
    overlayAddress: innerAddress({ address, index }),
    overlayPort: widest.encrypted || linked.has(id) ? (linkPort ?? dataPathPort) : dataPathPort,
    ...(byLinks.has(id) ? { isLinked: true } : {}),
    mark: peerMark(markBase, index),
    packetBytes: Math.min(widest.mtu ?? mtu, mtu),
  });
  return program.peers.filter(({ id }) => id !== program.self).map(linkTo);
}

/** `narrow`: small packets alone get there. `untried`: this machine has no ping that can tell. */
export async function tryOverlay(link: PeerLink): Promise<'open' | 'narrow' | 'silent' | 'untried'> {
  const send = async (bytes: number): Promise<number> => {
    const size = ['-s', String(bytes - headerBytes), '-m', String(link.mark)];
    const words = [...tryWords, ...size, link.overlayAddress];
    const { code, stdout } = await runCommand('ping', words).catch(() => ({ code: 2, stdout: '' }));
    // Others than iputils' have no such options, and end with 1 as well.
    return stdout.includes('packets transmitted') ? code : 2;
  };
  const code = await send(link.packetBytes);
  if (code === 0) return 'open';
  if (code !== 1) return 'untried';
  return (await send(smallPacketBytes)) === 0 ? 'narrow' : 'silent';
}

/** Nodes whose probes arrived here within `ageMsMax`, whether the answer found its way or not. */
export async function heardByOverlay(links: readonly PeerLink[], ageMsMax: number): Promise<NodeId[]> {
  const { stdout } = await runCommand('conntrack', ['-L', '-p', 'icmp']).catch(() => ({ stdout: '' }));
  const timeoutSeconds = Number(await readFile(timeoutFile, 'utf8').catch(() => timeoutSecondsDefault));
  return heardIn(stdout, links, timeoutSeconds - ageMsMax / 1000);
}

/** `listing`: what conntrack prints. `leftSecondsMin`: how long an entry still has to live when it is new enough. */
export function heardIn(listing: string, links: readonly PeerLink[], leftSecondsMin: number): NodeId[] {
  const fresh = listing.split('\n').filter((line) => {
    const left = /^icmp +1 +(\d+) /.exec(line)?.[1];
    // Seconds are rounded down. Packets of an overlay are in a conntrack zone of its node.
    return left !== undefined && Number(left) + 1 >= leftSecondsMin && line.includes(' zone-orig=');
  });
  const isFrom = (line: string, { overlayAddress, mark }: PeerLink): boolean =>
    line.includes(` src=${overlayAddress} dst=`) && line.includes(` mark=${mark} `);
  return links.filter((link) => fresh.some((line) => isFrom(line, link))).map(({ nodeId }) => nodeId);
}
