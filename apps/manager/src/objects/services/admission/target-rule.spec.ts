import { supportedFeatures, type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { movedTargetRule } from './target-rule.js';

const specOf = (Image: string, TargetPort: number): ServiceSpec => ({
  Name: 'web',
  TaskTemplate: { ContainerSpec: { Image } },
  EndpointSpec: { Ports: [{ TargetPort, PublishedPort: 8100 }] },
});

describe('a new target of a published port', () => {
  for (const [what, spec, features, warnings] of [
    ['with new code, beside an older node', specOf('web:2', 81), [], 1],
    ['with new code, on current nodes', specOf('web:2', 81), supportedFeatures, 0],
    ['for the same tasks', specOf('web:1', 81), [], 0],
    ['that is the old one', specOf('web:2', 80), [], 0],
  ] as const)
    it(`gives ${warnings} warnings ${what}`, () => {
      const nodes = { all: () => [{ description: { hostname: 'n1', features } }] };
      const [view, before] = [{ nodes } as unknown as ClusterView, { spec: specOf('web:1', 80) } as Service];
      expect([...movedTargetRule({ view, spec, before })]).to.have.length(warnings);
    });
});
