/**
 * Docker takes longer to start a program than most programs take to print something. Clients rely on that, and ask for
 * the log right after the start. So a log request without `follow` briefly waits for a new container's first line or
 * its exit.
 */
import type { ContainerState } from '#libs/runtime';
import type { ContainerRouteDependencies } from './dependencies.js';

const youngForMs = 250;

export async function awaitFirstOutput(
  { runtime, nowMs }: Pick<ContainerRouteDependencies, 'runtime' | 'nowMs'>,
  { config, phase, startedAtMs = 0 }: ContainerState,
  signal: AbortSignal,
): Promise<void> {
  const leftMs = startedAtMs + youngForMs - nowMs();
  if (phase !== 'running' || leftMs <= 0 || leftMs > youngForMs) return;
  const patience = AbortSignal.any([signal, AbortSignal.timeout(leftMs)]);
  const log = runtime.logs(config.id, { follow: true, stdout: true, stderr: true, signal: patience });
  const lines = log[Symbol.asyncIterator]();
  await lines.next();
  await lines.return?.();
}
