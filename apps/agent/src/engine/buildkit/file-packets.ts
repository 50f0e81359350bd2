/**
 * Transfers directories with the protocol of tonistiigi/fsutil: first the attributes of every file, then the content of
 * the files that the receiver requests.
 */
import type { SourceMember, SourceTree } from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import { buildkit, type MessageStream } from '#libs/rpc';

const { Packet_PacketType: PacketType } = buildkit.filesync;
type Packet = buildkit.filesync.Packet;
type Stat = buildkit.filesync.Stat;
export type PacketStream = MessageStream<Packet, Packet>;

const packetOf = (fields: Partial<Packet>): Packet => ({
  type: PacketType.STAT,
  id: 0,
  data: Buffer.alloc(0),
  ...fields,
});

const filesMax = 4_000_000;
/** Small files are requested in batches, to avoid a round trip for each. */
const askedBytesMax = 4 * 1024 * 1024;
/** Limits the content that arrives before its turn. It exceeds `askedBytesMax`, because a file may grow meanwhile. */
const waitingBytesMax = 64 * 1024 * 1024;
const sentBytes = 32 * 1024;
const nanosecondsPerSecond = 1_000_000_000n;

/** Go's os.FileMode: the type in the upper bits, permissions in the lower nine. */
export const goMode = {
  folder: 2 ** 31,
  symlink: 2 ** 27,
  device: 2 ** 26,
  fifo: 2 ** 25,
  socket: 2 ** 24,
  setuid: 2 ** 23,
  setgid: 2 ** 22,
  character: 2 ** 21,
  sticky: 2 ** 20,
} as const;

function has(mode: number, bit: number): boolean {
  return Math.floor(mode / bit) % 2 === 1;
}

export function typeOfStat({ mode, linkname }: Stat): SourceMember['type'] {
  if (has(mode, goMode.folder)) return 'folder';
  if (has(mode, goMode.symlink)) return 'symlink';
  if (has(mode, goMode.character)) return 'character';
  if (has(mode, goMode.device)) return 'block';
  if (has(mode, goMode.fifo)) return 'fifo';
  if (has(mode, goMode.socket)) return 'other';
  return linkname === '' ? 'file' : 'link';
}

const permissionBits = [
  [goMode.setuid, 0o4000],
  [goMode.setgid, 0o2000],
  [goMode.sticky, 0o1000],
] as const;

export function permissionsOf(mode: number): number {
  const special = permissionBits.reduce((sum, [go, unix]) => sum + (has(mode, go) ? unix : 0), 0);
  return special + (mode % 0o1000);
}

/** A file whose content has been requested. */
interface Asked {
  waiting: Buffer[];
  ended: boolean;
}

export interface ReceiveOptions {
  /** Called with the byte count as file content arrives. */
  onBytes?: (count: number) => void;
  /**
   * Called once with the total size. Returns a lookup for content that this node already has, so that those files are
   * not requested.
   */
  kept?: (sizeBytes: number) => Promise<FindContent | undefined>;
}

export type FindContent = (stat: Stat) => AsyncGenerator<Buffer> | undefined;

/** Yields the files of the directory that the peer sends, in the peer's order. */
export async function* receiveFolder(
  packets: PacketStream,
  { onBytes = () => undefined, kept }: ReceiveOptions = {},
): AsyncGenerator<SourceMember> {
  const incoming = packets[Symbol.asyncIterator]();
  const next = async (): Promise<Packet> => {
    const { done, value } = await incoming.next();
    if (done === true) throw new EnxameError('unavailable', 'the client disconnected while sending files');
    if (value.type === PacketType.ERROR)
      throw invalidArgument(`error from sender: ${value.data.toString('utf8')}`);
    return value;
  };
  const stats: Stat[] = [];
  for (let packet = await next(); packet.stat !== undefined; packet = await next()) {
    if (stats.length === filesMax)
      throw invalidArgument(`the directory sent by the client has more than ${filesMax} files`);
    stats.push(packet.stat);
  }
  const find = await kept?.(stats.reduce((sum, { size }) => sum + Number(size), 0));
  const here = new Map(
    stats.flatMap((stat, id) => {
      const content = typeOfStat(stat) === 'file' ? find?.(stat) : undefined;
      return content === undefined ? [] : [[id, content] as const];
    }),
  );
  const asked = new Map<number, Asked>();
  let askedTo = 0;
  let askedBytes = 0;
  let waitingBytes = 0;
  const askAhead = async (current: number): Promise<void> => {
    for (; askedTo < stats.length; askedTo++) {
      const stat = stats[askedTo] as Stat;
      if (typeOfStat(stat) !== 'file' || here.has(askedTo)) continue;
      if (askedTo > current && askedBytes + Number(stat.size) > askedBytesMax) return;
      askedBytes += Number(stat.size);
      asked.set(askedTo, { waiting: [], ended: false });
      await packets.send(packetOf({ type: PacketType.REQUEST, id: askedTo }));
    }
  };
  const take = async (): Promise<void> => {
    const { type, id, data } = await next();
    const file = asked.get(id);
    if (type !== PacketType.DATA || file === undefined)
      throw invalidArgument(`the client sent data for a file that was not requested (file ID ${id})`);
    waitingBytes += data.length;
    if (waitingBytes > waitingBytesMax)
      throw invalidArgument(`the client sent much more data than it announced for ${stats[id]?.path}`);
    if (data.length === 0) file.ended = true;
    else file.waiting.push(data);
    onBytes(data.length);
  };
  async function* contentOf(id: number, sizeBytes: number): AsyncGenerator<Buffer> {
    await askAhead(id);
    const file = asked.get(id) as Asked;
    for (;;) {
      const piece = file.waiting.shift();
      waitingBytes -= piece?.length ?? 0;
      if (piece !== undefined) yield piece;
      else if (file.ended) break;
      else await take();
    }
    asked.delete(id);
    askedBytes -= sizeBytes;
  }
  for (const [id, stat] of stats.entries()) {
    const type = typeOfStat(stat);
    yield {
      ...memberOf(stat, type),
      content: type === 'file' ? (here.get(id) ?? contentOf(id, Number(stat.size))) : nothing(),
    };
  }
  await packets.send(packetOf({ type: PacketType.FINISHED }));
  packets.end();
  for await (const _rest of { [Symbol.asyncIterator]: () => incoming }) continue;
}

async function* nothing(): AsyncGenerator<Buffer> {}

function memberOf(stat: Stat, type: SourceMember['type']): Omit<SourceMember, 'content'> {
  return {
    name: stat.path,
    type,
    link: stat.linkname,
    mode: permissionsOf(stat.mode),
    uid: stat.uid,
    gid: stat.gid,
    mtimeSeconds: Number(stat.modTime / nanosecondsPerSecond),
    device: { major: Number(stat.devmajor), minor: Number(stat.devminor) },
    xattrs: new Map(Object.entries(stat.xattrs)),
  };
}

const typeBits: Readonly<Record<string, number>> = {
  folder: goMode.folder,
  symlink: goMode.symlink,
  character: goMode.device + goMode.character,
  block: goMode.device,
  fifo: goMode.fifo,
};

/** Sends a tree to the peer's directory. The peer requests the files that it needs. */
export async function sendFolder(packets: PacketStream, tree: SourceTree): Promise<void> {
  const entries = [...tree.walk('')].filter(({ path }) => path !== '');
  const sending = (async () => {
    for (const entry of entries) {
      const special = permissionBits.reduce(
        (sum, [go, unix]) => sum + ((entry.mode & unix) === 0 ? 0 : go),
        0,
      );
      const stat: Stat = {
        path: entry.path,
        mode: (typeBits[entry.type] ?? 0) + special + (entry.mode & 0o777),
        uid: entry.uid,
        gid: entry.gid,
        size: BigInt(entry.type === 'file' ? entry.sizeBytes : 0),
        modTime: BigInt(entry.mtimeSeconds) * nanosecondsPerSecond,
        linkname: entry.link,
        devmajor: BigInt(entry.device.major),
        devminor: BigInt(entry.device.minor),
        xattrs: Object.fromEntries(entry.xattrs),
      };
      await packets.send(packetOf({ type: PacketType.STAT, stat }));
    }
    await packets.send(packetOf({ type: PacketType.STAT }));
  })();
  sending.catch(() => undefined);
  for await (const { type, id, data } of packets) {
    if (type === PacketType.ERROR) throw invalidArgument(`error from receiver: ${data.toString('utf8')}`);
    if (type === PacketType.FINISHED) break;
    const entry = entries[id];
    if (type !== PacketType.REQUEST || entry?.type !== 'file')
      throw invalidArgument(`the client requested an unknown file ID: ${id}`);
    for await (const bytes of tree.content(entry)) {
      for (let at = 0; at < bytes.length; at += sentBytes)
        await packets.send(packetOf({ type: PacketType.DATA, id, data: bytes.subarray(at, at + sentBytes) }));
    }
    await packets.send(packetOf({ type: PacketType.DATA, id }));
  }
  await sending;
  await packets.send(packetOf({ type: PacketType.FINISHED }));
  packets.end();
}
