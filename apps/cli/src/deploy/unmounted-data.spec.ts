import type { ApiClient } from '#libs/api-client';
import type { DataPlan, ServicePlan } from '#libs/compose';
import type { Mount } from '#libs/model';
import { expect } from 'chai';
import { dataLines } from './data-report.js';
import { withDepartures, withImageVolumes } from './unmounted-data.js';

const entry = (name: string, more: Partial<DataPlan> = {}): DataPlan => ({
  kind: 'anonymous',
  name,
  state: 'kept',
  nodes: ['n1'],
  isPerNode: false,
  hasFirstFiles: false,
  services: ['db'],
  ...more,
});
const textOf = (data: readonly DataPlan[]): string =>
  dataLines(data)
    .slice(1)
    .map((line) => line.trim().replace(/ +/g, ' ').split('; anonymous')[0])
    .join(' | ');

describe("the plan's data, when the next image may have another VOLUME", () => {
  const images: Record<string, object | null> = { same: { '/data/': {} }, moved: { '/18': {} }, none: null };
  const api = {
    json: (_method: string, path: string) => {
      const Volumes = images[path.split('/')[2]!];
      return Volumes === undefined
        ? Promise.reject(new Error('no image'))
        : Promise.resolve({ Config: { Volumes } });
    },
  } as unknown as ApiClient;
  const specOf = (Image: string, Mounts: Mount[]) => ({
    Name: 'db',
    TaskTemplate: { ContainerSpec: { Image, Mounts } },
  });
  const anonymous: Mount = { Type: 'volume', Target: '/data' };
  const lost = 'db:/data ! no longer mounted; the data of an anonymous volume is lost';
  const unknown =
    'db:/data kept on n1 only if the new image has this VOLUME too; otherwise the service starts without that data';
  const cases: [
    title: string,
    change: { image: string; before?: Mount; after?: Mount; needsBuild?: true },
    string,
  ][] = [
    ['the same path', { image: 'same' }, 'db:VOLUME kept on n1'],
    ['the same image, which the manager lacks', { image: 'old' }, 'db:VOLUME kept on n1'],
    ['another path', { image: 'moved' }, lost],
    ['no VOLUME', { image: 'none' }, lost],
    ['an image that the manager lacks', { image: 'remote' }, unknown],
    ['an image that is yet to be built', { image: 'same', needsBuild: true }, unknown],
    ['a named volume at that path', { image: 'same', after: { ...anonymous, Source: 'named' } }, lost],
    ['a mount in place of the VOLUME', { image: 'none', after: anonymous }, 'db:/data kept on n1'],
    ['a VOLUME in place of the mount', { image: 'same', before: anonymous }, 'db:/data kept on n1'],
  ];
  for (const [title, { image, before, after, needsBuild }, expected] of cases)
    it(`is right for ${title}`, async () => {
      const [Spec, spec] = [specOf('old', before ? [before] : []), specOf(image, after ? [after] : [])];
      const service = { action: 'update', live: { Spec }, spec, needsBuild } as unknown as ServicePlan;
      const data = before ? entry('db:/data', { state: 'unmounted' }) : entry('db:VOLUME');
      const cluster = { anonymousPaths: [{ service: 'db', paths: ['/data'] }] };
      expect(textOf(await withImageVolumes(api, [data], [service], cluster))).to.equal(expected);
    });
});

describe("the plan's data, when its service may get other nodes", () => {
  const lineOf = (data: DataPlan, next: string[], fits = true): string => {
    const nodes = next.map((node) => ({ node, tasks: 1 }));
    const services = [{ name: 'db', fits, wanted: 1, placed: 1, nodes, details: [] }];
    return textOf(withDepartures([data], { fits, services }, []));
  };

  it('names the nodes that it leaves', () => {
    const left = '! its service leaves n1, and runs without the data there';
    expect(lineOf(entry('a'), ['n2'])).to.equal(`a ${left}`);
    expect(lineOf(entry('/srv', { kind: 'host-path' }), ['n2'])).to.equal(`/srv ${left}`);
    expect(lineOf(entry('a', { nodes: ['n1', 'n2'] }), ['n2'])).to.equal(`a ${left}; kept on n2`);
  });

  it('is kept if the service stays, stops or does not fit', () => {
    expect(lineOf(entry('a'), ['n1', 'n2'])).to.equal('a kept on n1');
    expect(lineOf(entry('a'), [])).to.equal('a kept on n1');
    expect(lineOf(entry('a'), ['n2'], false)).to.equal('a kept on n1');
  });
});
