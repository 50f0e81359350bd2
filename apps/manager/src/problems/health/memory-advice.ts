/** The fix for a service that runs out of memory. Pure. */
import type { ClusterView, ServiceSpec } from '#libs/model';

export function moreMemory(
  view: ClusterView,
  service: string,
  template: ServiceSpec['TaskTemplate'] | undefined,
): { purpose: string; command: string } {
  const { Limits, Reservations } = template?.Resources ?? {};
  const limitTo = (bytes: number) =>
    `docker service update --limit-memory ${Math.ceil(bytes / 2 ** 20)}M ${service}`;
  if (Limits?.MemoryBytes)
    return { purpose: "Raise the service's memory limit", command: limitTo(2 * Limits.MemoryBytes) };
  const sizes = Array.from(view.nodes.all(), ({ description }) => description.resources.memoryBytes).filter(
    Boolean,
  );
  return {
    purpose: 'Set a memory limit, so that the service cannot fill its node',
    command: limitTo(Math.max(Math.min(...sizes) / 2, Reservations?.MemoryBytes ?? 0)),
  };
}
