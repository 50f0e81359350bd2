import type { TraefikConfig } from '#libs/gateway';
import type { Change, ClusterStore, ClusterView } from '#libs/model';
import { Body, Controller, Get, Inject, Patch, Put } from '@nestjs/common';
import { proposeInSequence } from '../../../api/edge/in-sequence.js';
import { storeToken } from '../../../api/edge/providers.js';
import { Operation, Permission } from '../../../api/routing/index.js';
import { settingsId, traefikConfig, traefikTable, type KeptTraefik } from '../gateway-settings.js';
import { planImport } from './import-plan.js';
import { editedConfig } from './kept-config.js';
import { moveReport } from './move-report.js';
import { TraefikChangeDto, TraefikDto, TraefikImportDto } from './traefik.dto.js';
import { uncheckedLabels } from './unchecked-labels.js';

/** Options whose values may have come from Docker secrets, which the API never returns. */
const credentials = /^usersFiles\.|\.users$|\.plugin\.|\.tls\.key$|\.customRequestHeaders\.(?!X-Forwarded-)/i;

@Controller('enxame/v1')
export class TraefikController {
  constructor(@Inject(storeToken) private readonly store: ClusterStore) {}

  @Get('gateway/traefik')
  @Permission('admin')
  @Operation({
    summary: "Get the options that the cluster keeps from Traefik's configuration",
    response: TraefikDto,
  })
  getTraefik(): TraefikDto {
    const view = this.store.view();
    return present(view, traefikConfig(view), []);
  }

  @Put('gateway/traefik')
  @Permission('admin')
  @Operation({
    summary: "Read Traefik's configuration, and keep the options that routes depend on",
    response: TraefikDto,
  })
  async importTraefik(@Body() request: TraefikImportDto): Promise<TraefikDto> {
    const view = this.store.view();
    const { config, warnings } = planImport(view, request);
    if (config && !request.dryRun) await this.store.propose([storing(view, config)]);
    const result = config ?? traefikConfig(view);
    return present(view, result, [...warnings, ...uncheckedLabels(view, result)]);
  }

  @Patch('gateway/traefik')
  @Permission('admin')
  @Operation({
    summary: "Change the options that the cluster keeps from Traefik's configuration",
    response: TraefikDto,
  })
  async updateTraefik(@Body() { set, unset }: TraefikChangeDto): Promise<TraefikDto> {
    await proposeInSequence(this.store, () => {
      const view = this.store.view();
      const config = editedConfig(traefikConfig(view), Object.entries(set ?? {}), unset ?? []);
      return [storing(view, { ...config, isEdited: true })];
    });
    return this.getTraefik();
  }
}

function storing(view: ClusterView, config: KeptTraefik): Change {
  const row = traefikTable.rows(view).get(settingsId);
  return row ? traefikTable.patch(row, config) : traefikTable.put({ id: settingsId, ...config });
}

function present(view: ClusterView, config: TraefikConfig, notes: readonly string[]): TraefikDto {
  const { routers, warnings } = moveReport([...view.services.all()], config);
  const options = Object.entries(config.options).map(([name, value]) => [
    name,
    credentials.test(name) ? '(hidden)' : value,
  ]);
  return {
    service: config.service?.name,
    options: Object.fromEntries(options),
    routers,
    warnings: [...new Set([...notes, ...warnings])],
  };
}
