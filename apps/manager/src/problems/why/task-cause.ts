/** Explains what went wrong with one task, and suggests fixes. Pure. */
import {
  failureOf,
  formatDuration,
  portWaitOf,
  isBadCommand,
  isTerminal,
  type ClusterView,
  type FailureKind,
  type Service,
  type Task,
  type TaskTrouble,
} from '#libs/model';
import { dataPlacementOf, takesRequests } from '#libs/orchestrator';
import { taskState } from '#libs/status';
import { dataWaitOf } from '#libs/scheduler';
import { cause, otherPort, suggest } from './cause.js';
import { explainRefusals } from './node-refusals.js';
import type { CauseDto, SuggestionDto } from './why.dto.js';
import { moreMemory } from '../health/memory-advice.js';

export interface Suspect {
  task: Readonly<Task>;
  trouble: TaskTrouble;
  logLines: string[];
}

interface Case extends Suspect {
  view: ClusterView;
  service: string;
  /** `Task web.2` */
  subject: string;
  /** ` on node-1`, or nothing. */
  where: string;
  /** The task's state in the words of `enxame status`. */
  message: string;
}

export function taskCause(view: ClusterView, service: Readonly<Service>, suspect: Suspect): CauseDto {
  const { name, node, state } = suspect.trouble;
  const subject = `Task ${name}`;
  const where = node === undefined ? '' : ` on ${node.hostname}`;
  const message = `${subject} ${taskState(suspect.trouble)}`;
  const facts: Case = { ...suspect, view, service: service.spec.Name, subject, where, message };
  const found = isTerminal(state) ? ended(facts) : state === 'pending' ? unplaced(facts) : notStarted(facts);
  return { ...found, task: name, ...(node && { node: node.hostname }), logLines: suspect.logLines };
}

function ended(facts: Case): CauseDto {
  const { service, subject, where, message, trouble } = facts;
  if (trouble.state === 'complete') {
    return cause('exit', message, {
      suggestions: [
        ...(takesRequests(facts.view, facts.view.serviceByName(service)!)
          ? [suggest('Start it again', `docker service update --force ${service}`)]
          : []),
        suggest('Run the program in the foreground, not as a daemon'),
        suggest('If the program is meant to run once, create the service with --mode replicated-job'),
      ],
    });
  }
  const { kind, exitCode } = failureOf(trouble) ?? {};
  if (exitCode === undefined) return couldNotStart(facts, kind);
  if (kind === 'unhealthy') return unhealthy(facts, message);
  if (kind === 'out-of-memory') {
    const { purpose, command } = moreMemory(
      facts.view,
      service,
      facts.view.revisions.get(facts.task.revisionId)?.taskTemplate,
    );
    return cause('out-of-memory', `${subject} ran out of memory${where} and was killed.`, {
      suggestions: [suggest(purpose, command)],
    });
  }
  return cause('exit', message, {
    suggestions: [...(isBadCommand(exitCode) ? [checkCommand(service)] : []), readLogs(service)],
  });
}

function couldNotStart(
  { view, task, trouble, service, subject, where }: Case,
  kind: FailureKind | undefined,
): CauseDto {
  const error = trouble.error ?? 'no reason was reported';
  const message = `${subject} could not start${where}: ${error}`;
  if (kind === 'port')
    return cause('port', message, {
      suggestions: [
        otherPort(view, view.services.get(task.serviceId)!, ({ PublishedPort }) =>
          new RegExp(`\\b${PublishedPort}\\b`).test(error),
        ),
      ],
    });
  if (kind === 'volume') {
    return cause('volume', message, {
      suggestions: [
        suggest(
          /already exists with (different options|the driver)/.test(error)
            ? 'A volume keeps the driver and options that it was created with. To use others, give it another name, and copy the data if you need it'
            : 'Create the path or volume on every node that may run the task, or correct the mount',
        ),
      ],
    });
  }
  const image = view.revisions.get(task.revisionId)?.taskTemplate.ContainerSpec?.Image;
  if (kind === 'image') {
    return cause('image', `${subject} could not get the image ${image}${where}: ${error}`, {
      suggestions: [
        suggest("Check the image's name and tag, and correct them with --image"),
        suggest(
          'For a private image, run "docker login" and send the credentials to the nodes',
          `docker service update --with-registry-auth ${service}`,
        ),
        suggest('If the image is not in a registry, run "docker build" or "docker load" on a manager'),
      ],
    });
  }
  return cause('start', message, {
    suggestions: [kind === 'command' ? checkCommand(service) : listTasks(service)],
  });
}

function unhealthy({ view, task, trouble: { healthCheck }, service }: Case, message: string): CauseDto {
  const { Healthcheck } = view.serviceByName(service)?.spec.TaskTemplate.ContainerSpec ?? {};
  const seconds = Math.max(60, 2 * Math.ceil((Healthcheck?.StartPeriod ?? 0) / 1e9));
  const output = healthCheck?.output ? `: ${healthCheck.output}` : '.';
  const details = healthCheck ? [`The health check exited with code ${healthCheck.exitCode}${output}`] : [];
  if (task.runningAtMs !== undefined || task.status.upMs)
    return cause('unhealthy', message, {
      details: [...details, 'The task had passed this check before.'],
      suggestions: [readLogs(service)],
    });
  return cause('unhealthy', message, {
    details,
    suggestions: [
      suggest("Check that the health check's command exists in the image and uses the right port"),
      suggest(
        'If the program starts slowly, give it more time',
        `docker service update --health-start-period ${seconds}s ${service}`,
      ),
      readLogs(service),
    ],
  });
}

function unplaced(facts: Case): CauseDto {
  const { view, task, trouble, message } = facts;
  if (!trouble.error) return notStarted(facts);
  // The scheduler's message says what to do about a volume.
  if (dataWaitOf(view, task, dataPlacementOf(view, task)) !== undefined)
    return cause('volume', message, {
      suggestions: [suggest('See which node has each volume', 'enxame volume ls')],
    });
  const { filters, ...explained } = explainRefusals(view, task);
  return cause(filters.join() === 'host port' ? 'port' : 'no-node', message, explained);
}

function notStarted(facts: Case): CauseDto {
  const { task, trouble, service, subject, where } = facts;
  if (task.status.volumeFault !== undefined)
    return cause('volume', facts.message, {
      suggestions: [suggest('See which node has each volume', 'enxame volume ls')],
    });
  if (task.waitsFor !== undefined) return cause('dependency', `${subject} is ${task.waitsFor}`);
  if (trouble.healthCheck) return unhealthy(facts, `${subject} has not passed its health check yet${where}.`);
  const activity =
    trouble.state === 'preparing'
      ? 'is pulling its image or preparing its container'
      : portWaitOf(task.status) !== undefined
        ? `is ${task.status.message}`
        : `is in state "${trouble.state}"`;
  return cause(
    'starting',
    `${subject} ${activity}${where} (${formatDuration(Math.floor(trouble.sinceMs / 1000) * 1000)} so far).`,
    {
      details: trouble.error ? [trouble.error] : [],
      suggestions: [listTasks(service)],
    },
  );
}

function readLogs(service: string): SuggestionDto {
  return suggest('Read more of the service logs', `enxame logs ${service} --tail 50`);
}

function listTasks(service: string): SuggestionDto {
  return suggest('List all tasks of the service', `docker service ps --no-trunc ${service}`);
}

function checkCommand(service: string): SuggestionDto {
  return suggest(
    'Check that the command exists in the image and is executable',
    `docker service inspect --pretty ${service}`,
  );
}
