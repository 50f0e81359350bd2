import type { ClusterHealth } from '#libs/model';
import { hasRole, type Access } from '../api/routing/index.js';

/** A failed task's last log line is for operators, like all logs. */
export function withPermittedLogs(access: Access, health: ClusterHealth): ClusterHealth {
  if (hasRole(access, 'operator')) return health;
  const services = health.services?.map((service) => ({
    ...service,
    tasks: service.tasks.map(({ lastLogLine: _hidden, ...task }) => task),
  }));
  return { ...health, services };
}
