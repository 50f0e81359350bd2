import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { Mount, NetworkId, NodeId, ServiceId, ServiceSpec, Task, UpdateConfig } from '#libs/model';
import { dataWarningOf, specHistory, stableVersion, volumeHomes, volumeLocations } from '#libs/orchestrator';
import { expect } from 'chai';
import { parseCommand, playStory } from '../../../../../libs/scheduler/src/testing/story-file.js';
import { planForgetting } from '../../data/volumes/home-changes.js';
import type { Behaviour } from './testing/agents.js';
import { decisionsBetween, rebalance, runNow } from './testing/placement-actions.js';
import { promote, reportRequests, type Requests } from './testing/rollout-actions.js';
import { World } from './testing/world.js';

const stories = new URL('../../../../../../apps/manager/src/cluster/leader/testdata/', import.meta.url);
const second = 1_000_000_000;

type Options = Map<string, string[]>;

/** Runs the commands of a story in a world whose agents take a second to prepare and to start a task. */
class Stage {
  readonly world = new World({
    prepareMs: () => 1000,
    startMs: () => 1000,
    stopMs: () => 1000,
    lifeMs: () => 2000,
  });
  readonly #startMs = this.world.nowMs;
  readonly #lines: string[] = [];
  readonly #names = new Map<string, string>();
  /** Leaves out what happens to tasks. */
  #isQuiet = false;

  constructor() {
    this.world.checkers.push((before, after) => {
      for (const service of after.services.all()) {
        const status = service.updateStatus;
        const earlier = before.services.get(service.id);
        if (status !== undefined && status.message !== earlier?.updateStatus?.message)
          this.#say(`${service.spec.Name} ${status.state}: ${this.#readable(status.message)}`);
        const percent = service.traffic?.percent;
        if (percent !== earlier?.traffic?.percent)
          this.#say(
            `${service.spec.Name} traffic: ${percent === undefined ? 'not split' : `${percent}% new`}`,
          );
      }
      for (const decision of decisionsBetween(before, after)) this.#say(decision);
      if (this.#isQuiet) return;
      for (const task of after.tasks.all()) this.#tell(before.tasks.get(task.id), task);
    });
  }

  run(line: string): string {
    const { name, words, options } = parseCommand(line);
    const [first = ''] = words;
    this.#lines.length = 0;
    switch (name) {
      case 'nodes':
        for (const node of words) this.world.addNode(node);
        break;
      case 'network':
        this.world.commit([
          {
            op: 'put',
            table: 'networks',
            object: { id: first as NetworkId, spec: { Name: first }, blocks: {} },
          },
        ]);
        break;
      case 'create':
        this.world.createService(specOf(undefined, first, options));
        break;
      case 'update': {
        const id = first as ServiceId;
        this.world.updateService(id, specOf(this.world.service(id).spec, first, options));
        break;
      }
      case 'remove':
        this.world.removeService(first as ServiceId);
        break;
      case 'run':
        this.world.runFor(Number.parseFloat(first) * 1000);
        break;
      case 'fail':
        for (const task of this.world.view.tasks.all()) {
          const isMeant = this.#nameOf(task) === first || this.#taskName(task) === first;
          if (isMeant && task.status.state === 'running') this.world.failTask(task);
        }
        break;
      case 'spoil':
        this.world.agents.spoiled.set(first, words[1] as Behaviour);
        break;
      case 'node':
        this.#node(first as NodeId, words[1] ?? '');
        break;
      case 'requests':
        reportRequests(this.world, first as ServiceId, {
          old: requestsOf(options.get('old')),
          new: {
            ...requestsOf(options.get('new')),
            waiting: Number(options.get('waiting')?.[0] ?? 0),
            streaming: Number(options.get('streaming')?.[0] ?? 0),
            abandoned: Number(options.get('abandoned')?.[0] ?? 0),
          },
        });
        break;
      case 'promote':
        promote(this.world, first as ServiceId);
        break;
      case 'history':
        return specHistory(this.world.view, this.world.service(first as ServiceId))
          .map(
            ({ number, spec, outcome, restores }) =>
              `${number} ${spec.TaskTemplate.ContainerSpec?.Image} ${outcome}${restores ? `, restores ${restores}` : ''}`,
          )
          .join('\n');
      case 'rollouts':
        return this.#rollouts(first as ServiceId);
      case 'quiet':
        this.#isQuiet = first !== 'off';
        break;
      case 'leaderless':
        this.world.changeLeader(Number(first) * 1000);
        break;
      case 'cron-run':
        runNow(this.world, first as ServiceId);
        break;
      case 'rebalance':
        rebalance(this.world, first === 'auto' ? 'auto' : 'now');
        break;
      case 'volumes':
        return this.#volumes();
      case 'forget':
        this.world.commit(planForgetting(this.world.view, first));
        this.world.settle();
        break;
      case 'ps':
        return this.#list();
      default:
        throw new Error(`unknown command: ${line}`);
    }
    return this.#lines.join('\n');
  }

  #node(id: NodeId, verb: string): void {
    const { world } = this;
    const node = world.view.nodes.get(id);
    if (node === undefined) throw new Error(`no node ${id}`);
    switch (verb) {
      case 'drain':
      case 'active':
        return world.patchNode(id, { spec: { ...node.spec, Availability: verb } });
      case 'dies':
        return world.killNode(id);
      case 'reboot':
      case 'poweroff':
        return world.patchNode(id, { status: { ...node.status, stopping: verb } });
      case 'gateway':
        return world.patchNode(id, { description: { ...node.description, gateway: { ports: [80] } } });
      case 'unknown':
      case 'disconnected':
      case 'ready':
        return world.patchNode(id, { status: { ...node.status, state: verb } });
      case 'silent':
        return world.agents.disconnect(world.view, id);
      case 'down':
        return world.declareDown(id);
      case 'times-out':
        return world.patchNode(id, {
          status: { ...node.status, state: 'down', message: 'heartbeat failure' },
        });
      case 'returns':
        return world.reviveNode(id);
      case 'label':
        return world.patchNode(id, { spec: { ...node.spec, Labels: { disk: 'ssd' } } });
      case 'unlabel':
        return world.patchNode(id, { spec: { ...node.spec, Labels: {} } });
      case 'remove':
        world.commit([{ op: 'delete', table: 'nodes', id }]);
        return world.settle();
      default:
        throw new Error(`unknown verb: node ${id} ${verb}`);
    }
  }

  #tell(before: Readonly<Task> | undefined, after: Readonly<Task>): void {
    const name = this.#taskName(after);
    if (before === undefined) {
      const image = this.world.view.revisions.get(after.revisionId)?.taskTemplate.ContainerSpec?.Image;
      this.#say(`${name} made (${after.cause}, ${image}), wanted ${after.desiredState}`);
    } else if (before.desiredState !== after.desiredState) this.#say(`${name} wanted ${after.desiredState}`);
    if (after.waitsFor !== undefined && after.waitsFor !== before?.waitsFor)
      this.#say(`${name}: ${after.waitsFor.replace(/\.\w{25}/, '')}`);
    const { state, error } = after.status;
    const told = ['ready', 'running', 'complete', 'shutdown', 'failed', 'rejected'];
    if (before?.status.state !== state && told.includes(state)) {
      this.#say(`${name} is ${state}${state === 'running' ? ` on ${after.nodeId}` : ''}`);
    }
    if (error !== undefined && state === 'pending' && before?.status.error !== error) {
      this.#say(`${name} waits: ${error}`);
    }
  }

  // Tasks get letters within their slot, in the order they came: web.1/a, web.1/b.
  #taskName(task: Readonly<Task>): string {
    const known = this.#names.get(task.id);
    if (known !== undefined) return known;
    const slot = this.#nameOf(task);
    const letters = [...this.#names.values()].filter((name) => name.startsWith(`${slot}/`)).length;
    const name = `${slot}/${String.fromCharCode(97 + letters)}`;
    this.#names.set(task.id, name);
    return name;
  }

  #nameOf(task: Readonly<Task>): string {
    return `${task.serviceId}.${task.slot === 0 ? task.nodeId : task.slot}`;
  }

  #readable(message: string): string {
    let text = message;
    for (const [id, name] of this.#names) text = text.replace(id, name);
    return text;
  }

  #say(text: string): void {
    this.#lines.push(`${((this.world.nowMs - this.#startMs) / 1000).toFixed(1)}s ${text}`);
  }

  #rollouts(id: ServiceId): string {
    const service = this.world.service(id);
    const lines = service.rollouts!.map(({ id, kind, state, reason }) =>
      this.#readable(`${id} ${kind} ${state}${reason ? `: ${reason.replace(/ \w{25}$/, '')}` : ''}`),
    );
    const stable = stableVersion(service)?.spec.TaskTemplate.ContainerSpec?.Image;
    return [...lines, `stable: ${stable ?? 'none'}`].join('\n');
  }

  #volumes(): string {
    const { view } = this.world;
    const locations = Array.from(
      volumeLocations.rows(view).all(),
      ({ id, node, standIn }) =>
        `${id} on ${node.hostname}${standIn ? `, stand-in on ${standIn.hostname}` : ''}`,
    );
    const warnings = [...view.tasks.all()].flatMap((task) => {
      const warning = dataWarningOf(view, task);
      return warning === undefined ? [] : `${this.#taskName(task)}: ${warning}`;
    });
    const homes = Array.from(
      volumeHomes.rows(view).all(),
      ({ id, node, hasData }) =>
        `${id} is pinned to ${node?.hostname ?? 'no node'}${hasData ? '' : ', without data'}`,
    );
    return [...homes, ...locations, ...warnings].join('\n') || 'no locations';
  }

  #list(): string {
    return [...this.world.view.tasks.all()]
      .map(
        (task) =>
          `${this.#taskName(task)} ${task.status.state} wanted ${task.desiredState} on ${task.nodeId}`,
      )
      .sort()
      .join('\n');
  }
}

/** `3/100`: three of a hundred requests failed. `3/100/5`: five others found no page. */
function requestsOf([text = '0/0']: string[] = []): Requests {
  const [errors = 0, requests = 0, missing] = text.split('/').map(Number);
  return { errors, requests, ...(missing !== undefined && { missing }) };
}

function specOf(base: ServiceSpec | undefined, name: string, options: Options): ServiceSpec {
  const option = (key: string) => options.get(key)?.[0];
  const seconds = (key: string) => {
    const value = option(key);
    return value === undefined ? undefined : Number(value) * second;
  };
  const spec = structuredClone(
    base ?? {
      Name: name,
      TaskTemplate: {},
      Mode: options.has('global') ? { Global: {} } : { Replicated: { Replicas: 1 } },
    },
  );
  const replicas = option('replicas');
  if (replicas !== undefined) spec.Mode = { Replicated: { Replicas: Number(replicas) } };
  const image = option('image');
  if (image !== undefined)
    spec.TaskTemplate.ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, Image: image };
  const Mounts = options
    .get('mount')
    ?.map((Source): Mount => ({ Type: Source.startsWith('/') ? 'bind' : 'volume', Source, Target: '/data' }));
  if (Mounts !== undefined) Object.assign(spec.TaskTemplate.ContainerSpec ?? {}, { Mounts });
  if (option('volumes') !== undefined) spec.Labels = { 'enxame.volumes': option('volumes')! };
  for (const [key, [value = '']] of options)
    if (key.startsWith('rollout'))
      spec.Labels = { ...spec.Labels, [`enxame.${key.replace('-', '.')}`]: value };
  if (option('depends-on') !== undefined)
    spec.Labels = { ...spec.Labels, 'enxame.depends-on': option('depends-on')! };
  if (option('job') !== undefined) spec.Mode = { ReplicatedJob: { TotalCompletions: Number(option('job')) } };
  // Underscores stand for spaces, and an empty value removes the label.
  for (const label of options.get('label') ?? []) {
    const [key = '', value = ''] = label.split('=');
    spec.Labels = { ...spec.Labels, [key]: value.replaceAll('_', ' ') };
    if (value === '') delete spec.Labels[key];
  }
  const port = option('port');
  if (port !== undefined) spec.EndpointSpec = { Ports: [{ TargetPort: 80, PublishedPort: Number(port) }] };
  const networks = options.get('network');
  if (networks !== undefined) spec.TaskTemplate.Networks = networks.map((Target) => ({ Target }));
  const memory = option('memory');
  if (memory !== undefined)
    spec.TaskTemplate.Resources = { Reservations: { MemoryBytes: Number(memory) * 2 ** 20 } };
  const constraints = options.get('constraint');
  if (constraints !== undefined) spec.TaskTemplate.Placement = { Constraints: constraints };
  const restart = {
    Condition: option('restart') as 'none' | 'on-failure' | 'any' | undefined,
    Delay: seconds('restart-delay'),
    MaxAttempts: option('attempts') === undefined ? undefined : Number(option('attempts')),
  };
  spec.TaskTemplate.RestartPolicy = { ...spec.TaskTemplate.RestartPolicy, ...defined(restart) };
  const update = {
    Parallelism: option('parallelism') === undefined ? undefined : Number(option('parallelism')),
    Order: option('order'),
    Delay: seconds('delay'),
    Monitor: seconds('monitor'),
    FailureAction: option('on-failure'),
    MaxFailureRatio: option('ratio') === undefined ? undefined : Number(option('ratio')),
  };
  spec.UpdateConfig = { ...spec.UpdateConfig, ...defined(update) } as UpdateConfig;
  return spec;
}

function defined<T extends object>(fields: T): Partial<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Partial<T>;
}

describe('the leader loops', () => {
  for (const file of readdirSync(stories).sort()) {
    it(`tell the story of ${file}`, () => {
      const url = new URL(file, stories);
      const text = readFileSync(url, 'utf8');
      const stage = new Stage();
      const played = playStory(text, (command) => stage.run(command));
      if (process.env['ENXAME_REWRITE'] === '1') writeFileSync(url, played);
      else expect(played).to.equal(text);
    });
  }
});
