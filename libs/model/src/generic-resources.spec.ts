import { expect } from 'chai';
import {
  genericResourceVariables,
  parseGenericResources,
  shownGenericResources,
} from './generic-resources.js';

describe('generic resources', () => {
  const table: [texts: string[], expected: ReturnType<typeof parseGenericResources>][] = [
    [[], {}],
    [['ssd=3', 'gpu=UUID2', 'gpu = UUID1', 'gpu=UUID2'], { gpu: ['UUID2', 'UUID1'], ssd: 3 }],
    [['ssd=0'], { ssd: 0 }],
    [['gpu=UUID1', 'gpu=2'], undefined],
    [['gpu=1', 'gpu=2'], undefined],
    [['gpu'], undefined],
    [['=1'], undefined],
    [['gpu='], undefined],
    [['gpu=a=b'], undefined],
  ];
  for (const [texts, expected] of table) {
    it(`are read from ${JSON.stringify(texts)}`, () => {
      expect(parseGenericResources(texts)).to.deep.equal(expected);
    });
  }

  it('use the Docker format in the API and in environment variables', () => {
    const resources = { 'nvidia-gpu': ['a', 'b'], ssd: 2 };
    expect(shownGenericResources(resources)).to.deep.equal([
      { NamedResourceSpec: { Kind: 'nvidia-gpu', Value: 'a' } },
      { NamedResourceSpec: { Kind: 'nvidia-gpu', Value: 'b' } },
      { DiscreteResourceSpec: { Kind: 'ssd', Value: 2 } },
    ]);
    expect(genericResourceVariables(resources)).to.deep.equal([
      'DOCKER_RESOURCE_NVIDIA-GPU=a,b',
      'DOCKER_RESOURCE_SSD=2',
    ]);
  });
});
