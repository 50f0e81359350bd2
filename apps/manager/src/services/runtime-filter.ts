/** The filter `runtime` of services and tasks: without it Docker shows those of containers alone. */
import type { Filters } from '#libs/docker-api';
import type { TaskSpec } from '#libs/model';

export function hasRuntime(filters: Filters, task: Readonly<TaskSpec> | undefined): boolean {
  const wanted = filters.get('runtime') ?? ['container'];
  return wanted.includes(task?.Runtime || 'container');
}
