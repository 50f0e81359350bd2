import type { ClusterHealth, TaskTrouble } from '#libs/model';
import { seesOutput, type Access } from '../../../api/routing/index.js';

type Evidence = Pick<TaskTrouble, 'healthCheck'> & { logLines: string[] };

/** Hides a failed task's last log line and its health check's output from roles below operator, like all logs. */
export function withPermittedLogs(access: Access, health: ClusterHealth): ClusterHealth {
  if (seesOutput(access)) return health;
  const services = health.services?.map((service) => ({
    ...service,
    tasks: service.tasks.map(({ lastLogLine: _hidden, ...task }) => withoutHealthOutput(task)),
  }));
  return { ...health, services };
}

export function permittedEvidence(access: Access, evidence: Evidence): Evidence {
  return seesOutput(access) ? evidence : { ...withoutHealthOutput(evidence), logLines: [] };
}

function withoutHealthOutput<Facts extends Pick<Evidence, 'healthCheck'>>(facts: Facts): Facts {
  const { healthCheck } = facts;
  return healthCheck ? { ...facts, healthCheck: { exitCode: healthCheck.exitCode, output: '' } } : facts;
}
