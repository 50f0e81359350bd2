/** Imports and exports. The archive streams through this manager, and is stored nowhere on the way. */
import type { ServerResponse } from 'node:http';
import { finished, pipeline } from 'node:stream/promises';
import { Controller, Get, HttpCode, Inject, Param, Post, Put, Query } from '@nestjs/common';
import type { ApiRequest, ApiResponse } from '#libs/docker-api';
import {
  describeError,
  EnxameError,
  serviceLabels,
  settingsOf,
  stackLabel,
  type Change,
  type ClusterStore,
  type ClusterView,
} from '#libs/model';
import { servicesMounting, type NodeReference } from '#libs/orchestrator';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, parseQuery, Permission, Raw, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { partOn, transfer, type StagedPart } from '../transfers/transfer.js';
import { planReplaced } from '../volume-backups/replaced-data.js';
import { ArchiveNodes, checkNotLeft } from './archive-nodes.js';
import { ExportQueryDto, ImportPlanDto, ImportProgressDto, ImportQueryDto } from './archives.dto.js';
import { recordedNodesOf } from './move-rules.js';
import { NodeVolumes } from './node-volumes.js';
import { requireVolumeAccess } from './volume-access.js';
import { VolumeLocks, type HeldLock } from './volume-locks.js';
import { operationAhead } from './volume-queue.js';

const keepAliveMs = 5_000;

@Controller('enxame/v1/volumes')
export class ArchivesController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(ArchiveNodes) private readonly places: ArchiveNodes,
    @Inject(VolumeLocks) private readonly locks: VolumeLocks,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  @Get(':name/import-plan')
  @Permission('deployer', { scoped: true })
  @Operation({ summary: 'Check an import before sending its archive', response: ImportPlanDto })
  async planVolumeImport(
    @Param('name') name: string,
    @Query() query: ImportQueryDto,
    @Caller() access: Access,
  ): Promise<ImportPlanDto> {
    requireVolumeAccess(this.store.view(), access, name);
    const { node, hasFiles } = await this.places.forImport(name, query);
    return {
      node: node.hostname,
      hasFiles,
      services: servicesMounting(this.store.view(), name).map(({ spec }) => spec.Name),
      waitsFor: operationAhead(this.store.view(), [name])?.operation,
    };
  }

  @Put(':name/import')
  @Raw()
  @Permission('deployer', { scoped: true })
  @Operation({
    summary:
      'Fill a volume from the tar archive in the request body, which may be compressed with gzip or zstd',
    query: ImportQueryDto,
    response: ImportProgressDto,
    stream: true,
  })
  async importVolume(request: ApiRequest, response: ApiResponse, access: Access): Promise<void> {
    const {
      params: { name = '' },
      raw,
      signal,
    } = request;
    requireVolumeAccess(this.store.view(), access, name);
    const query = parseQuery(ImportQueryDto, request.query);
    let output: ServerResponse | undefined;
    const tell = (line: ImportProgressDto): void => void output?.write(`${JSON.stringify(line)}\n`);
    const open = (): ServerResponse => response.stream(200, { 'Content-Type': 'application/x-ndjson' });
    const [home] = recordedNodesOf(this.store.view(), name);
    let isWaiting = true;
    const keepAlive = setInterval(() => {
      // The client must not give up while the import waits for its turn.
      if (isWaiting) output ??= open();
      tell({ state: 'working' });
    }, keepAliveMs);
    try {
      const { node, replacedVolume } = await this.locks.hold(
        { volumes: [name], operation: 'import', signal, waitsForBackup: true },
        async (lock) => {
          isWaiting = false;
          const node = await this.#checkImport(name, query);
          checkNotLeft(this.store.view(), name, home, node);
          output ??= open();
          return { node, replacedVolume: await this.#fill({ name, node, query, raw }, lock) };
        },
      );
      tell({ state: 'done', node: node.hostname, ...(replacedVolume && { replacedVolume }) });
    } catch (error) {
      if (output === undefined) throw error;
      tell({ state: 'failed', error: describeError(error) });
    } finally {
      clearInterval(keepAlive);
    }
    // Closing a connection with unread input resets it, and the client would lose the answer.
    await finished(raw.unpipe().resume(), { signal }).catch(() => undefined);
    output?.end();
  }

  // A POST, because it pauses containers and belongs in the audit log.
  @Post(':name/export')
  @HttpCode(200)
  @Raw()
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Get a snapshot of a volume as a tar archive. If reading fails, the connection is cut',
    query: ExportQueryDto,
  })
  async exportVolume(
    { params: { name = '' }, query, signal }: ApiRequest,
    response: ApiResponse,
    access: Access,
  ): Promise<void> {
    requireVolumeAccess(this.store.view(), access, name);
    const { node: asked } = parseQuery(ExportQueryDto, query);
    const specs = servicesMounting(this.store.view(), name).map(({ spec }) => spec);
    const labelled = specs.find((spec) => serviceLabels.backup.maxPauseMs.isSetOn(spec));
    const { maxPauseMs } = settingsOf(labelled ?? { Name: name, TaskTemplate: {} }).backup;
    let output: ServerResponse | undefined;
    try {
      await this.locks.hold(
        { volumes: [name], operation: 'export', signal, waitsForBackup: true },
        async (lock) => {
          const node = await this.places.forExport(name, asked);
          const archive = await this.nodes.open({
            node,
            method: 'POST',
            path: `/${name}/export`,
            body: { maxPauseMs },
            signal: lock.signal,
            startsSilently: true,
          });
          output = response.stream(200, { 'Content-Type': 'application/x-tar' });
          await pipeline(archive, output, { end: false, signal: lock.signal });
        },
      );
      // End the response only after the lock is released, so that the client's next command finds the volume unlocked.
      output?.end();
    } catch (error) {
      if (output === undefined) throw error;
      output.destroy();
    }
  }

  async #checkImport(name: string, query: ImportQueryDto): Promise<NodeReference> {
    const { node, hasFiles } = await this.places.forImport(name, query);
    if (hasFiles && !query.replace)
      throw new EnxameError('conflict', `volume ${name} has files, and replacing them was not confirmed`);
    return node;
  }

  async #fill(
    {
      name,
      node,
      query,
      raw,
    }: { name: string; node: NodeReference; query: ImportQueryDto; raw: ApiRequest['raw'] },
    lock: HeldLock,
  ): Promise<string | undefined> {
    const [{ nodes, clock }, view] = [this, () => this.store.view()];
    const stage = async (): Promise<StagedPart[]> => {
      const call = { node, method: 'PUT', path: `/${name}/import`, signal: lock.signal };
      const digest = await nodes.ask<string>({ ...call, send: (upload) => raw.pipe(upload) });
      // A container may have begun to use the volume during the upload.
      await this.#checkImport(name, { ...query, node: node.id });
      const labels = query.stack === undefined ? undefined : { [stackLabel]: query.stack };
      return [{ ...partOn(view(), name, node, lock), digest, labels }];
    };
    const record = (now: ClusterView): Change[] => planReplaced(now, name, clock.nowMs());
    try {
      const [part] = await transfer({ view, nodes, clock }, lock, { mode: 'import', stage, record });
      return part!.replacedVolume;
    } catch (error) {
      await nodes.discardCopy(node, name, new AbortController().signal).catch(() => undefined);
      throw error;
    }
  }
}
