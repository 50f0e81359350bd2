/** Checks whether a container's program has opened a port that other containers can reach. */
import type { ListeningPort } from '#libs/model';
import { readdir, readFile, readlink } from 'node:fs/promises';

/** 127.0.0.0/8, also mapped to IPv6, and ::1. The kernel prints each 32-bit word with its last byte first. */
const loopback = /^((0{16}FFFF0000)?.{6}7F|0{24}01000000)$/;
const socketLine = /^ *\d+: (\w+):(\w+) \S+ (\w+)(?:(?: +\S+){5} +(\d+))?/gm;
const states = { listening: '0A', unconnected: '07', established: '01', timeWait: '06' };
/** A UDP socket from this port upwards probably belongs to a client, such as a resolver. */
const clientPortMin = 32_768;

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
  return [...table.matchAll(socketLine)].flatMap(([, address = '', port = '', state, inode]) =>
    state === states.listening && (held?.has(`socket:[${inode}]`) ?? true)
      ? { port: Number.parseInt(port, 16), isLoopback: loopback.test(address), ...boundAddress(address) }
      : [],
  );
}

/** True if the network namespace of `pid` has a connection that leaves it, or has just closed one. */
export async function isConnected(pid: number): Promise<boolean> {
  return [...(await tcpTableOf(pid)).matchAll(socketLine)].some(
    ([, address = '', , state]) =>
      !loopback.test(address) && (state === states.established || state === states.timeWait),
  );
}

async function tcpTableOf(pid: number): Promise<string> {
  const tables = await Promise.all([
    readFile(`/proc/${pid}/net/tcp`, 'latin1'),
    readFile(`/proc/${pid}/net/tcp6`, 'latin1').catch(() => ''),
  ]);
  return tables.join('\n');
}

function boundAddress(hex: string): Pick<ListeningPort, 'address'> {
  const word = /^(?:0{16}FFFF0000)?(\w{8})$/.exec(hex)?.[1];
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
