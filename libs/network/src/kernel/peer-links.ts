/**
 * Tests whether packets reach another node through the real overlay. A firewall mark routes them to that node
 * regardless of their address, like replies to clients that came in through it. The node's answer returns the same way.
 */
import { describeError, type NodeId, type PeerItem } from '#libs/model';
import type { NetworkProgram, PeerLink } from '../contract.js';
import { innerAddress } from '../underlay.js';
import { readFile } from 'node:fs/promises';
import { runCommand } from './command.js';
import { widestNetwork } from './desired-state.js';
import { linkedNodes, nodesByLinks } from './link-plan.js';
import { peerMark } from './names.js';

const smallPacketBytes = 100;
const timeoutFile = '/proc/sys/net/netfilter/nf_conntrack_icmp_timeout';
const timeoutSecondsDefault = 30;
/** The exit code of `enxame-ports echo` if no reply came. */
const unanswered = 10;

/**
 * `mtu` is the MTU of the path between the nodes. Returns nothing if the cluster has no networks, and so no overlay.
 */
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

/** `narrow`: only small packets get through. `untested` says why no packet could be sent. */
export type OverlayResult = 'open' | 'narrow' | 'silent' | { untested: string };

/** `program` is the path of `enxame-ports`. */
export async function tryOverlay(
  program: string,
  { overlayAddress, packetBytes, mark }: Pick<PeerLink, 'overlayAddress' | 'packetBytes' | 'mark'>,
): Promise<OverlayResult> {
  const isAnswered = async (bytes: number): Promise<boolean> => {
    const { code, stderr } = await runCommand(program, ['echo', overlayAddress, String(bytes), String(mark)]);
    if (code !== 0 && code !== unanswered) throw new Error(stderr || `${program} exited with code ${code}`);
    return code === 0;
  };
  try {
    if (await isAnswered(packetBytes)) return 'open';
    return (await isAnswered(smallPacketBytes)) ? 'narrow' : 'silent';
  } catch (error) {
    return { untested: describeError(error) };
  }
}

/** Returns the nodes whose probes arrived within `ageMsMax`, whether or not the reply reached them. */
export async function heardByOverlay(links: readonly PeerLink[], ageMsMax: number): Promise<NodeId[]> {
  const { stdout } = await runCommand('conntrack', ['-L', '-p', 'icmp']).catch(() => ({ stdout: '' }));
  const timeoutSeconds = Number(await readFile(timeoutFile, 'utf8').catch(() => timeoutSecondsDefault));
  return heardIn(stdout, links, timeoutSeconds - ageMsMax / 1000);
}

/** `listing` is conntrack's output. An entry counts as recent if it has at least `leftSecondsMin` left to live. */
export function heardIn(listing: string, links: readonly PeerLink[], leftSecondsMin: number): NodeId[] {
  const fresh = listing.split('\n').filter((line) => {
    const left = /^icmp +1 +(\d+) /.exec(line)?.[1];
    // Seconds are rounded down. Overlay packets are in the conntrack zone of the node that sent them.
    return left !== undefined && Number(left) + 1 >= leftSecondsMin && line.includes(' zone-orig=');
  });
  const isFrom = (line: string, { overlayAddress, mark }: PeerLink): boolean =>
    line.includes(` src=${overlayAddress} dst=`) && line.includes(` mark=${mark} `);
  return links.filter((link) => fresh.some((line) => isFrom(line, link))).map(({ nodeId }) => nodeId);
}
