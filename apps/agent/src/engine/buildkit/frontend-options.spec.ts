import { expect } from 'chai';
import { buildkitRules } from '../build/build-rules.js';
import { buildRequestFrom, sourcesOf, tagsOf, cacheImportsOf } from './frontend-options.js';

const nothing = {
  rules: buildkitRules,
  dockerfile: 'Dockerfile',
  tags: [],
  remote: '',
  quiet: false,
  noCache: false,
  noCacheStages: [],
  pull: false,
  platform: undefined,
  removeContainers: true,
  forceRemove: true,
  buildArgs: {},
  labels: {},
  cacheFrom: [],
  hostname: 'buildkitsandbox',
  target: '',
  hostConfig: {},
};

describe("a BuildKit client's options", () => {
  it('become a build request', () => {
    expect(buildRequestFrom({})).to.deep.equal(nothing);
    const options = {
      filename: 'app.Dockerfile',
      'build-arg:VERSION': '1=2',
      'build-arg:BUILDKIT_INLINE_CACHE': '1',
      'label:a.b': 'c',
      target: 'final',
      'no-cache': '',
      'image-resolve-mode': 'pull',
      'force-network-mode': 'host',
      'add-hosts': 'a=10.0.0.1,b=::1',
      'shm-size': '1048576',
      ulimit: 'nofile=1024:2048,nproc=5',
      'cgroup-parent': 'builds',
      'vcs:revision': 'abc',
    };
    expect(buildRequestFrom(options)).to.deep.equal({
      ...nothing,
      dockerfile: 'app.Dockerfile',
      buildArgs: { VERSION: '1=2' },
      labels: { 'a.b': 'c' },
      target: 'final',
      noCache: true,
      pull: true,
      hostConfig: {
        NetworkMode: 'host',
        ExtraHosts: ['a:10.0.0.1', 'b:::1'],
        ShmSize: 1_048_576,
        Ulimits: [
          { Name: 'nofile', Soft: 1024, Hard: 2048 },
          { Name: 'nproc', Soft: 5, Hard: 5 },
        ],
        CgroupParent: 'builds',
      },
    });
    expect(buildRequestFrom({ 'no-cache': 'Base,test' })).to.deep.equal({
      ...nothing,
      noCacheStages: ['base', 'test'],
    });
  });

  it('include the --cache-from entries from every place where a client sends them', () => {
    const imports = JSON.stringify([{ Type: 'registry', Attrs: { ref: 'a' } }, { Type: 'gha' }]);
    const options = { 'cache-imports': imports, 'cache-from': 'a,c' };
    const local = { type: 'local', attrs: { src: '/x' } };
    expect(cacheImportsOf(options, [local])).to.deep.equal([
      local,
      { type: 'registry', attrs: { ref: 'a' } },
      { type: 'gha', attrs: {} },
      { type: 'registry', attrs: { ref: 'c' } },
    ]);
    expect(cacheImportsOf({})).to.deep.equal([]);
  });

  const refused: [string, string, RegExp][] = [
    ['requestid', 'frontend.outline', /unsupported request frontend.outline/],
    ['ulimit', 'nofile', /invalid ulimit: nofile/],
  ];
  for (const [name, value, message] of refused) {
    it(`rejects an unsupported or invalid option by name: ${name}=${value}`, () => {
      expect(() => buildRequestFrom({ [name]: value })).to.throw(message);
    });
  }

  it("get the platform's default variant", () => {
    const platforms = ['linux/arm', 'linux/arm/v6', 'linux/arm64'].map(
      (platform) => buildRequestFrom({ platform }).platform?.variant,
    );
    expect(platforms).to.deep.equal(['v7', 'v6', undefined]);
  });

  it('locate the context and the Dockerfile', () => {
    const named = new Map();
    expect(sourcesOf({})).to.deep.equal({
      context: { folder: 'context' },
      dockerfileFolder: 'dockerfile',
      named,
    });
    const below = sourcesOf({ context: 'https://x/y.tar', contextsubdir: 'sub/dir' });
    expect(below.context).to.deep.equal({ address: 'https://x/y.tar', subfolder: 'sub/dir' });
    expect(sourcesOf({ context: 'https://x/y.git' })).to.deep.equal({
      context: { address: 'https://x/y.git' },
      dockerfileFolder: undefined,
      named,
    });
    const remote = {
      context: 'http://buildkit-session/1',
      dockerfilekey: 'dockerfile',
      'context:a': 'local:a',
    };
    expect(sourcesOf(remote)).to.deep.equal({
      context: { address: 'http://buildkit-session/1' },
      dockerfileFolder: 'dockerfile',
      named: new Map([['a', 'local:a']]),
    });
  });

  it('name the image', () => {
    expect(tagsOf('docker.io/library/a,r:5000/b:1')).to.deep.equal(['a:latest', 'r:5000/b:1']);
    expect(tagsOf('')).to.deep.equal([]);
  });
});
