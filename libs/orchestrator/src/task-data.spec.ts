import type { ContainerSpec, Mount, RevisionId, ServiceId, TaskId } from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { dataMountsOf, writeSameData, type DataMount } from './task-data.js';

function dataOf(spec: Partial<ContainerSpec>, slot = 2): readonly DataMount[] {
  const revisionId = 'r' as RevisionId;
  const taskTemplate = { ContainerSpec: { Image: 'demo:1', ...spec } };
  const revision = {
    id: revisionId,
    serviceId: 's' as ServiceId,
    serviceName: 'db',
    serviceLabels: {},
    taskTemplate,
  };
  return dataMountsOf(viewOf({ revisions: [revision] }), { id: 't' as TaskId, revisionId, slot });
}

const bind = (Source: string, ReadOnly = false): Mount => ({
  Type: 'bind',
  Source,
  Target: '/data',
  ReadOnly,
});
const volume = (Source: string, Options?: Record<string, string>, Name = 'local'): Mount => ({
  Type: 'volume',
  Source,
  Target: '/data',
  VolumeOptions: { DriverConfig: { Name, ...(Options && { Options }) } },
});
const nfs = { type: 'nfs', device: ':/export/db', o: 'addr=10.0.0.9' };

describe("a task's data", () => {
  const local: [Mount, slot: number, string | undefined][] = [
    [volume('data'), 2, 'data'],
    [volume('{{.Service.Name}}-{{.Task.Slot}}'), 2, 'db-2'],
    [volume('data-{{.Task.Slot}}'), 0, undefined],
    [volume('data-{{.Node.Hostname}}'), 2, undefined],
    [volume('data-{{.Task.ID}}'), 2, undefined],
    [volume(''), 2, undefined],
    [volume('data', nfs), 2, undefined],
    [volume('data', { type: 'tmpfs', device: 'tmpfs' }), 2, undefined],
    [volume('data', undefined, 'rclone'), 2, undefined],
    [bind('/srv/db'), 2, undefined],
  ];
  it('is in a local volume only if the volume has a stable name and is stored on the node', () => {
    const found = local.map(
      ([mount, slot]) => dataOf({ Mounts: [mount] }, slot).find((one) => one.localVolume)?.localVolume,
    );
    expect(found).to.deep.equal(local.map(([, , name]) => name));
  });

  const shared: [string, Mount, Mount, boolean][] = [
    ['one volume', volume('data'), volume('data'), true],
    ['names with the same beginning', volume('data'), volume('data2'), false],
    ['one export under two names', volume('a', nfs), volume('b', nfs), true],
    ['a directory inside another', bind('/srv//db/'), bind('/srv/db/main'), true],
    ['paths with the same beginning', bind('/srv/db'), bind('/srv/db2'), false],
    [
      'a volume that binds the path',
      volume('a', { type: 'none', o: 'bind', device: '/srv/db' }),
      bind('/srv/db'),
      true,
    ],
    ['a reader and a writer', bind('/srv/db', true), bind('/srv/db'), false],
    ['a socket', bind('/var/run/docker.sock'), bind('/var/run/docker.sock'), false],
  ];
  for (const [what, one, other, expected] of shared) {
    it(`is ${expected ? '' : 'not '}written twice with ${what}`, () => {
      expect(writeSameData(dataOf({ Mounts: [one] }), dataOf({ Mounts: [other] }))).to.equal(expected);
    });
  }

  it('includes the mounts of the host-config label, unless that is invalid', () => {
    const keysOf = (label: string): string[] =>
      dataOf({ Labels: { 'com.enxame.host-config': label } }).map(({ key }) => key);
    expect(keysOf('{"Binds":["/srv/db:/data","cache:/cache:ro"]}')).to.deep.equal([
      'bind:/srv/db/',
      'volume:cache',
    ]);
    for (const label of ['{', 'null', '{"Binds":[1]}', '{"Mounts":[null]}', '{"Mounts":[{"Source":5}]}'])
      expect(keysOf(label), label).to.deep.equal([]);
  });
});
