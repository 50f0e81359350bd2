/** Docker's `/services` routes. The log routes are in `inspection/logs/`. */
import {
  anyValue,
  findService,
  labelsMatch,
  parseFilters,
  parseRegistryAuth,
  parseObjectVersion,
  queryFlag,
} from '#libs/docker-api';
import {
  invalidArgument,
  rolloutHeader,
  type ClusterStore,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import {
  Body,
  Controller,
  Delete,
  Get,
  Headers,
  HttpCode,
  Inject,
  Param,
  Post,
  Query,
  Res,
} from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { bodyOf } from '../../api/edge/body.js';
import { listAnswer } from '../../api/edge/list-answer.js';
import { storeToken } from '../../api/edge/providers.js';
import { modeOf } from './admission/defaults.js';
import { ServiceSpecDto } from './service-spec.dto.js';
import { hasRuntime } from './runtime-filter.js';
import { ServiceWriter, type Written } from './service-writer.js';
import { presentService } from './service.presenter.js';
import {
  Caller,
  inScope,
  Permission,
  requireInScope,
  shownTo,
  type Access,
} from '../../api/routing/index.js';

const filterNames = ['id', 'label', 'mode', 'name', 'runtime'];

@Controller('services')
export class ServicesController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(ServiceWriter) private readonly writer: ServiceWriter,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  list(@Caller() access: Access, @Query() query: Record<string, string>): unknown {
    const filters = parseFilters(query['filters'], filterNames);
    const view = this.store.view();
    const withStatus = queryFlag(new URLSearchParams(query), 'status');
    const matches = ({ id, spec }: Readonly<Service>): boolean =>
      inScope(access, spec) &&
      anyValue(filters, 'id', (value) => id.startsWith(value)) &&
      anyValue(filters, 'name', (value) => spec.Name.startsWith(value)) &&
      anyValue(filters, 'mode', (value) => value === modeOf(spec)) &&
      hasRuntime(filters, spec.TaskTemplate) &&
      labelsMatch(filters, 'label', spec.Labels);
    const present = (service: Readonly<Service>) =>
      shownTo(access, presentService(view, service, { insertDefaults: false, withStatus }));
    return listAnswer(view.services.all(), { matches, present });
  }

  @Post('create')
  @Permission('deployer', { scoped: true })
  @HttpCode(201)
  async create(
    @Caller() access: Access,
    @Headers('x-registry-auth') auth: string | undefined,
    @Body(bodyOf(ServiceSpecDto)) spec: ServiceSpec,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<unknown> {
    const written = await this.writer.create(access, spec, parseRegistryAuth(auth));
    return { ID: written.id, ...answer(reply, written) };
  }

  @Get(':id')
  @Permission('viewer', { scoped: true })
  inspect(
    @Caller() access: Access,
    @Param('id') id: string,
    @Query() query: Record<string, string>,
  ): unknown {
    const view = this.store.view();
    const insertDefaults = queryFlag(new URLSearchParams(query), 'insertDefaults');
    const service = findService(view, id);
    requireInScope(access, 'service', service.spec);
    return shownTo(access, presentService(view, service, { insertDefaults, withStatus: false }));
  }

  @Post(':id/update')
  @Permission('operator', { scoped: true })
  @HttpCode(200)
  async update(
    @Caller() access: Access,
    @Param('id') id: string,
    @Query('version') versionText: string | undefined,
    @Query('rollback') rollback: string | undefined,
    @Query('registryAuthFrom') authFrom: string | undefined,
    @Headers('x-registry-auth') auth: string | undefined,
    @Body(bodyOf(ServiceSpecDto)) spec: ServiceSpec,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<unknown> {
    const version = parseObjectVersion(versionText);
    if (rollback === 'previous') return answer(reply, await this.writer.rollBack(access, id, version));
    if (rollback && rollback !== 'none')
      throw invalidArgument('invalid rollback: must be "previous" or "none"');
    const options = {
      version,
      auth: parseRegistryAuth(auth),
      isAuthFromPrevious: authFrom === 'previous-spec',
    };
    return answer(reply, await this.writer.update(access, id, spec, options));
  }

  @Delete(':id')
  @Permission('deployer', { scoped: true })
  @HttpCode(200)
  async remove(@Caller() access: Access, @Param('id') id: string): Promise<void> {
    await this.writer.remove(access, id);
  }
}

/** Returns Docker's response body, which has null instead of an empty list of warnings. */
function answer(reply: FastifyReply, { warnings, rolloutId }: Written): { Warnings: string[] | null } {
  void reply.header(rolloutHeader, rolloutId);
  return { Warnings: warnings.length > 0 ? warnings : null };
}
