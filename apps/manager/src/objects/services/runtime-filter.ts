/** The `runtime` filter of services and tasks. Without it, Docker lists only those with the container runtime. */
import type { Filters } from '#libs/docker-api';
import type { TaskSpec } from '#libs/model';

export function hasRuntime(filters: Filters, task: Readonly<TaskSpec> | undefined): boolean {
  const wanted = filters.get('runtime') ?? ['container'];
  return wanted.includes(task?.Runtime || 'container');
}
