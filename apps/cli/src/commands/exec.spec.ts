import { expect } from 'chai';
import { addVariable } from './exec.js';

describe('the option --env', () => {
  it('collects variables, whatever their values are', () => {
    expect(addVariable('a.b=f("x y");', ['HOME'])).to.deep.equal(['HOME', 'a.b=f("x y");']);
  });

  it('refuses the code of a command that lacks "--"', () => {
    for (const code of ['process.exit(3)', 'const a = 1'])
      expect(() => addVariable(code)).to.throw('NAME=VALUE');
  });
});
