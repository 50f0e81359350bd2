/**
 * Runs deployments in virtual time, with the real leader loops. An image's tag determines how it behaves: see
 * `cluster/leader/testing/agents.ts`.
 */
import { atOnce } from '#libs/concurrency';
import {
  failedAtStart,
  isEnxameError,
  isWanted,
  settingsOf,
  supportedFeatures,
  type Change,
  type ClusterView,
  type NodeId,
  type ServiceSpec,
} from '#libs/model';
import {
  Autoscaler,
  cronPauses,
  heldSpecOf,
  keptSnapshots,
  pauseSchedule,
  resumeSchedule,
  promotions,
  referenceTo,
  specHistory,
  stableVersion,
  stackSnapshots,
  standbys,
} from '#libs/orchestrator';
import { serviceFacts } from '#libs/status';
import { expect } from 'chai';
import { serviceStates } from '../../../../../../libs/status/src/findings/services.js';
import { parseCommand } from '../../../../../../libs/scheduler/src/testing/story-file.js';
import { accessOfToken } from '../../../access/tokens/policy/token-policy.js';
import { rootAccess } from '../../../api/routing/index.js';
import type { Behaviour } from '../../../cluster/leader/testing/agents.js';
import { World } from '../../../cluster/leader/testing/world.js';
import { planPromotion } from '../../../data/standbys/promotion-rules.js';
import { checkNoJobRuns } from '../../../data/volumes/move-rules.js';
import { explainService } from '../../../problems/why/explain-service.js';
import { describePromotion } from '../../rollouts/promotion-plan.js';
import { promotion, undoTarget } from '../../rollouts/rollout-commands.js';
import {
  planRemoval,
  planRestore,
  planUpdate,
  rollbackTarget,
} from '../../../objects/services/service-changes.js';
import { routesIn } from '../../../traffic/gateway/cluster-routes.js';
import { presentRoutes } from '../../../traffic/gateway/route-list.js';
import { serviceStatus } from '../../../objects/services/service.presenter.js';
import { serviceHealth } from '../../../problems/health/service-health.js';
import { describeCancel } from '../cancel-plan.js';
import { changesSince } from '../changes-since.js';
import { neededImages } from '../consequences.js';
import { ReleaseCounter } from '../../rollouts/release-counter.js';
import type { FinalChecks } from '../final-checks.js';
import { planHolds } from '../holds.js';
import { deploymentFindings } from '../deployment-findings.js';
import { deployments, historyOf, isOpen, type Deployment } from '../deployment-table.js';
import type { DeploymentRequestDto } from '../deployments.dto.js';
import { presentSnapshot } from '../deployments.presenter.js';
import { describeDeployment } from '../describe-deployment.js';
import { judgeService } from '../judge-service.js';
import { planDeployment, type Watches } from '../plan-deployment.js';
import { planSubmission } from '../plan-submission.js';
import { planUndo } from '../plan-undo.js';
import { newSnapshot, planDiscards } from '../snapshot-rules.js';
import type { SuccessorImages } from '../successors.js';
import { digest, proxyConfigsOf, serviceOf, stack } from './service-text.js';
import { Visitors } from './visitors.js';

const tickMs = 500;

function routesOf(view: ClusterView): string[] {
  return presentRoutes(view, [...view.services.all()])
    .flatMap(({ rule, service, state }) => {
      const isPrivate = settingsOf(view.serviceByName(service)!.spec).http.allow !== undefined;
      return state === 'refused' ? [] : `${rule} -> ${service}${isPrivate ? ' (private)' : ''}`;
    })
    .sort();
}

function storyWorld(): World {
  const world = new World({
    prepareMs: () => 500,
    startMs: () => 500,
    stopMs: () => 500,
    lifeMs: () => 3_000,
  });
  world.checksAgenda = false;
  return world;
}

export class Stage {
  /** How far the clock of the manager that takes the commands is ahead. */
  skewMs = 0;
  /** The most transactions that may follow each other at one instant. */
  roundsMax = 50;
  readonly #startMs: number;
  readonly #lines: string[] = [];
  #watches: Watches = new Map();
  #access = rootAccess();
  /** The tags whose requests fail, for the command `requests`. */
  readonly #erring = new Set<string>();

  /** Called after each transaction of a deployment. */
  afterWrite: (() => void) | undefined;
  visitors: Visitors | undefined;
  checks: Pick<FinalChecks, 'of'> | undefined;
  images: SuccessorImages | undefined;

  constructor(readonly world = storyWorld()) {
    this.#startMs = world.nowMs;
    const id = world.addNode('n1', { memoryBytes: 2 ** 30 });
    const description = {
      ...world.view.nodes.get(id)!.description,
      features: [...supportedFeatures],
      gateway: { ports: [80, 443] },
    };
    world.commit([{ op: 'patch', table: 'nodes', id, fields: { description } }]);
    world.checkers.push((before, after) => {
      for (const row of historyOf(after, stack)) this.#tell(deployments.rows(before).get(row.id), row);
    });
  }

  run(line: string): string {
    this.#lines.length = 0;
    try {
      this.#do(parseCommand(line));
    } catch (error) {
      if (!isEnxameError(error)) throw error;
      this.#lines.push(`refused: ${error.message}`);
    }
    return this.#lines
      .join('\n')
      .replaceAll(`${stack}_`, '')
      .replaceAll(digest, '')
      .replace(/sha256:([1-9])\1{63}/g, 'image$1')
      .replace(/\b[a-z0-9]{25}\b/g, 'ID');
  }

  /** The next leader knows only what is stored. */
  elect(afterMs: number, skewMs = 0): void {
    this.#watches = new Map();
    if (this.visitors) this.visitors.counter = new ReleaseCounter();
    this.world.changeLeader(afterMs, skewMs);
  }

  #do({ name, words, options }: ReturnType<typeof parseCommand>): void {
    const world = this.world;
    const { view, nowMs, newId } = world;
    const context = { view, nowMs: nowMs + this.skewMs, newId, access: this.#access };
    const [first = ''] = words;
    const service = () => view.serviceByName(`${stack}_${first.split(':')[0]}`)!;
    const pairs = (option: string) => (options.get(option) ?? []).map((text) => text.split(':'));
    switch (name) {
      case 'deploy': {
        const request = {
          services: words.map(serviceOf),
          configs: proxyConfigsOf(words),
          networks: pairs('network').map(([key]) => ({ Name: `${stack}_${key}`, Driver: 'overlay' })),
          secrets: [
            ...pairs('secret'),
            ...pairs('user').map(([user]) => ['users', `${user}:{SHA}${'A'.repeat(27)}=`]),
          ].map(([key, data = '']) => ({ Name: `${stack}_${key}`, Data: btoa(data) })),
          remove: pairs('prune').map(([kind, key, when]) => ({
            kind,
            name: `${stack}_${key}`,
            first: Boolean(when),
          })),
          onFailure: options.get('on-failure')?.[0],
          allowErrors: options.has('allow-errors'),
          snapshot: options.get('snapshot')?.map((value) => value === 'yes')[0],
        } as DeploymentRequestDto;
        return this.#commit(atOnce(planSubmission(context, stack, request)).changes);
      }
      case 'undo': {
        const { changes, record } = atOnce(
          planUndo(context, stack, {
            to: first ? Number(first) : undefined,
            withData: options.has('data'),
          }),
        );
        for (const { name, overwrites = [] } of record.changes)
          if (overwrites.length > 0) this.#lines.push(`overwrites ${overwrites.join()} of ${name}`);
        return this.#commit(changes);
      }
      case 'undo-images': {
        const { record } = atOnce(planUndo(context, stack, { withData: options.has('data') }));
        for (const { service: user, image, stopsFirst } of neededImages(view, record))
          this.#lines.push(`${user} needs ${image}${stopsFirst ? ', after something is stopped' : ''}`);
        return;
      }
      case 'cancel': {
        const cancel = { by: 'root', stopsJobs: first === 'jobs' };
        return this.#commit([
          deployments.patch(historyOf(view, stack).at(-1)!, { state: 'running', cancel }),
        ]);
      }
      case 'plan-cancel':
      case 'plan-promote': {
        const { effects, warnings } =
          name === 'plan-cancel'
            ? describeCancel(context, historyOf(view, stack).at(-1)!)
            : describePromotion(context.access, view, service());
        this.#lines.push(...effects, ...warnings.map((warning) => `! ${warning}`));
        return;
      }
      case 'update': {
        const spec = structuredClone(service().spec) as ServiceSpec;
        spec.TaskTemplate.ContainerSpec!.Image = `demo:${first.split(':')[1]}${digest}`;
        return this.#commit(planUpdate(context, service(), spec, { version: service().version }).changes);
      }
      case 'history-limit': {
        const { id, spec } = view.cluster!;
        const Orchestration = { TaskHistoryRetentionLimit: Number(first) };
        return this.#commit([
          { op: 'patch', table: 'clusters', id, fields: { spec: { ...spec, Orchestration } } },
        ]);
      }
      case 'tasks':
        return void this.#lines.push(
          view
            .tasksOfService(service().id)
            .map(({ status }) => status.state)
            .sort()
            .join(', '),
        );
      case 'stable': {
        const { Image = 'none' } = stableVersion(service())?.spec.TaskTemplate.ContainerSpec ?? {};
        const history = specHistory(view, service()).map(({ outcome }) => outcome);
        const held = heldSpecOf(service()) ? '; the previous spec is reserved' : '';
        return void this.#lines.push(`stable: ${Image}; history: ${history.join(', ')}${held}`);
      }
      case 'requests':
        this.#erring[words[1] === 'fail' ? 'add' : 'delete'](first);
        this.visitors ??= new Visitors(2, (web, api) =>
          this.#erring.has(web) || this.#erring.has(api) ? 'error' : 'ok',
        );
        return;
      case 'tag':
        world.agents.taggedImage = first;
        return;
      case 'spoil':
        world.agents.spoiled.set(first, words[1] as Behaviour);
        return;
      case 'spec':
        return void this.#lines.push(`spec: ${service().spec.TaskTemplate.ContainerSpec!.Image}`);
      case 'outsider':
        world.createService(serviceOf(`outsider:${first}`).spec as ServiceSpec);
        return this.#commit([]);
      case 'pause':
        return world.patchNode(first as NodeId, { spec: { Role: 'worker', Availability: 'pause' } });
      case 'pause-cron':
        return this.#commit(pauseSchedule(view, service(), 'anna'));
      case 'resume-cron':
        return this.#commit(resumeSchedule(view, service().id, nowMs));
      case 'silence':
        return world.declareDown(first as NodeId);
      case 'shut-down':
        return world.patchNode(first as NodeId, {
          status: { ...view.nodes.get(first)!.status, stopping: 'reboot' },
        });
      case 'cut-off':
        world.agents.disconnect(view, first as NodeId);
        return world.declareDown(first as NodeId);
      case 'revive':
        return world.reviveNode(first as NodeId);
      case 'drop':
        return this.#commit([{ op: 'delete', table: 'nodes', id: first as NodeId }]);
      case 'node': {
        const id = world.addNode(first);
        const description = { ...world.view.nodes.get(id)!.description, features: [...supportedFeatures] };
        return world.commit([{ op: 'patch', table: 'nodes', id, fields: { description } }]);
      }
      case 'scale': {
        const spec = { ...service().spec, Mode: { Replicated: { Replicas: Number(words[1]) } } };
        const { changes, refusals } = planUpdate(context, service(), spec, { version: service().version });
        if (refusals.length > 0) throw refusals[0];
        return this.#commit(changes);
      }
      case 'token': {
        const token = { id: 'ci', name: 'ci', role: 'deployer' as const, stacks: [stack] };
        this.#access = accessOfToken(token);
        return;
      }
      case 'autoscaler':
        return this.#commit(
          new Autoscaler().plan(view, { latestReports: () => [], silentGateways: () => [] }, nowMs),
        );
      case 'users':
        for (const each of routesIn(view).get(service().id)!.routes[0]!.middlewares)
          if (each.kind === 'basic-auth') this.#lines.push(...each.users.map((user) => user.name));
        return;
      case 'load':
      case 'sleep': {
        const scaleDecisions = [{ from: 1, to: Number(words[1] ?? 0), reason: name, atMs: nowMs }];
        return this.#commit([
          { op: 'patch', table: 'services', id: service().id, fields: { scaleDecisions } },
        ]);
      }
      case 'plan-move':
        return checkNoJobRuns(view, `${stack}_data`);
      case 'mounts':
        this.#lines.push(
          ...(service().spec.TaskTemplate.ContainerSpec!.Mounts ?? []).map(({ Target }) => Target ?? ''),
        );
        return;
      case 'gateway': {
        const gateway = first === 'up' ? { ports: [80, 443] } : { ports: [], errors: ['port 443 is in use'] };
        const { id, description } = view.nodes.get('n1')!;
        return world.patchNode(id, { description: { ...description, gateway } });
      }
      case 'routes':
        return void this.#lines.push(routesOf(view).join(', '));
      case 'status': {
        const services = [...view.services.all()].map((each) =>
          serviceFacts(
            { Spec: each.spec, ServiceStatus: serviceStatus(view, each) },
            serviceHealth(view, each, nowMs),
          ),
        );
        const found = serviceStates({ services } as never).map(({ what }) => what);
        return void this.#lines.push(found.join('\n') || 'no problem');
      }
      case 'troubles':
        for (const { state, error } of serviceHealth(view, service(), nowMs).tasks)
          this.#lines.push(`${state}: ${error}`);
        return;
      case 'warnings':
        for (const { name, warnings = [] } of historyOf(view, stack).at(-1)!.steps)
          this.#lines.push(`${name}: ${warnings.join('; ') || 'no warning'}`);
        return;
      case 'why': {
        const facts = { view, service: service(), nowMs, suspects: [], portConflicts: [], others: [] };
        for (const { message, suggestions } of explainService(facts).causes)
          this.#lines.push(message, ...suggestions.map(({ command }) => `  ${command}`));
        return;
      }
      case 'remove':
        return this.#commit(planRemoval(context, service()));
      case 'remove-secret':
        return this.#commit([
          { op: 'delete', table: 'secrets', id: view.secretByName(`${stack}_${first}`)!.id },
        ]);
      case 'undo-service': {
        const to = options.get('to')?.map(Number)[0];
        const { changes, refusals } = planRestore(context, service(), undoTarget(view, service(), to));
        if (refusals.length > 0) throw refusals[0];
        return this.#commit(changes);
      }
      case 'rollback':
        return this.#commit(planRestore(context, service(), rollbackTarget(view, service())).changes);
      case 'restart': {
        const { spec, version } = service();
        const TaskTemplate = { ...spec.TaskTemplate, ForceUpdate: (spec.TaskTemplate.ForceUpdate ?? 0) + 1 };
        const { changes, warnings } = planUpdate(context, service(), { ...spec, TaskTemplate }, { version });
        this.#lines.push(...warnings);
        return this.#commit(changes);
      }
      case 'since':
        return void this.#lines.push(
          changesSince(view, historyOf(view, stack).at(-1)!).join('\n') || 'nothing',
        );
      case 'drain':
        return world.patchNode(first as NodeId, { spec: { Role: 'worker', Availability: 'drain' } });
      case 'standby': {
        const [volume, node] = [`${stack}_data`, referenceTo(view.nodes.get(first)!)];
        const copy = { atMs: nowMs, volumes: { [volume]: 0 }, pauseMs: 0, durationMs: 0, sentBytes: 0 };
        return this.#commit([standbys.put({ id: newId(), volumes: [volume], epoch: 1, node, copy })]);
      }
      case 'plan-promote-standby':
        return void this.#lines.push(planPromotion(view, `${stack}_data`).lossReason ?? 'nothing is lost');
      // Records a promotion to n2. With a number, it is a failover to a copy that is so many seconds old.
      case 'standby-takes-over': {
        const [from, to] = ['n1', 'n2'].map((id) => referenceTo(view.nodes.get(id)!));
        const volumes = [options.get('volume')?.[0] ?? `${stack}_data`];
        const loss = first ? { sinceMs: nowMs - 1_000 * Number(first), untilMs: nowMs } : undefined;
        const cause = loss ? 'failover' : 'drain';
        return this.#commit([
          promotions.put({ id: newId(), volumes, from: from!, to: to!, cause, state: 'done', loss }),
        ]);
      }
      case 'promote':
        return this.#commit([promotion(service(), 'root')]);
      case 'crash':
        for (const task of view.tasksOfService(service().id))
          if (
            task.status.state === 'running' &&
            words[1] !== (task.revisionId === service().revisionId ? 'oldest' : 'newest')
          )
            world.failTask(task);
        return this.#commit([]);
      case 'no-program': {
        const error = 'exec: "nosuch": executable file not found in $PATH';
        const fields = { status: { state: 'failed' as const, atMs: nowMs, message: failedAtStart, error } };
        const tasks = view.tasksOfService(service().id).filter(isWanted);
        return this.#commit(tasks.map(({ id }) => ({ op: 'patch', table: 'tasks', id, fields })));
      }
      case 'exit':
        for (const task of view
          .tasksOfService(service().id)
          .filter(isWanted)
          .slice(0, Number(words[1] ?? Infinity)))
          world.completeTask(task);
        return this.#commit([]);
      case 'new-leader':
        return this.elect(1_000 * Number(first || 1), Number(words[1] ?? 0));
      case 'run':
      case 'quietly':
        for (let tick = 0; tick < (Number(first) * 1_000) / tickMs; tick++) {
          world.runFor(tickMs);
          if (this.visitors) world.commit(this.visitors.visit(world.view, world.leaderMs));
          this.#commit([]);
        }
        if (name === 'quietly')
          this.#lines.splice(0, Infinity, ...this.#lines.filter((each) => each.includes('Deployment')));
        return;
      case 'data':
        return this.#commit(this.#advanceData(first));
      case 'show':
        return this.#show();
      default:
        throw new Error(`unknown command ${name}`);
    }
  }

  /** Does the part of the `DataRunner`: `stop` stops the services for a restore, and `done` and `failed` end the step. */
  #advanceData(word: string): Change[] {
    const { view, nowMs } = this.world;
    const row = historyOf(view, stack).at(-1)!;
    if (word === 'stop') {
      const data = { ...row.data!, isStopping: true as const };
      return [...planHolds(view, { ...row, data }), deployments.patch(row, { data })];
    }
    const data = { ...row.data!, state: word as 'done' | 'failed', text: 'the disk is full' };
    if (data.action === 'restore' && word === 'done')
      data.volumes = data.volumes.map(({ name }) => ({ name, swapId: 'swap', isRestored: true }));
    if (data.action === 'restore' || word === 'failed') return [deployments.patch(row, { data })];
    const snapshot = { ...newSnapshot(view, row, nowMs), state: 'kept' as const };
    return [
      ...planDiscards(view, row, snapshot),
      stackSnapshots.put(snapshot),
      deployments.patch(row, { data }),
    ];
  }

  #commit(changes: Change[]): void {
    const world = this.world;
    for (let next = changes, round = 0; round === 0 || next.length > 0; round++) {
      expect(round, 'the planner comes to rest').to.be.below(this.roundsMax);
      world.commit(next);
      this.#checkBeforeLoops();
      world.settle();
      const open = historyOf(world.view, stack).find(isOpen);
      if (open === undefined) return;
      if (next.length > 0) this.afterWrite?.();
      const { view, leaderMs: nowMs, newId } = world;
      const input = { view, nowMs, newId, checks: this.checks, images: this.images };
      ({ changes: next, watches: this.#watches } = atOnce(planDeployment(input, open, this.#watches)));
    }
  }

  /**
   * In a cluster, the planner may run before the other loops have seen its last write. Checks that it does not report a
   * finished job as starting, and is not refused a port that is about to be released.
   */
  #checkBeforeLoops(): void {
    const { view, leaderMs: nowMs } = this.world;
    const open = historyOf(view, stack).find(isOpen);
    if (open === undefined) return;
    if (open.content.services.some(({ spec }) => spec.EndpointSpec?.Ports?.length)) {
      const { changes } = atOnce(
        planDeployment({ view, nowMs, newId: this.world.newId }, open, this.#watches),
      );
      const holder = /cannot \w+ service [^"]*already in use by service '(\w+)'/.exec(
        JSON.stringify(changes),
      );
      if (holder)
        expect(view.serviceByName(holder[1]!)!.spec.EndpointSpec?.Ports ?? []).to.not.have.length(0);
    }
    for (const step of open.steps)
      if (step.isJob && step.state === 'running' && !step.hasWritten)
        expect(judgeService(view, step).text).to.not.equal('starting');
  }

  /** Prints what is actually running, regardless of the deployment records. */
  #show(): void {
    const { view } = this.world;
    for (const { id, spec } of view.services.all()) {
      const tasks = view
        .tasksOfService(id)
        .filter(isWanted)
        .map(({ revisionId, status }) => {
          const { Image, Secrets = [] } = view.revisions.get(revisionId)!.taskTemplate.ContainerSpec!;
          const secrets = Secrets.map(
            ({ SecretID = '' }) => ` with ${atob(view.secrets.get(SecretID)!.spec.Data!)}`,
          );
          const meant = status.container?.image?.id;
          return `${Image}${meant ? ` (${meant})` : ''} ${status.state}${secrets.join('')}`;
        });
      const pause = cronPauses.rows(view).get(id);
      this.#lines.push(
        `${spec.Name}: ${tasks.join(', ') || 'no task'}${pause ? `, paused by ${pause.author}` : ''}`,
      );
    }
    for (const { spec } of view.secrets.all())
      if (!spec.Name.includes('@')) this.#lines.push(`secret ${spec.Name}: ${atob(spec.Data!)}`);
    for (const { spec } of view.networks.all()) if (!spec.Ingress) this.#lines.push(`network ${spec.Name}`);
    for (const row of keptSnapshots(view)) {
      const { takenBy, dataOf, precedesFailure, sequence } = row;
      const { changedBy } = presentSnapshot(view, row)!;
      this.#lines.push(
        precedesFailure
          ? `snapshot ${sequence}, from before a failure`
          : `snapshot by deployment ${takenBy}, with the data of ${dataOf}${changedBy ? `, changed by ${changedBy.join(', ')}` : ''}`,
      );
    }
    for (const { what } of deploymentFindings(view, this.world.nowMs)) this.#lines.push(`problem: ${what}`);
  }

  #tell(before: Readonly<Deployment> | undefined, after: Readonly<Deployment>): void {
    if (before === after) return;
    expect(before === undefined || isOpen(before), 'an ended deployment never changes').to.equal(true);
    const say = (text: string) =>
      this.#lines.push(`${((this.world.nowMs - this.#startMs) / 1_000).toFixed(1)}s ${text}`);
    for (const [index, { name, action, state, text }] of after.steps.entries())
      if (before && state !== before.steps[index]!.state)
        say(`${action} ${name} is ${state}${text && `: ${text}`}`);
    for (const { message } of describeDeployment({ before, after })) say(message);
    for (const { name } of before ? [] : after.changes)
      if (after.steps.some((step) => step.name === name && step.action === 'keep'))
        say(`takes over the changes of ${name}`);
    for (const note of after.notes.slice(before?.notes.length)) say(note);
    for (const doubt of after.unconfirmed ?? []) say(`Not confirmed: ${doubt}.`);
  }
}
