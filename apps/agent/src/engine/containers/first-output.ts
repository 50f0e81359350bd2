/**
 * Docker needs longer to start a program than most programs to say something, and clients count on that: they ask for the
 * log right after the start. So a log that is read once waits for a young container's first line, or its end.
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
