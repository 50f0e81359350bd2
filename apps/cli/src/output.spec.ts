import { expect } from 'chai';
import { columns, warningLine } from './output.js';

describe('output', () => {
  it('aligns cells by the text that is shown', () => {
    const rows = [
      ['NAME', 'STATE'],
      ['\u001b[2Jweb\nx', 'up'],
      ['database', ''],
    ];
    expect(columns(rows)).to.deep.equal(['  NAME       STATE', '  web x      up', '  database']);
  });

  it('keeps a warning on one line', () => {
    expect(warningLine('a\rb\u202ec')).to.equal('Warning: a b c');
  });
});
