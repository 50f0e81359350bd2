import { describeError } from '#libs/model';
import { expect } from 'chai';
import type { MountDto } from './create-body.dto.js';
import { checkMount } from './mount-rules.js';

describe('rules of --mount', () => {
  const refusal = (mount: object): string => {
    try {
      checkMount({ Target: '/place', ...mount } as MountDto);
      return '';
    } catch (error) {
      return describeError(error);
    }
  };

  it('reject the options of another mount type, even empty ones', () => {
    const bind = { Type: 'bind', Source: '/' };
    const words = 'invalid mount config for type "bind": field VolumeOptions must not be specified';
    expect(refusal({ ...bind, VolumeOptions: {} })).to.equal(words);
    expect(refusal({ ...bind, VolumeOptions: { NoCopy: true } })).to.equal(words);
    expect(refusal({ ...bind, VolumeOptions: null, BindOptions: {} })).to.equal('');
  });
});
