/** `GET /services/{id}/logs` and `/tasks/{id}/logs`. */
import { untilAborted } from '#libs/concurrency';
import { type ApiRequest, type ApiResponse, findService, findTask, queryFlag } from '#libs/docker-api';
import { invalidArgument, type ClusterStore, type ClusterView, type Task } from '#libs/model';
import type { Clock } from '../../timing/clock.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { LoggedTasks } from '../../objects/tasks/logged-tasks.js';
import { TaskLogStream } from './task-log-stream.js';
import { Controller, Get, Inject } from '@nestjs/common';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import {
  Permission,
  Raw,
  requireInScope,
  serviceOfTask,
  type Access,
  type Named,
} from '../../api/routing/index.js';

@Controller()
export class LogsController {
  constructor(
    @Inject(storeToken) readonly store: ClusterStore,
    @Inject(EngineClient) readonly client: EngineClient,
    @Inject(clockToken) readonly clock: Clock,
    @Inject(LoggedTasks) readonly logged: LoggedTasks,
  ) {}

  @Get('services/:id/logs')
  @Raw()
  @Permission('operator', { scoped: true })
  async ofService(request: ApiRequest, response: ApiResponse, access: Access): Promise<void> {
    const service = findService(this.store.view(), request.params['id'] ?? '');
    requireInScope(access, 'service', service.spec);
    await streamLogs(this, request, response, {
      service: service.spec,
      tty: service.spec.TaskTemplate.ContainerSpec?.TTY === true,
      tasks: (view) => view.tasksOfService(service.id),
    });
  }

  @Get('tasks/:id/logs')
  @Raw()
  @Permission('operator', { scoped: true })
  async ofTask(request: ApiRequest, response: ApiResponse, access: Access): Promise<void> {
    const view = this.store.view();
    const task = findTask(view, request.params['id'] ?? '');
    const service = serviceOfTask(view, task);
    requireInScope(access, 'service', service);
    await streamLogs(this, request, response, {
      service,
      tty: view.revisions.get(task.revisionId)?.taskTemplate.ContainerSpec?.TTY === true,
      tasks: (now) => [now.tasks.get(task.id)].filter((each) => each !== undefined),
    });
  }
}

interface Selection {
  service: Named;
  tty: boolean;
  tasks(view: ClusterView): readonly Readonly<Task>[];
}

const passedOn = ['follow', 'stdout', 'stderr', 'since', 'until', 'timestamps', 'tail'] as const;

async function streamLogs(
  deps: LogsController,
  request: ApiRequest,
  response: ApiResponse,
  selection: Selection,
): Promise<void> {
  if (!queryFlag(request.query, 'stdout') && !queryFlag(request.query, 'stderr')) {
    throw invalidArgument('Bad parameters: you must choose at least one stream');
  }
  const query = new URLSearchParams();
  for (const name of passedOn) {
    const value = request.query.get(name);
    if (value !== null) query.set(name, value);
  }
  const follow = queryFlag(request.query, 'follow');
  const output = response.stream(200, {
    'Content-Type': selection.tty
      ? 'application/vnd.docker.raw-stream'
      : 'application/vnd.docker.multiplexed-stream',
  });
  const logs = new TaskLogStream(deps.client, output, {
    query,
    follow,
    details: queryFlag(request.query, 'details'),
    timestamps: queryFlag(request.query, 'timestamps'),
    tty: selection.tty,
    signal: request.signal,
    nowMs: () => deps.clock.nowMs(),
    onNamed: (task) => deps.logged.add({ task, service: selection.service }),
    isKnown: (id) => deps.store.view().tasks.get(id) !== undefined,
  });
  const addAll = (): void => {
    const view = deps.store.view();
    for (const task of selection.tasks(view)) logs.add(view, task);
  };
  addAll();
  logs.start();
  if (follow) {
    const unwatch = deps.store.watch(({ changes }) => {
      if (changes.some(({ table }) => table === 'tasks')) addAll();
    });
    await untilAborted(request.signal).then(unwatch);
  } else await logs.finished();
  output.end();
}
