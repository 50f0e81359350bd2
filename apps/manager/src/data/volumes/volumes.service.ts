/** Lists the volumes of all nodes, and starts and cancels moves. */
import { Inject, Injectable } from '@nestjs/common';
import { forEachLimited } from '#libs/concurrency';
import {
  describeError,
  EnxameError,
  type Change,
  type ClusterStore,
  type ClusterView,
  type Draft,
  type IdSource,
  type Node,
} from '#libs/model';
import {
  isActiveMove,
  referenceTo,
  volumeMoves,
  volumeTurns,
  type NodeReference,
  type VolumeMove,
  type VolumeTurn,
} from '#libs/orchestrator';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, idSourceToken, storeToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { planAbandonedBackups, planChosen } from '../volume-backups/replaced-data.js';
import { planForgetting, planNewHome } from './home-changes.js';
import {
  ambiguous,
  checkNodes,
  checkNoJobRuns,
  checkTarget,
  checkVolumes,
  planFailure,
  planStart,
  recordedNodesOf,
  volumesBeside,
  whyUnreachable,
} from './move-rules.js';
import { NodeError, NodeVolumes } from './node-volumes.js';
import { checkName } from './volume-access.js';
import { VolumeLocks } from './volume-locks.js';
import { lastPlace, operationAhead, waitingMoveOf } from './volume-queue.js';
import type { MoveDto, MoveRequestDto, VolumeListDto } from './volumes.dto.js';
import { presentMove, presentVolumes } from './volumes.presenter.js';

const nodesAtOnce = 32;
/** Shorter than the CLI's response timeout. */
const answerWaitMs = 45_000;
const cancelled = 'the move was cancelled';

@Injectable()
export class VolumesService {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(VolumeLocks) private readonly locks: VolumeLocks,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  async list(): Promise<VolumeListDto> {
    const view = this.store.view();
    const signal = AbortSignal.timeout(answerWaitMs);
    const list: VolumeListDto = { volumes: [], unreachable: [] };
    await forEachLimited([...view.nodes.all()], nodesAtOnce, async (node) => {
      const { hostname } = node.description;
      try {
        const reason = whyUnreachable(node);
        if (reason !== undefined) throw new Error(reason);
        list.volumes.push(...presentVolumes(view, node, await this.nodes.list(referenceTo(node), signal)));
      } catch (error) {
        list.unreachable.push({
          node: hostname,
          reason: error instanceof NodeError ? error.reason : describeError(error),
        });
        list.volumes.push(...presentVolumes(view, node, undefined));
      }
    });
    const compare = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true });
    list.volumes.sort((a, b) => compare(a.name, b.name) || compare(a.node, b.node));
    list.unreachable.sort((a, b) => compare(a.node, b.node));
    return list;
  }

  /** Repeating a request is safe: it returns the move that waits, is under way or is done, and starts a failed one again. */
  async move(volume: string, { together, ...request }: MoveRequestDto): Promise<MoveDto> {
    const view = this.store.view();
    const names = [...new Set([volume, ...(together ?? [])])].filter(
      (name) => !this.#isWaiting(name, request),
    );
    const planned = await this.#planMoves(names, request);
    if (planned.length === 0) return this.showMove(volume);
    const volumes = planned.map(({ id }) => id);
    const now = this.store.view();
    if (operationAhead(now, volumes) !== undefined) {
      // The ID is derived from the volume's name, so storing a second turn for the same volume fails.
      const turn = { id: `move/${volumes[0]}`, volumes, place: lastPlace(now), renewals: 0 };
      await this.store.propose([volumeTurns.put({ ...turn, operation: 'move', move: { request, planned } })]);
      return this.showMove(volume);
    }
    const { signal } = new AbortController();
    // The write fails if another request has started a move meanwhile.
    await this.locks.hold({ volumes, operation: 'move', signal }, () =>
      this.store.propose(planStart(view, planned)),
    );
    return this.showMove(volume);
  }

  /** Plans the move again, because the operations ahead of it may have put the volumes on another node. */
  startWaitingMove({ id, version, volumes, move }: Readonly<VolumeTurn>): Promise<void> {
    const { signal } = new AbortController();
    return this.locks.hold({ volumes, operation: 'move', turnId: id, signal }, async () => {
      const changes = await this.#planMoves(volumes, move!.request).then(
        (planned) => planStart(this.store.view(), planned),
        (error: unknown) => planFailure(this.store.view(), move!.planned, describeError(error)),
      );
      // Fails if the move has been cancelled meanwhile.
      await this.store.propose([volumeTurns.delete(id, version), ...changes]);
    });
  }

  /** Throws if the volume waits for a move to another node. */
  #isWaiting(volume: string, request: MoveRequestDto): boolean {
    const view = this.store.view();
    const to = waitingMoveOf(view, volume)?.move?.planned[0]?.to;
    if (to !== undefined && to.id !== findNode(view, request.to).id) throw alreadyMoving(volume, to);
    return to !== undefined;
  }

  /** Adds the volumes that must stay with these, because a task cannot run with its volumes on two nodes. */
  async #planMoves(volumes: readonly string[], request: MoveRequestDto): Promise<Draft<VolumeMove>[]> {
    const planned: Draft<VolumeMove>[] = [];
    const seen = new Set<string>();
    for (const name of volumes) {
      const row = seen.has(name) ? undefined : await this.#planMove(name, request);
      seen.add(name);
      if (row === undefined) continue;
      planned.push(row);
      for (const other of volumesBeside(this.store.view(), name, row.from)) {
        const isNamed = volumes.includes(other);
        if (seen.has(other) || (!isNamed && this.#isWaiting(other, request))) continue;
        seen.add(other);
        const beside = await this.#planMove(other, { ...request, from: row.from.id }).catch(
          (error: unknown) => {
            if (isNamed || !(error instanceof EnxameError)) throw error;
            // A volume whose directory is gone must not keep the others on the node.
            if (error.code === 'not-found') return undefined;
            throw new EnxameError(
              error.code,
              `volume ${other} must move with ${name}, because services mount them together, but ${error.message}`,
            );
          },
        );
        if (beside !== undefined) planned.push(beside);
      }
    }
    return planned;
  }

  /** Undefined if that move is under way or done. */
  async #planMove(volume: string, request: MoveRequestDto): Promise<Draft<VolumeMove> | undefined> {
    let view = this.store.view();
    const target = findNode(view, request.to);
    const to = referenceTo(target);
    const last = volumeMoves.rows(view).get(checkName(volume));
    if (isActiveMove(last)) {
      if (last.to.id === to.id) return undefined;
      throw alreadyMoving(volume, last.to);
    }
    const from = request.from ? referenceTo(findNode(view, request.from)) : await this.#findSource(volume);
    const isRepeated = last?.to.id === to.id;
    if (
      isRepeated &&
      last.state === 'done' &&
      (from.id === to.id || (from.id === last.from.id && !request.replace))
    )
      return undefined;
    if (from.id === to.id)
      throw new EnxameError('conflict', `volume ${volume} is already on node ${to.hostname}`);
    const moveId = isRepeated && last.state === 'failed' ? last.moveId : this.newId();
    const move = { id: volume, moveId, from, to, replace: request.replace ?? false };
    checkNodes(view, move);
    checkTarget(view, move, target);
    checkNoJobRuns(view, move.id);
    const signal = AbortSignal.timeout(answerWaitMs);
    const [source, there] = await Promise.all([
      this.nodes.facts(from, volume, signal),
      this.nodes.facts(to, volume, signal),
    ]);
    view = this.store.view();
    // Count the move as done if an earlier one has taken this volume along, because a script may name each volume in turn.
    if (
      isRepeated &&
      last.state === 'done' &&
      last.together?.length &&
      from.id === last.from.id &&
      source.volume?.movedTo !== undefined
    )
      return undefined;
    const { diskBytes } = checkVolumes(view, move, { source, target: there });
    return { ...move, state: 'stopping', copiedBytes: 0, totalBytes: diskBytes };
  }

  showMove(volume: string): MoveDto {
    const view = this.store.view();
    const turn = waitingMoveOf(view, volume);
    const planned = turn?.move?.planned.find(({ id }) => id === volume);
    if (turn === undefined || planned === undefined) return presentMove(view, findMove(view, volume));
    const { operation } = operationAhead(view, turn.volumes, turn.id) ?? {};
    return {
      ...presentMove(view, {
        ...planned,
        state: 'copying',
        isLive: true,
        together: turn.volumes.filter((name) => name !== volume),
      }),
      // A waiting move holds the lock while it is replanned, and must not be shown as waiting for itself.
      waitsFor: operation === 'move' ? undefined : operation,
    };
  }

  cancelMove(volume: string): Promise<void> {
    return proposeInSequence(this.store, () => {
      const view = this.store.view();
      const { id = '', version, move: waiting } = waitingMoveOf(view, volume) ?? {};
      if (waiting !== undefined)
        return [volumeTurns.delete(id, version), ...planFailure(view, waiting.planned, cancelled)];
      const move = findMove(view, volume);
      if (!isActiveMove(move))
        throw new EnxameError('conflict', `nothing to cancel: volume ${volume} is not being moved`);
      const others = (move.together ?? [])
        .map((name) => volumeMoves.rows(view).get(name))
        .filter(isActiveMove)
        .filter(({ together }) => together?.includes(volume));
      return [move, ...others].map((each) => volumeMoves.patch(each, { state: 'failed', error: cancelled }));
    });
  }

  forget(volume: string): Promise<void> {
    return proposeInSequence(this.store, () => [
      ...planForgetting(this.store.view(), checkName(volume)),
      ...planAbandonedBackups(this.store.view(), volume, this.clock.nowMs()),
    ]);
  }

  async use(volume: string, reference: string): Promise<void> {
    const target = findNode(this.store.view(), reference);
    const node = referenceTo(target);
    const reason = whyUnreachable(target);
    if (reason !== undefined)
      throw new EnxameError('conflict', `cannot use volume ${volume} on node ${node.hostname}: ${reason}`);
    const signal = AbortSignal.timeout(answerWaitMs);
    const { volume: copy } = await this.nodes.facts(node, checkName(volume), signal);
    if (copy === undefined)
      throw new EnxameError('not-found', `node ${node.hostname} has no volume named ${volume}`);
    if (copy.hasNoDirectory && !copy.lacksMount)
      throw new EnxameError(
        'not-found',
        `the directory of volume ${volume} is missing on ${node.hostname}. To start without its data, run "enxame volume forget ${volume}"`,
      );
    const plan = (): Change[] => [
      ...planNewHome(this.store.view(), volume, node, copy),
      ...planChosen(this.store.view(), volume, { node, copy, nowMs: this.clock.nowMs() }),
    ];
    if (plan().length > 0) await proposeInSequence(this.store, plan);
    if (copy.movedTo !== undefined || copy.lacksMount || copy.isEmpty)
      await this.nodes.reinstate(node, volume, signal);
  }

  /** Returns the volume's recorded node, or else the only node that has the volume. */
  async #findSource(volume: string): Promise<NodeReference> {
    const view = this.store.view();
    let candidates = recordedNodesOf(view, volume);
    if (candidates.length === 0) {
      const found = (await this.list()).volumes.filter(({ name }) => name === volume);
      candidates = found.map(({ node }) => referenceTo(findNode(view, node)));
    }
    const [first, ...others] = new Map(candidates.map((node) => [node.id, node])).values();
    if (first === undefined)
      throw new EnxameError('not-found', `no reachable node has a volume named ${volume}`);
    if (others.length === 0) return first;
    throw ambiguous(volume, [first, ...others], '--from');
  }
}

const alreadyMoving = (volume: string, { hostname }: NodeReference): EnxameError =>
  new EnxameError('conflict', `volume ${volume} is already being moved to node ${hostname}`);

function findMove(view: ClusterView, volume: string): Readonly<VolumeMove> {
  const move = volumeMoves.rows(view).get(volume);
  if (move === undefined) throw new EnxameError('not-found', `no move is recorded for volume ${volume}`);
  return move;
}

/** Prefers nodes that are up, because a machine that has rejoined leaves behind a down node with the same hostname. */
export function findNode(view: ClusterView, reference: string): Readonly<Node> {
  const named = [...view.nodes.all()].filter(
    ({ id, description }) => id === reference || description.hostname === reference,
  );
  const up = named.filter(({ status }) => status.state !== 'down');
  const [node, other] = up.length > 0 ? up : named;
  if (node === undefined) throw new EnxameError('not-found', `node ${reference} not found`);
  if (other !== undefined)
    throw new EnxameError('invalid-argument', `several nodes are named ${reference}: use the node's id`);
  return node;
}
