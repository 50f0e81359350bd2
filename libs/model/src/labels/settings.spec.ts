import { expect } from 'chai';
import fc from 'fast-check';
import { declaredLabels, labelErrors, serviceLabels, settingsOf, withRevisionLabels } from './settings.js';

describe('the label library', () => {
  const names = declaredLabels.map(({ name }) => name);

  it('keeps only the revision-scoped labels of an earlier revision', () => {
    const Labels = Object.fromEntries([...names, 'traefik.enable'].map((name) => [name, '']));
    const { sites, port, protocol } = serviceLabels.http;
    const kept = withRevisionLabels({ Name: 'web', Labels, TaskTemplate: {} }).Labels;
    expect(kept).to.include.keys(sites.name, port.name, protocol.name, 'traefik.enable');
    expect(kept).not.to.have.any.keys('enxame.http.auth', 'enxame.rollout', 'enxame.scale.url');
  });

  it('declares each label once, with valid samples', () => {
    expect([...new Set(names)]).to.deep.equal(names);
    for (const { name, samples, needs = name } of declaredLabels) {
      expect(names).to.include(needs);
      for (const text of samples)
        expect(labelErrors({ Labels: { [name]: `\uFEFF ${text}\r\n` } })).to.deep.equal([]);
    }
  });

  it('reads an invalid value as the default, and keeps the other labels', () => {
    const spec = {
      Labels: { 'enxame.scale.idle': 'soon', 'enxame.scale.down-after': '30', 'enxame.placement': 'Pack' },
    };
    expect(settingsOf(spec).scale).to.include({
      idleMs: 300_000,
      downAfterMs: 30_000,
      error:
        'invalid label enxame.scale.idle=soon: "soon" is not a duration of at least 1s, such as 30s or 5m',
    });
    expect(settingsOf(spec).placement.strategy).to.equal('pack');
    expect(settingsOf({ ...spec })).to.equal(settingsOf(spec));
  });

  it('reads any text, and reports the same faults that admission refuses', () => {
    const pieces = [...'.,:/*%@[-0 é\0', '\ud800', ...declaredLabels.flatMap(({ samples }) => samples)];
    const texts = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 4 });
    const property = fc.property(fc.constantFrom(...names), texts, (name, text) => {
      const spec = { Labels: { [name]: text } };
      const errors = Object.values(settingsOf(spec)).flatMap(({ error }) => error ?? []);
      expect(errors).to.deep.equal(labelErrors(spec).map(({ message }) => message));
      for (const error of errors) expect(error).to.include(`invalid label ${name}=`);
    });
    fc.assert(property, { seed: 1, numRuns: 3_000 });
  });
});
