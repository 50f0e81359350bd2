import type { Image } from '#libs/images';
import { expect } from 'chai';
import { presentImage, presentSummary } from './image-views.js';
import { imageFor, summaryFor } from './older-views.js';

describe('an image for clients of earlier API versions', () => {
  const image = {
    id: 'sha256:1',
    tags: [] as string[],
    repoDigests: [] as string[],
    sizeBytes: 7,
    config: { Volumes: { '/data': {} }, Cmd: ['serve'] },
    history: [{ created_by: 'FROM scratch' }, { created_by: '|1 version=1 /bin/sh -c make' }],
    layers: [],
    createdAtMs: 0,
    lastTaggedAtMs: 0,
  } as unknown as Image;

  it('has VirtualSize before 1.44, and placeholder names for an unnamed image before 1.43', () => {
    const shown = presentSummary(image);
    const nameless = { RepoTags: ['<none>:<none>'], RepoDigests: ['<none>@<none>'] };
    expect(summaryFor([1, 44], image)).to.deep.equal(shown);
    expect(summaryFor([1, 43], image)).to.deep.equal({ ...shown, VirtualSize: 7 });
    expect(summaryFor([1, 42], image)).to.deep.equal({ ...shown, ...nameless, VirtualSize: 7 });
    expect(summaryFor([1, 42], { ...image, tags: ['a:1'] })).to.have.deep.property('RepoTags', ['a:1']);
  });

  it('has every setting that Docker shows, set or not', () => {
    const { Config: config } = imageFor([1, 50], image);
    expect(config).to.deep.equal({
      Cmd: ['serve'],
      Entrypoint: null,
      Env: null,
      Labels: null,
      OnBuild: null,
      User: '',
      Volumes: { '/data': {} },
      WorkingDir: '',
    });
    expect(imageFor([1, 49], image).Config).to.include({ Hostname: '', Tty: false, Image: '' });
  });

  it('has the ContainerConfig of the step that created it, in every version', () => {
    const shown = presentImage(image);
    const made = { ...shown.Config, Cmd: ['|1', 'version=1', '/bin/sh', '-c', 'make'] };
    expect(imageFor([1, 50], image)).to.deep.equal({ ...shown, ContainerConfig: made });
    expect(imageFor([1, 43], image)).to.deep.include({ VirtualSize: 7 });
    expect(imageFor([1, 43], image).ContainerConfig)
      .to.include({ Tty: false })
      .and.deep.include(made);
    expect(imageFor([1, 50], { ...image, history: [] })).to.have.nested.property('ContainerConfig.Cmd', null);
  });
});
