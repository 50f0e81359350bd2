import { stackLabel } from '#libs/model';
import {
  about,
  aboutService,
  onNode,
  problem,
  theCluster,
  toObservation,
  type Identified,
} from '#libs/status';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { managerId, MemoryStore, smallCluster, testTimeMs } from '../../api/testing/test-api.js';
import { stackStatus } from './stack-status.js';

const cluster = await smallCluster();
const names = ['shop_web', 'shop_migrate', 'blog_web', 'blog_migrate'];

/** In both stacks, the web service runs and the migration has failed. */
function statusOfShop(observed: Identified[]) {
  const isJob = (name: string): boolean => name.endsWith('migrate');
  const store = new MemoryStore({
    ...cluster,
    services: names.map((Name) => ({
      id: Name,
      revisionId: Name,
      spec: {
        Name,
        Labels: { [stackLabel]: Name.split('_')[0] },
        Mode: isJob(Name) ? { ReplicatedJob: {} } : { Replicated: { Replicas: 1 } },
        TaskTemplate: {},
      },
    })) as never,
    revisions: names.map((id) => ({ id, serviceId: id, taskTemplate: {} })) as never,
    tasks: names.map((id) => ({
      id,
      serviceId: id,
      revisionId: id,
      slot: 1,
      nodeId: managerId,
      networks: [],
      desiredState: isJob(id) ? 'shutdown' : 'running',
      status: { state: isJob(id) ? 'failed' : 'running', atMs: testTimeMs },
    })) as never,
  });
  const restarts = names.map((service) => ({ service, count: 1, outOfMemory: 0, lastAt: '' }));
  const observations = { findings: observed.map(toObservation), restarts };
  return stackStatus({ ...rootAccess(), stacks: ['shop'] }, store.view(), observations, testTimeMs);
}

describe("the status for a stack's token", () => {
  const failing = (name: string) =>
    aboutService('requests', name, problem(`Requests to ${name} are failing.`));

  it('has the failed jobs, failing requests and restarts of its own stack', () => {
    const { problems, restarts } = statusOfShop([failing('shop_web'), failing('blog_web')]);
    expect(problems.map(({ key, message }) => [key, message])).to.deep.equal([
      ['job/service/shop_migrate', 'Job shop_migrate failed: 1 of its tasks failed and will not be retried.'],
      ['requests/service/shop_web', 'Requests to shop_web are failing.'],
    ]);
    expect(restarts.map(({ service }) => service)).to.have.members(['shop_web', 'shop_migrate']);
  });

  it('names no node and no other stack, even in its own problems', () => {
    const status = statusOfShop([
      about('disk', { type: 'node', name: 'node-1' }, problem('The disk is full.')),
      about('deployment', { type: 'stack', name: 'blog' }, problem('It failed.')),
      about('deployment', { type: 'stack', name: 'shop' }, problem('It failed on node-1.')),
      aboutService(
        'writers',
        'shop_web',
        problem('blog_web writes there too.', 'docker service ps blog_web'),
      ),
      aboutService(
        'paused',
        'shop_web',
        problem('Paused on node-1.', onNode({ address: '10.9.0.1' }, 'true')),
      ),
    ]);
    expect(status.problems.map(({ check }) => check)).to.deep.equal([
      'job',
      'deployment',
      'writers',
      'paused',
    ]);
    expect(JSON.stringify(status)).not.to.match(/blog|node-1|10\.9\.0\.1/);
  });

  it('fails instead of looking healthy while the leader is silent', () => {
    expect(() => statusOfShop([about('leader', theCluster, problem('No answer.'))])).to.throw(
      'not responding',
    );
  });
});
