import { Body, Controller, Delete, Get, HttpCode, Inject, Param, Post } from '@nestjs/common';
import {
  EnxameError,
  isJob,
  isWanted,
  taskNameOf,
  type ClusterStore,
  type ClusterView,
  type Task,
  type VolumeLoss,
} from '#libs/model';
import {
  isScheduled,
  lockHolding,
  lostSecondsOf,
  operationOn,
  resolveNode,
  standbys,
  updateRules,
  usersOf,
  type NodeReference,
} from '#libs/orchestrator';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { Caller, inScope, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import { checkName } from '../volumes/volume-access.js';
import { abandonedTasks, obstacleOf } from '../volumes/volumes.presenter.js';
import { CopyAges } from './copy-ages.js';
import { findLoss, originalsOf } from './lost-originals.js';
import { stretchedIntervalMs } from './plan-standbys.js';
import {
  latestPromotionOf,
  planCancel,
  planPromotion,
  planRequest,
  repeatWarnings,
  type PromotionRequest,
} from './promotion-rules.js';
import { isCatchingUp, splitByCopy, standbyStates, type StandbyState } from './standby-states.js';
import {
  PromotionDto,
  PromotionPlanDto,
  PromotionRequestDto,
  StandbyListDto,
  type StandbyDto,
} from './standbys.dto.js';
import { overlap } from './volume-sets.js';
import { isUp, sourceOf } from './volume-sources.js';

const answerWaitMs = 10_000;
const aliveWaitMs = 3_000;

@Controller('enxame/v1')
export class StandbysController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(CopyAges) private readonly ages: CopyAges,
  ) {}

  @Get('volume-standbys')
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'List the standby copies of volumes, with their nodes and ages',
    response: StandbyListDto,
  })
  listVolumeStandbys(@Caller() access: Access): StandbyListDto {
    const [view, nowMs] = [this.store.view(), this.clock.nowMs()];
    const isShown = (name: string): boolean => {
      const users = usersOf(view, [name]);
      return users.length === 0
        ? inScope(access, { Name: name })
        : users.some(({ spec }) => inScope(access, spec));
    };
    return {
      standbys: standbyStates(view, nowMs)
        .filter(({ volumes }) => volumes.every(isShown))
        .flatMap(splitByCopy)
        .map((state) => presentStandby(view, state, this.ages, nowMs)),
    };
  }

  @Get('volumes/:name/promotion-plan')
  @Permission('viewer')
  @Operation({
    summary: "Show what promoting a volume's standby would move and lose",
    response: PromotionPlanDto,
  })
  async planVolumePromotion(@Param('name') name: string): Promise<PromotionPlanDto> {
    const loss = await this.#askHome(checkName(name));
    const view = this.store.view();
    const { request, services, copiedAtMs, warnings, ...rest } = planPromotion(view, name, loss);
    const namesakes = await this.#askTarget(request);
    return {
      volumes: request.volumes,
      services: services.map(({ spec }) => spec.Name),
      from: request.from.hostname,
      to: request.to.hostname,
      ...presentAge(this.ages.timeOf(request.id, { atMs: copiedAtMs }), this.clock.nowMs()),
      ...rest,
      warnings: [
        ...repeatWarnings(view, name, this.clock.nowMs()),
        ...warnings,
        ...namesakes,
        ...(await this.#diskWarnings(request)),
      ],
    };
  }

  @Post('volumes/:name/promotion')
  @HttpCode(202)
  @Permission('admin')
  @Operation({
    summary: "Start making a volume's standby its home, with all volumes and services that share it",
    response: PromotionDto,
  })
  async promoteVolume(
    @Param('name') name: string,
    @Body() consent: PromotionRequestDto,
  ): Promise<PromotionDto> {
    const loss = await this.#askHome(checkName(name));
    const plan = () => planRequest(this.store.view(), name, consent, loss);
    if (plan().length > 0)
      await proposeInSequence(this.store, plan).catch((error: unknown) => {
        // Another request may have started the same promotion a moment earlier.
        if (latestPromotionOf(this.store.view(), name)?.state !== 'running') throw error;
      });
    return presentPromotion(this.store.view(), name);
  }

  @Delete('volumes/:name/promotion')
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: "Cancel the promotion of a volume's standby. The volume keeps its home" })
  cancelVolumePromotion(@Param('name') name: string): Promise<void> {
    return proposeInSequence(this.store, () => planCancel(this.store.view(), checkName(name)));
  }

  @Get('volumes/:name/promotion')
  @Permission('viewer')
  @Operation({ summary: "Get the progress of a volume's latest promotion", response: PromotionDto })
  async getVolumePromotion(@Param('name') name: string): Promise<PromotionDto> {
    const last = latestPromotionOf(this.store.view(), name);
    // Ask the new home directly, because a lost node counts as up for longer than a client watches its tasks.
    const isSilent =
      last?.state === 'done' &&
      !(
        isUp(resolveNode(this.store.view(), last.to)) &&
        (await this.nodes.facts(last.to, last.id, AbortSignal.timeout(aliveWaitMs)).catch(() => undefined))
      );
    return presentPromotion(this.store.view(), name, isSilent ? last.to : undefined);
  }

  /** Says which volume the home has lost since the last round. If the home does not answer, the handover finds out. */
  async #askHome(name: string): Promise<VolumeLoss | undefined> {
    const view = this.store.view();
    const { volumes } = planPromotion(view, name).request;
    const source = sourceOf(view, volumes);
    if (source.state !== 'usable') return undefined;
    const signal = AbortSignal.timeout(answerWaitMs);
    return findLoss(this.nodes, source.home, originalsOf(view, volumes), signal).catch(() => undefined);
  }

  async #diskWarnings({ volumes, from, cause }: PromotionRequest): Promise<string[]> {
    if (cause === 'failover') return [];
    const signal = AbortSignal.timeout(answerWaitMs);
    const answers = volumes.map((name) => this.nodes.facts(from, name, signal).catch(() => undefined));
    return (await Promise.all(answers)).flatMap((facts) =>
      facts?.volume?.isMountPoint
        ? `volume ${facts.volume.name} has a disk of its own on ${from.hostname}. Until you unmount that, the volumes cannot go back there, even if a service fails to start`
        : [],
    );
  }

  /** Warns of the volumes on the standby's node that have the same names, and must make way. */
  async #askTarget({ id, volumes, to }: PromotionRequest): Promise<string[]> {
    const signal = AbortSignal.timeout(answerWaitMs);
    const answers = volumes.map((name) => this.nodes.facts(to, name, signal).catch(() => undefined));
    return (await Promise.all(answers)).flatMap((facts) =>
      facts?.volume === undefined || facts.volume.isEmpty || facts.volume.moveId === id
        ? []
        : `${to.hostname} already has a volume ${facts.volume.name} with other data, which is kept as ${facts.volume.name}-replaced-TIME`,
    );
  }
}

const presentAge = (atMs: number, nowMs: number): { copiedAt: string; ageSeconds: number } => ({
  copiedAt: new Date(atMs).toISOString(),
  ageSeconds: Math.max(0, Math.ceil((nowMs - atMs) / 1_000)),
});

function presentStandby(view: ClusterView, state: StandbyState, ages: CopyAges, nowMs: number): StandbyDto {
  const { volumes, group, source, standby, condition, reason, failover } = state;
  const copy = standby?.copy;
  return {
    volumes,
    home: source.home?.hostname,
    node: standby?.node?.hostname,
    condition,
    reason,
    ...(copy && {
      ...presentAge(ages.timeOf(standby.id, copy), nowMs - (copy.skippedMs ?? 0)),
      pauseMs: Math.round(copy.pauseMs),
      sentBytes: copy.sentBytes,
    }),
    intervalSeconds: standby && group && Math.ceil(stretchedIntervalMs(standby, group) / 1_000),
    isStranded: state.isStranded,
    isAutomatic: failover?.isReady,
    isCatchingUp: isCatchingUp(view, state, nowMs),
    epoch: standby?.epoch,
  };
}

/** Tasks on the `silent` node do not count as running, because their records may be out of date. */
export function presentPromotion(view: ClusterView, volume: string, silent?: NodeReference): PromotionDto {
  const promotion = latestPromotionOf(view, volume);
  if (promotion === undefined)
    throw new EnxameError('not-found', `no promotion is recorded for volume ${volume}`);
  const { volumes, from, to, state, error, loss, diverged } = promotion;
  const ahead = volumes.map((name) => operationOn(view, name)).find((each) => each && each !== 'promotion');
  const services = usersOf(view, volumes).filter((each) => !isJob(each.spec) && !isScheduled(view, each));
  const isUnheard = ({ nodeId }: Readonly<Task>): boolean => silent !== undefined && nodeId === silent.id;
  const waitingTasks = services.flatMap(({ id, spec }) =>
    view
      .tasksOfService(id)
      .filter((task) => isWanted(task) && task.status.state !== 'complete')
      .filter((task) => task.status.state !== 'running' || task.nodeId === from.id || isUnheard(task))
      .map((task) => ({
        name: taskNameOf(spec.Name, task),
        state: task.status.state,
        ...obstacleOf(view, task),
        ...(isUnheard(task) && { error: `node ${silent!.hostname} does not answer` }),
      })),
  );
  return {
    volumes,
    from: from.hostname,
    to: to.hostname,
    state,
    waitsFor: state === 'running' ? ahead : undefined,
    stoppingTasks: state === 'running' ? stoppingTasksOf(view, volumes) : undefined,
    error,
    refusal: promotion.refusal?.error,
    ...(loss && { lostSince: new Date(loss.sinceMs).toISOString(), lostSeconds: lostSecondsOf(loss) }),
    isChecking:
      state === 'done' &&
      isUp(resolveNode(view, from)) &&
      [...standbys.rows(view).all()].some(
        (row) => row.handedOver && !row.isDiscarded && overlap(row, promotion),
      ),
    lateWriter: promotion.lateWriter,
    divergedVolumes: diverged?.volumes.map(({ keptAs }) => keptAs) ?? [],
    monitorMs:
      Math.ceil(
        Math.max(
          0,
          ...services
            .filter(({ id }) => view.tasksOfService(id).some(isWanted))
            .map(({ spec }) => updateRules(spec.UpdateConfig).monitorMs),
        ),
      ) || undefined,
    failedTasks: services.flatMap(({ id, spec }) =>
      view
        .tasksOfService(id)
        .filter(
          ({ nodeId, status, version }) =>
            nodeId === to.id && status.state === 'failed' && version > (promotion.startIndex ?? Infinity),
        )
        .map((task) => `task ${taskNameOf(spec.Name, task)} failed: ${task.status.error}`),
    ),
    waitingTasks: [...waitingTasks, ...abandonedTasks(view, services)],
    runningTasks: services
      .flatMap(({ id }) => view.tasksOfService(id))
      .flatMap((task) =>
        isWanted(task) && task.status.state === 'running' && !isUnheard(task) ? task.id : [],
      )
      .sort(),
  };
}

function stoppingTasksOf(view: ClusterView, volumes: readonly string[]): string[] {
  return usersOf(view, volumes).flatMap(({ id, spec }) =>
    view
      .tasksOfService(id)
      .filter((task) => task.status.state === 'running' && lockHolding(view, task) !== undefined)
      .filter(({ nodeId = '' }) => view.nodes.get(nodeId)?.status.state === 'ready')
      .map((task) => taskNameOf(spec.Name, task)),
  );
}
