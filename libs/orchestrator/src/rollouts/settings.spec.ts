import { isEnxameError, labelErrors, type ClusterView, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { rolloutRule, rolloutSettings } from './settings.js';

function requireValid(spec: ServiceSpec): void {
  const [refusal] = [...labelErrors(spec), ...rolloutRule({ view: {} as ClusterView, spec })];
  if (isEnxameError(refusal)) throw refusal;
}

function specWith(labels: Record<string, string>, more: Partial<ServiceSpec> = {}): ServiceSpec {
  const named = Object.entries(labels).map(([key, value]) => [`enxame.rollout.${key}`, value]);
  const Labels = { 'enxame.rollout': 'canary', ...Object.fromEntries(named) };
  return { Name: 'web', Labels, TaskTemplate: { ContainerSpec: { Image: 'web' } }, ...more };
}

describe('the rollout labels', () => {
  it('have defaults, and accept values as people write them', () => {
    expect(rolloutSettings(specWith({}))).to.deep.equal({
      strategy: 'canary',
      steps: [10, 50],
      stepTimeMs: 60_000,
      maxErrors: 0.01,
      isManual: false,
      deadlineMs: 600_000,
    });
    const written = { steps: '5%, 25% ,100', 'step-time': '1m30s', 'max-errors': '0.5 %', promote: 'manual' };
    expect(rolloutSettings(specWith(written))).to.deep.include({
      steps: [5, 25, 100],
      stepTimeMs: 90_000,
      maxErrors: 0.005,
      isManual: true,
    });
  });

  it('reject invalid values and name the label, but ignore them in a spec that was stored earlier', () => {
    const wrong = {
      steps: ['', '0', '50,10', '10,10', '10,', '101', '2.5'],
      'step-time': ['60x', '0', '500ms'],
      'max-errors': ['0.05', '101%', '-1%'],
      promote: ['true'],
      deadline: ['never'],
    };
    for (const [key, values] of Object.entries(wrong)) {
      for (const value of values) {
        const spec = specWith({ [key]: value });
        expect(() => requireValid(spec)).to.throw(`invalid label enxame.rollout.${key}=${value}:`);
        expect(rolloutSettings(spec).strategy).to.equal(undefined);
      }
    }
  });

  it('refuse services whose versions cannot run side by side', () => {
    const mounted = (ReadOnly: boolean): Partial<ServiceSpec> => ({
      TaskTemplate: {
        ContainerSpec: { Image: 'db', Mounts: [{ Type: 'volume', Source: 'db', Target: '/db', ReadOnly }] },
      },
    });
    const check = (more: Partial<ServiceSpec>) => () => requireValid(specWith({}, more));
    expect(check(mounted(false))).to.throw('would write to the same mount');
    expect(check(mounted(true))).not.to.throw();
    expect(check({ ...mounted(false), UpdateConfig: { Order: 'start-first' } })).not.to.throw();
    expect(check({ Mode: { GlobalJob: {} } })).to.throw('a job cannot use a rollout strategy');
    const Ports = [{ TargetPort: 80, PublishMode: 'host' as const }];
    expect(check({ Mode: { Global: {} }, EndpointSpec: { Ports } })).to.throw('host mode');
  });

  it('give usable settings or a refusal for any text', () => {
    const text = fc.string({ unit: fc.constantFrom(...'0159,.% -ems') });
    const property = fc.property(fc.constantFrom('steps', 'step-time', 'max-errors'), text, (key, value) => {
      const spec = specWith({ [key]: value });
      try {
        requireValid(spec);
      } catch (error) {
        return isEnxameError(error) && error.code === 'invalid-argument';
      }
      const { steps, stepTimeMs, maxErrors } = rolloutSettings(spec);
      const areRising = steps.every((step, at) => step > (steps[at - 1] ?? 0) && step <= 100);
      return areRising && stepTimeMs >= 1_000 && maxErrors >= 0 && maxErrors <= 1;
    });
    fc.assert(property, { seed: 1, numRuns: 2_000 });
  });
});
