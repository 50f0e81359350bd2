import { expect } from 'chai';
import type { HostConfigDto } from '../engine/containers/request/create-body.dto.js';
import { drillContainerOf, type DrillVolume } from './drill-container.js';

const health = {
  test: ['CMD', 'true'],
  intervalMs: 30_000,
  timeoutMs: 1,
  startPeriodMs: 10_000,
  startIntervalMs: 1,
  retries: 3,
};
const drill = (HostConfig: HostConfigDto, volumes: DrillVolume[] = []): ReturnType<typeof drillContainerOf> =>
  JSON.parse(
    JSON.stringify(
      drillContainerOf(
        { HostConfig },
        { serviceName: 'shop_db', volumes, health, pathOf: (name, part) => `/scratch/${name}/${part}` },
      ),
    ),
  );

describe("a drill's container", () => {
  it('mounts the restored copies, and no real data', () => {
    const Mounts = [
      { Type: 'volume', Source: 'db', Target: '/db', VolumeOptions: { Subpath: 'pg' } },
      { Type: 'volume', Source: 'log-1', Target: '/log/' },
      {
        Type: 'volume',
        Source: 'nfs',
        Target: '/nfs',
        VolumeOptions: { DriverConfig: { Options: { device: ':/x' } } },
      },
      { Type: 'bind', Source: '/srv', Target: '/srv', ReadOnly: true },
      { Type: 'tmpfs', Target: '/tmp' },
    ];
    const { body, leftOut } = drill({ Mounts }, [
      { name: 'db' },
      { name: 'log-2', target: '/log' },
      { name: 'a1', target: '/image' },
    ]);
    const bind = { Type: 'bind', BindOptions: { IdMap: true } };
    expect(body.HostConfig?.Mounts).to.deep.equal([
      { ...bind, Source: '/scratch/db/pg', Target: '/db' },
      { ...bind, Source: '/scratch/log-2/', Target: '/log/' },
      { Type: 'volume', Target: '/nfs' },
      { Type: 'tmpfs', Target: '/tmp' },
      { ...bind, Source: '/scratch/a1/', Target: '/image' },
    ]);
    expect(leftOut).to.deep.equal(['/nfs', '/srv']);
  });

  it('drops every other setting that reaches outside the container', () => {
    const wide = {
      NetworkMode: 'host',
      PidMode: 'host',
      Privileged: true,
      Binds: ['/:/host'],
      VolumesFrom: ['db'],
    };
    expect(drill({ ...wide, CapAdd: ['ALL', 'CAP_SYS_ADMIN', 'CAP_CHOWN'] }).body.HostConfig).to.deep.equal({
      ...drill({}).body.HostConfig,
      NetworkMode: 'none',
      CapAdd: ['CAP_CHOWN'],
    });
  });

  it('gets as long as a task to become healthy', () => {
    expect(drill({}).body.Healthcheck).to.deep.equal({
      StartPeriod: 100e9,
      StartInterval: 1e9,
      Interval: 1e9,
      Retries: 1,
    });
  });
});
