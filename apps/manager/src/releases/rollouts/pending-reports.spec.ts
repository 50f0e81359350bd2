import { emptyTraffic, type NodeId, type ServiceId, type ServiceSpec } from '#libs/model';
import { nodesOnTrial } from '#libs/orchestrator';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { PendingReports } from './pending-reports.js';

describe("a canary's errors", () => {
  let world: World;
  let pending: PendingReports;
  let id: ServiceId;
  let node: NodeId;

  const specOf = (Image: string): ServiceSpec => ({
    Name: 'web',
    Labels: { 'enxame.rollout': 'canary' },
    TaskTemplate: { ContainerSpec: { Image } },
  });
  function reportErrors(): void {
    const revisions = { [world.service(id).revisionId]: { ...emptyTraffic(), requests: 9, errors: 9 } };
    pending.add(
      world.view,
      { periodMs: 1_000, services: { [id]: { open: 0, held: 0, revisions } } },
      world.nowMs,
    );
  }
  function stateAfter(ms: number): string | undefined {
    world.runFor(ms);
    world.commit(pending.take(world.view, world.nowMs));
    world.settle();
    return world.service(id).updateStatus?.state;
  }

  beforeEach(() => {
    world = new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 0, lifeMs: () => 0 });
    for (const name of ['n1', 'n2']) world.addNode(name);
    id = world.createService(specOf('demo:1'));
    world.runFor(5_000);
    world.updateService(id, specOf('demo:2'));
    world.runFor(1_000);
    node = nodesOnTrial(world.view, world.service(id))[0]!;
    pending = new PendingReports();
    reportErrors();
  });

  it('count as soon as its node answers', () => {
    expect([stateAfter(0), pending.unheardNodes()]).to.deep.equal(['updating', [node]]);
    pending.heardFrom(node);
    expect(stateAfter(0)).to.equal('rollback_completed');
  });

  it('count if its node never answers but stays in the cluster', () => {
    expect([stateAfter(20_000), stateAfter(5_000)]).to.deep.equal(['updating', 'rollback_completed']);
  });

  it('do not count if its node was lost, until its successor has had the requests for a while', () => {
    world.killNode(node);
    expect(stateAfter(15_000)).to.equal('updating');
    world.declareDown(node);
    reportErrors();
    expect([stateAfter(1_000), pending.isEmpty]).to.deep.equal(['updating', true]);
    world.runFor(10_000);
    reportErrors();
    pending.heardFrom(pending.unheardNodes()[0]!);
    expect(stateAfter(0)).to.equal('rollback_started');
  });
});
