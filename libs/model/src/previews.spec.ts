import { expect } from 'chai';
import { asPreview, type PreviewRules } from './index.js';

describe('the spec of a preview', () => {
  it('loses a dropped label on its containers too, where admission would refuse it', () => {
    const Labels = { 'enxame.backup': '@daily', 'enxame.standby': '10s', team: 'shop' };
    const rules = {
      name: 'pr-1',
      domain: 'p.test',
      stack: 'shop--pr-1',
      allows: ['standbys'],
      memoryBytes: 2 ** 28,
    } as PreviewRules;
    const spec = asPreview(
      { Name: 'db', Labels, TaskTemplate: { ContainerSpec: { Image: 'db', Labels } } },
      rules,
    );
    expect(spec.Labels).to.deep.equal({ 'enxame.standby': '10s', team: 'shop' });
    expect(spec.TaskTemplate.ContainerSpec?.Labels)
      .to.include(spec.Labels)
      .and.not.have.property('enxame.backup');
  });
});
