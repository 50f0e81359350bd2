import type { NodeId } from '#libs/model';
import type { session } from '#libs/rpc';
import { expect } from 'chai';
import { ImageTags, workerMeaningsMax } from './image-tags.js';

const [manager, worker, asker] = ['m', 'w', 'asker'] as [NodeId, NodeId, NodeId];

function tag(digest: string, namedAtMs = 1, more: Partial<session.ImageTag> = {}): session.ImageTag {
  const common = { reference: 'app:latest', imageId: digest, source: 'user', architecture: 'amd64' };
  return { ...common, digest, namedAtMs, isManager: false, ...more };
}

describe('tags of all nodes', () => {
  let tags: ImageTags;
  const claims = (): string[] =>
    tags
      .claims('docker.io/library/app', asker, [manager])
      .map(({ digest, isManager }) => (isManager ? `manager ${digest}` : digest));

  beforeEach(() => {
    tags = new ImageTags();
  });

  it("count as a manager's only if the store confirms the role, and exclude the requesting node's", () => {
    tags.set(manager, [tag('one')]);
    tags.set(worker, [tag('two', 2, { isManager: true })]);
    tags.set(asker, [tag('three', 3)]);
    expect(claims()).to.deep.equal(['manager one', 'two', 'one']);
  });

  it("keep a manager's tags after its session ends, until the node is removed", () => {
    tags.set(manager, [tag('one')]);
    tags.set(worker, [tag('two')]);
    tags.disconnect(manager);
    tags.disconnect(worker);
    expect(claims()).to.deep.equal(['manager one']);
    tags.delete(manager);
    expect(claims()).to.deep.equal([]);
  });

  it('are few in a large cluster, newest first', () => {
    for (let at = 0; at < 1_000; at++) tags.set(`n${at}` as NodeId, [tag(`v${at % 50}`, at % 50)]);
    expect(claims()).to.have.length(workerMeaningsMax);
    expect(claims().slice(0, 2)).to.deep.equal(['v49', 'v48']);
  });
});
