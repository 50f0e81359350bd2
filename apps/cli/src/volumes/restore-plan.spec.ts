import { expect } from 'chai';
import { requireUnderstood } from './restore-plan.js';

describe("a manager's plan of a restore", () => {
  it('is refused if the manager has ignored an option', () => {
    expect(() => requireUnderstood({ undo: true }, [{}])).to.throw('0.7.0 or newer for --undo');
    expect(() => requireUnderstood({ undo: false, line: 'a.1' }, [{}])).to.throw('0.7.0 or newer for --line');
    const undoTo = (fromVolume: string) => () =>
      requireUnderstood({ undo: true, replacedVolumes: ['a'] }, [], [{ fromVolume }]);
    expect(undoTo('b')).to.throw('for --to');
    expect(undoTo('a')).not.to.throw();
  });

  it('is accepted otherwise, also from an older manager', () => {
    expect(() => requireUnderstood({ undo: true }, [])).not.to.throw();
    expect(() => requireUnderstood({ undo: false, line: 'a' }, [{ line: 'a.1' }])).not.to.throw();
    expect(() => requireUnderstood({ undo: false }, [{}])).not.to.throw();
  });
});
