import type { Digest, ImageId } from '#libs/model';
import { expect } from 'chai';
import type { TagClaim, TagSource } from '../contract.js';
import { chooseTag, sourceOfCopy } from './choose-tag.js';

/** `HOLDER SOURCE TIME [ARCHITECTURE]`, where the holder is M (a manager) or W. */
function claimOf(text: string): TagClaim {
  const [holder, source, time, architecture = 'amd64'] = text.split(' ');
  return {
    digest: text as Digest,
    imageId: text as ImageId,
    source: source as TagSource,
    namedAtMs: Number(time),
    architecture,
    isManager: holder === 'M',
  };
}

describe('tag resolution', () => {
  const table: [what: string, own: string, others: string[] | undefined, chosen: string][] = [
    ['nobody has it', '', [], 'registry'],
    ["a manager's build beats an older copy", 'W manager 1', ['M user 2'], 'M user 2'],
    ["a manager's build beats a worker's newer one", 'W user 9', ['M user 2', 'W user 8'], 'M user 2'],
    ['the newest build on any manager wins', 'M user 1', ['M user 3', 'M user 2'], 'M user 3'],
    ['a push on a manager hands it to the registry', '', ['M user 1', 'M pull 2'], 'registry, M pull 2'],
    ["a task's pull on a manager does not", '', ['M user 1', 'M registry 2'], 'M user 1'],
    ["a worker's pull does not either", '', ['M user 1', 'W pull 2'], 'M user 1'],
    ['a copy on a manager does not beat the registry', '', ['M manager 1'], 'registry, M manager 1'],
    ["a worker's build comes after the registry", '', ['W user 1'], 'registry, W user 1'],
    ["a worker's rebuild replaces copies", 'M worker 1', ['W worker 1', 'W user 2'], 'registry, W user 2'],
    [
      "a worker's build never replaces a pulled image",
      'W registry 1',
      ['W user 2'],
      'registry, W registry 1',
    ],
    ["nor a copy of a manager's", 'W manager 1', ['W user 2', 'W manager 3'], 'registry, W manager 1'],
    ['nor what another node has pulled', '', ['W registry 1', 'W user 2'], 'registry, W registry 1'],
    [
      "a manager's newer pull replaces an older one",
      'W registry 1',
      ['M registry 2'],
      'registry, M registry 2',
    ],
    ['an own build stays against older pulls', 'W user 2', ['M registry 1'], 'registry, W user 2'],
    ['another architecture is skipped', 'W user 1', ['M user 2 arm64'], 'registry, W user 1'],
    ['unless there is nothing else', '', ['M user 2 arm64'], 'M user 2 arm64'],
    ['without a leader a copy stays', 'W manager 1', undefined, 'W manager 1'],
    ['without a leader a pulled tag is checked', 'W registry 1', undefined, 'registry, W registry 1'],
  ];
  for (const [what, own, others, chosen] of table) {
    it(what, () => {
      const question = { own: own === '' ? undefined : claimOf(own), others: others?.map(claimOf) };
      const choice = chooseTag({ ...question, architecture: 'amd64' });
      const order = [choice?.overridesRegistry ? undefined : 'registry', choice?.claim.digest];
      expect(order.filter(Boolean).join(', ')).to.equal(chosen);
    });
  }

  it("does not treat a worker's tag as a manager's once it is copied", () => {
    const claims = ['M user', 'M manager', 'M pull', 'M worker', 'W user', 'W manager', 'W registry'];
    expect(claims.map((text) => sourceOfCopy(claimOf(text))).join(' ')).to.equal(
      'manager manager registry worker worker worker worker',
    );
  });
});
