/** Checks whether a container's program has opened a port that other containers can reach. */
import { onlyIpv6, type ListeningPort } from '#libs/model';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { runCommand } from '../kernel/command.js';
import { networkOf } from '../kernel/plug.js';
import { Ipv6Sockets } from './ipv6-sockets.js';

/** 127.0.0.0/8, also mapped to IPv6, and ::1. The kernel prints each 32-bit word with its last byte first. */
const loopback = /^((0{16}FFFF0000)?.{6}7F|0{24}01000000)$/;
/** An IPv4 address, also mapped to IPv6. */
const ipv4 = /^(?:0{16}FFFF0000)?(\w{8})$/;
const socketLine = /^ *\d+: (\w+):(\w+) \S+ (\w+)(?:(?: +\S+){5} +(\d+))?/gm;
const states = { listening: '0A', unconnected: '07' };
/** A UDP socket from this port upwards probably belongs to a client, such as a resolver. */
const clientPortMin = 32_768;

const ipv6Sockets = new Ipv6Sockets(
  async (pid) => (await runCommand('nsenter', [...networkOf(pid), 'ss', '-6HOlnte'])).stdout,
);

export async function hasOpenPort(pid: number): Promise<boolean> {
  for (const table of ['tcp', 'tcp6', 'udp', 'udp6']) {
    // The kernel may have no IPv6, and the process may have exited.
    if (listsOpenPort(await readFile(`/proc/${pid}/net/${table}`, 'latin1').catch(() => ''))) return true;
  }
  return false;
}

/** Lists the listeners in the network namespace of `pid`. With `owners`, only those that one of these processes holds. */
export async function listeningPorts(pid: number, owners?: readonly number[]): Promise<ListeningPort[]> {
  const table = await tcpTableOf(pid);
  const held = owners && new Set((await Promise.all(owners.map(openFilesOf))).flat());
  const sockets = [...table.matchAll(socketLine)].flatMap(([, address = '', port = '', state, inode = '']) =>
    state === states.listening && (held?.has(`socket:[${inode}]`) ?? true)
      ? { hex: address, inode, port: Number.parseInt(port, 16), isLoopback: loopback.test(address) }
      : [],
  );
  const ofIpv4 = new Set(
    sockets.filter(({ hex, isLoopback }) => !isLoopback && ipv4.test(hex)).map(({ port }) => port),
  );
  const listeners: ListeningPort[] = [];
  for (const { hex, inode, port, isLoopback } of sockets) {
    const missesIpv4 =
      !isLoopback && !ofIpv4.has(port) && (/[^0]/.test(hex) || (await ipv6Sockets.refusesIpv4(pid, inode)));
    if (missesIpv4 === undefined) listeners.push({ port, isLoopback, mayRefuseIpv4: true });
    else listeners.push({ port, isLoopback, ...(missesIpv4 ? { address: onlyIpv6 } : boundAddress(hex)) });
  }
  return listeners;
}

async function tcpTableOf(pid: number): Promise<string> {
  const tables = await Promise.all([
    readFile(`/proc/${pid}/net/tcp`, 'latin1'),
    readFile(`/proc/${pid}/net/tcp6`, 'latin1').catch(() => ''),
  ]);
  return tables.join('\n');
}

function boundAddress(hex: string): Pick<ListeningPort, 'address'> {
  const word = ipv4.exec(hex)?.[1];
  if (word === undefined || word === '00000000' || loopback.test(hex)) return {};
  return { address: [...Buffer.from(word, 'hex')].reverse().join('.') };
}

/** A process may exit, or close a file, at any moment. */
async function openFilesOf(pid: number): Promise<string[]> {
  const names = await readdir(`/proc/${pid}/fd`).catch(() => []);
  return Promise.all(names.map((name) => readlink(`/proc/${pid}/fd/${name}`).catch(() => '')));
}

/** `table` is the text of /proc/net/tcp or of one of its siblings. */
export function listsOpenPort(table: string): boolean {
  return [...table.matchAll(socketLine)].some(
    ([, address = '', port = '', state]) =>
      !loopback.test(address) &&
      (state === states.listening ||
        (state === states.unconnected && Number.parseInt(port, 16) < clientPortMin)),
  );
}
