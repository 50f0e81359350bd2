/** Lists the TCP ports that a container's program listens on. */
import type { ListeningPort } from '#libs/model';
import { listeningPorts } from '#libs/network';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';
import { readlink } from 'node:fs/promises';

export async function listenersOf(
  runtime: Pick<ContainerRuntime, 'pids'>,
  { pid, config }: ContainerState,
): Promise<ListeningPort[]> {
  if (!pid) return [];
  const [own, hosts] = await Promise.all([pid, 'self'].map((each) => readlink(`/proc/${each}/ns/net`)));
  // On the host's network, the kernel lists the sockets of the whole machine.
  return listeningPorts(pid, own === hosts ? await runtime.pids(config.id) : undefined);
}
