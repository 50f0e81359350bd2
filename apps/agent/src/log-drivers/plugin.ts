/**
 * Docker's log plugin protocol. Each container has a FIFO on the node, from which its plugin reads length-prefixed
 * protobuf entries. Source: moby `api/types/plugins/logdriver/entry.proto`.
 */
import { rfc3339Nano } from '#libs/docker-api';
import type { ContainerConfig, NodePlugins } from '#libs/runtime';
import { execFile } from 'node:child_process';
import { constants, openSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { logOptions } from '../engine/containers/request/log-attributes.js';
import type { LogMessage } from './log-message.js';
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';

const pipes = '/run/docker/logging';

/** Tells the plugin to start logging the container. Closing the returned socket stops it. */
export async function openPluginLog(
  { logs, managed }: Pick<NodePlugins, 'logs' | 'managed'>,
  plugin: string,
  config: ContainerConfig,
): Promise<Socket> {
  const File = join(pipes, config.id);
  const pipe = await managed.pathOf(plugin, File);
  await mkdir(dirname(pipe), { recursive: true, mode: 0o700 });
  await rm(pipe, { force: true });
  await promisify(execFile)('mkfifo', ['-m', '600', '--', pipe]);
  // Open for reading too, so that the open neither blocks nor fails while the plugin has not opened its end.
  const socket = new Socket({
    fd: openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK),
    readable: false,
    writable: true,
  });
  socket.once('close', () => {
    void logs
      .call(plugin, 'StopLogging', { File })
      .catch(() => undefined)
      .finally(() => rm(pipe, { force: true }));
  });
  try {
    await logs.call(plugin, 'StartLogging', { File, Info: infoOf(config) });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

function infoOf(config: ContainerConfig): object {
  const [program = '', ...args] = config.argv;
  return {
    Config: logOptions(config),
    ContainerID: config.id,
    ContainerName: `/${config.name}`,
    ContainerEntrypoint: program,
    ContainerArgs: args,
    ContainerImageID: config.image.id,
    ContainerImageName: config.image.reference,
    ContainerCreated: rfc3339Nano(config.createdAtMs),
    ContainerEnv: config.env,
    ContainerLabels: config.labels,
    LogPath: '',
    DaemonName: 'docker',
  };
}

/** Fields 1 to 5: source, time in nanoseconds, line, whether it is a piece of one, and which piece (last, id, ordinal). */
export function pluginEntry({ stream, time, text, isPartial, piece }: LogMessage): Buffer {
  const seconds = BigInt(Math.floor(Date.parse(`${time.slice(0, 19)}Z`) / 1000));
  const writer = new BinaryWriter();
  writer.tag(1, WireType.LengthDelimited).string(stream);
  writer.tag(2, WireType.Varint).int64(seconds * 1_000_000_000n + BigInt(time.slice(20, 29)));
  writer.tag(3, WireType.LengthDelimited).bytes(text);
  if (piece !== undefined) {
    writer.tag(4, WireType.Varint).bool(true);
    writer.tag(5, WireType.LengthDelimited).fork();
    writer.tag(1, WireType.Varint).bool(!isPartial);
    writer.tag(2, WireType.LengthDelimited).string(piece.id);
    writer.tag(3, WireType.Varint).int32(piece.ordinal).join();
  }
  const entry = writer.finish();
  const length = Buffer.alloc(4);
  length.writeUInt32BE(entry.length);
  return Buffer.concat([length, entry]);
}
