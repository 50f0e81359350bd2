import { emptyTraffic, type ServiceId, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { FailureStreaks } from '../../traffic/failure-streaks.js';
import type { Step } from './deployment-table.js';
import { requestFailure } from './route-outcome.js';

const web = 'web' as ServiceId;
const specOf = (Image: string, Replicas = 1): ServiceSpec => ({
  Name: web,
  Labels: { 'enxame.http': 'a.test:80' },
  Mode: { Replicated: { Replicas } },
  TaskTemplate: { ContainerSpec: { Image } },
});

interface Case {
  reports: [atS: number, requests: number, errors: number][];
  /** The program has sent the errors. */
  isAnswered?: true;
  hasWritten?: true;
  /** The service gets this spec after the reports. */
  becomes?: ServiceSpec;
  fails: boolean;
}

/** The deployment's steps are done at 100 s, and its wait is over at 110 s. */
const cases: Record<string, Case> = {
  'no request': { reports: [], fails: false },
  'only failures': {
    reports: [
      [90, 3, 3],
      [91, 2, 2],
    ],
    fails: true,
  },
  'errors that the program has sent': { reports: [[90, 9, 9]], isAnswered: true, fails: false },
  'a few failures': { reports: [[90, 4, 4]], fails: false },
  'failures long ago': { reports: [[40, 9, 9]], fails: false },
  'a success among the failures': {
    reports: [
      [90, 9, 9],
      [105, 9, 8],
    ],
    fails: false,
  },
  'failures that its changes may have cured': { reports: [[101, 9, 9]], hasWritten: true, fails: false },
  'failures that go on after its changes': {
    reports: [
      [99, 9, 9],
      [106, 1, 1],
    ],
    hasWritten: true,
    fails: true,
  },
  'failures of another version': { reports: [[90, 9, 9]], becomes: specOf('demo:2'), fails: false },
  'failures of a stopped service': { reports: [[90, 9, 9]], becomes: specOf('demo:1', 0), fails: false },
};

describe("the requests in a deployment's proof", () => {
  for (const [what, { reports, isAnswered, hasWritten, becomes, fails }] of Object.entries(cases))
    it(`${fails ? 'fail' : 'pass'} it after ${what}`, () => {
      const world = new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 0, lifeMs: () => 0 });
      world.createService(specOf('demo:1'));
      const streaks = new FailureStreaks();
      for (const [atS, requests, errors] of reports) {
        const routes = { web: { ...emptyTraffic(), requests, errors, unanswered: isAnswered ? 0 : errors } };
        const services = { [web]: { open: 0, held: 0, revisions: {}, routes } };
        streaks.add(world.view, { periodMs: 1_000, services }, atS * 1_000);
      }
      if (becomes) world.updateService(web, becomes);
      const step: Step = {
        stage: 'services',
        kind: 'service',
        name: web,
        objectId: web,
        action: 'keep',
        state: 'done',
        text: '',
        hasWritten,
      };
      const failure = requestFailure({ view: world.view, nowMs: 110_000, streaks }, [step], 100_000);
      expect(failure?.reason ?? '').to.match(
        fails ? /^the last \d+ requests to service web got no answer/ : /^$/,
      );
    });
});

describe("a new version's own errors", () => {
  const [good, broken, maintenance] = [{ errors: 0 }, { errors: 9 }, { errors: 9, declined: 9 }];
  for (const [what, before, after, fails] of [
    ['its predecessor had none', [good], [broken], true],
    ['its predecessor had a stray one', [good, { errors: 1 }], [broken], true],
    ['it follows another broken version', [good], [broken, 'update', broken], true],
    ['its predecessor had them too', [good, broken], [broken], false],
    ['its predecessor had no request', [], [broken], false],
    ['they are a maintenance page', [good], [maintenance], false],
    ['it has answered other requests', [good], [good, broken], false],
  ] as const)
    it(`${fails ? 'fail' : 'do not fail'} the deployment if ${what}`, () => {
      const world = new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 0, lifeMs: () => 0 });
      const streaks = new FailureStreaks();
      const report = (counts: { errors: number } | 'update'): void => {
        if (counts === 'update') return void world.updateService(web, specOf('demo:3'));
        const routes = { web: { ...emptyTraffic(), requests: 9, ...counts } };
        const revisions = { [world.service(web).revisionId]: routes.web };
        const services = { [web]: { open: 0, held: 0, revisions, routes } };
        streaks.add(world.view, { periodMs: 1_000, services }, 0);
      };
      world.createService(specOf('demo:1', 0));
      before.forEach(report);
      world.updateService(web, specOf('demo:2'));
      after.forEach(report);
      const step: Step = {
        stage: 'services',
        kind: 'service',
        name: web,
        objectId: web,
        action: 'update',
        state: 'done',
        text: '',
      };
      expect(requestFailure({ view: world.view, nowMs: 0, streaks }, [step])?.reason ?? '').to.match(
        fails ? /failed, although its earlier version worked/ : /^$/,
      );
    });
});
