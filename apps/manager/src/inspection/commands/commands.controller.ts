/**
 * Each route upgrades its connection to a `Channel`. Errors before the upgrade are HTTP errors, and later ones are
 * messages in the channel.
 */
import { exchangeOf, findService, validateBody, type ApiRequest, type ApiResponse } from '#libs/docker-api';
import { invalidArgument, type Service, type ClusterStore, type IdSource } from '#libs/model';
import { Controller, HttpCode, Inject, Post } from '@nestjs/common';
import { idSourceToken, storeToken } from '../../api/edge/providers.js';
import { Operation, Permission, Raw, requireInScope, type Access } from '../../api/routing/index.js';
import { ServiceWriter } from '../../objects/services/service-writer.js';
import { requireEnterable } from '../../access/tokens/policy/container-access.js';
import { ExecCommandDto, ForwardPortDto, RunCommandDto } from './commands.dto.js';
import { runSpecOf, versionToRun } from './run-spec.js';
import { TaskChannels } from './task-channels.js';
import { WaitingClient } from './waiting-client.js';

/**
 * Repeated forwards are audited once per interval. A browser opens many connections, which would push the cluster's
 * changes out of the audit log.
 */
const forwardAuditMs = 10 * 60_000;

@Controller('enxame/v1/services')
export class CommandsController {
  readonly #auditedForwards = new Set<string>();

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(ServiceWriter) private readonly services: ServiceWriter,
    @Inject(TaskChannels) private readonly channels: TaskChannels,
  ) {}

  @Post(':id/exec')
  @HttpCode(101)
  @Raw()
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Run a command in a running task, over an upgraded connection',
    body: ExecCommandDto,
  })
  async execCommand(request: ApiRequest, response: ApiResponse, access: Access): Promise<void> {
    const service = this.#permittedService(request, access);
    const { command, env, user, terminal } = validateBody(ExecCommandDto, (await request.json()) ?? {});
    if (command.length === 0) throw invalidArgument('command must not be empty');
    // Log only the program, because arguments may contain passwords.
    access.audit.object += `: ${command[0]}`;
    await WaitingClient.serve(response, access, (client) =>
      this.channels.toService(client, access, service.id, { kind: 'exec', command, env, user, terminal }),
    );
  }

  @Post(':id/run')
  @HttpCode(101)
  @Raw()
  @Permission('deployer', { scoped: true })
  @Operation({ summary: 'Run a command in a new task, over an upgraded connection', body: RunCommandDto })
  async runCommand(request: ApiRequest, response: ApiResponse, access: Access): Promise<void> {
    const stored = this.#permittedService(request, access);
    const asked = validateBody(RunCommandDto, (await request.json()) ?? {});
    const program = asked.entrypoint || asked.command[0] || 'its own command';
    access.audit.object += `: ${program}${asked.write ? ', with --write' : ''}`;
    const view = this.store.view();
    const { service, notice } = versionToRun(stored, asked);
    requireEnterable(view, access, service.revisionId);
    const spec = runSpecOf(view, service, asked, this.newId());
    const login = view.revisions.get(service.revisionId)?.registryAuth;
    const { id, warnings } = await this.services.create(access, spec, login);
    await WaitingClient.serve(response, access, (client) => {
      if (notice !== undefined) client.notify(notice);
      for (const warning of warnings) client.notify(`Warning: ${warning}`);
      return this.channels.toRun(client, id);
    });
    // If this fails, the leader's `RunSweeper` removes the job.
    await this.services.remove(access, id).catch(() => undefined);
  }

  @Post(':id/forward')
  @HttpCode(101)
  @Raw()
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Connect to a TCP port of a running task, over an upgraded connection',
    body: ForwardPortDto,
  })
  async forwardPort(request: ApiRequest, response: ApiResponse, access: Access): Promise<void> {
    const service = this.#permittedService(request, access);
    const { port, dryRun } = validateBody(ForwardPortDto, (await request.json()) ?? {});
    access.audit.object += `: port ${port}`;
    const key = [access.token?.id, exchangeOf(request).request.socket.remoteAddress, service.id, port].join();
    if (this.#auditedForwards.has(key)) access.audit.isRepeat = true;
    else setTimeout(() => this.#auditedForwards.delete(key), forwardAuditMs).unref();
    this.#auditedForwards.add(key);
    await WaitingClient.serve(response, access, async (client) =>
      dryRun
        ? client.exit({ code: 0 })
        : this.channels.toService(client, access, service.id, { kind: 'forward', port }),
    );
  }

  #permittedService(request: ApiRequest, access: Access): Readonly<Service> {
    const view = this.store.view();
    const service = findService(view, request.params['id'] ?? '');
    requireInScope(access, 'service', service.spec);
    requireEnterable(view, access, service.revisionId);
    if (!exchangeOf(request).upgrade)
      throw invalidArgument('this request needs the headers "Connection: Upgrade" and "Upgrade: tcp"');
    return service;
  }
}
