import { wantedReplicas, type NetworkId, type NodeId, type ServiceId, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { parseCommand, playStory } from '../../../../../libs/scheduler/src/testing/story-file.js';
import { eventsOf } from '../../problems/events/cluster-events.js';
import { serving } from '../../cluster/leader/testing/checkers.js';
import { SimulatedLoad } from '../../cluster/leader/testing/simulated-load.js';
import { World } from '../../cluster/leader/testing/world.js';

const stories = new URL(
  '../../../../../../apps/manager/src/scheduling/autoscaling/testdata/',
  import.meta.url,
);
const web = 'web' as ServiceId;

/** One service on two nodes, whose tasks take two seconds to start. It prints the events about its count. */
class Stage {
  readonly #world = new World({
    prepareMs: () => 1000,
    startMs: () => 1000,
    stopMs: () => 1000,
    lifeMs: () => 0,
  });
  readonly #load = new SimulatedLoad(this.#world);
  readonly #lines: string[] = [];

  constructor() {
    const world = this.#world;
    const startMs = world.nowMs;
    for (const node of ['n1', 'n2']) world.addNode(node);
    world.commit([
      {
        op: 'put',
        table: 'networks',
        object: { id: 'inner' as NetworkId, spec: { Name: 'inner' }, blocks: {} },
      },
    ]);
    world.checkers.push((before, after) => {
      const change = {
        table: 'services',
        id: web,
        before: before.services.get(web),
        after: after.services.get(web),
      } as const;
      for (const { Actor } of eventsOf({ index: 0, atMs: 0, changes: [change] })) {
        const {
          'replicas.old': from,
          'replicas.new': to,
          'scale.reason': reason = 'new spec',
        } = Actor.Attributes;
        if (to !== undefined)
          this.#lines.push(`${(world.nowMs - startMs) / 1000}s ${from} -> ${to}: ${reason}`);
      }
    });
  }

  run(line: string): string {
    const { name, words, options } = parseCommand(line);
    const [world, load] = [this.#world, this.#load];
    const values = Object.fromEntries([...options].map(([key, [value = '']]) => [key, value]));
    const verbs: Record<string, () => unknown> = {
      create: () => world.createService(specOf(values)),
      update: () => world.updateService(web, specOf(values, world.service(web).spec)),
      load: () => {
        load.loads.set(
          web,
          Object.fromEntries(Object.entries(values).map(([key, text]) => [key, Number(text)])),
        );
        load.reportTraffic();
      },
      run: () => load.runFor(Number.parseFloat(words[0]!) * 1000),
      'new-leader': () => load.changeLeader(),
      gateway: () => (load.isGatewaySilent = words[0] === 'silent'),
      silent: () => world.agents.disconnect(world.view, words[0] as NodeId),
      returns: () => world.reviveNode(words[0] as NodeId),
      status: () => {
        const count = `${serving(world.view, web)}/${wantedReplicas(world.service(web))}`;
        this.#lines.push(`${count} ${load.autoscaler.verdictOf(web)?.reason}`);
      },
    };
    verbs[name]!();
    return this.#lines.splice(0).join('\n');
  }
}

/** `range=2..20 cpu=50` are the labels `enxame.scale` and `enxame.scale.cpu`. A task reserves 500 millicores and 100 bytes. */
function specOf(
  { image, range, network, ...settings }: Record<string, string>,
  base?: ServiceSpec,
): ServiceSpec {
  const labels = Object.entries(settings).map(
    ([key, value]) => [`enxame.scale.${key.replace('url-', 'url.')}`, value] as const,
  );
  return {
    Name: web,
    Mode: { Replicated: { Replicas: 1 } },
    Labels: { ...base?.Labels, ...(range && { 'enxame.scale': range }), ...Object.fromEntries(labels) },
    TaskTemplate: {
      ContainerSpec: { Image: image ?? base?.TaskTemplate.ContainerSpec?.Image ?? 'demo:1' },
      ...(network && { Networks: [{ Target: network }] }),
      Resources: { Reservations: { NanoCPUs: 5e8, MemoryBytes: 100 } },
    },
  };
}

describe('the autoscaler', () => {
  for (const file of readdirSync(stories).sort()) {
    it(`tells the story of ${file}`, () => {
      const url = new URL(file, stories);
      const text = readFileSync(url, 'utf8');
      const stage = new Stage();
      const played = playStory(text, (command) => stage.run(command));
      if (process.env['ENXAME_REWRITE'] === '1') writeFileSync(url, played);
      else expect(played).to.equal(text);
    });
  }
});
