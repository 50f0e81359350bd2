import { expect } from 'chai';
import { labelDifferences, withDifferences } from './node-labels.js';

describe("editing a node's labels", () => {
  it('keeps what a colleague has changed, added or removed meanwhile', () => {
    const edits = labelDifferences({ zone: 'eu', ssd: '', old: '1' }, { zone: 'eu', ssd: '', rack: '2' });
    expect(withDifferences({ zone: 'us', old: '1', gpu: '' }, edits)).to.deep.equal({
      zone: 'us',
      gpu: '',
      rack: '2',
    });
  });
});
