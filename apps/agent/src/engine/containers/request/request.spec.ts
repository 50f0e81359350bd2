import { logLimitsOf } from '#libs/docker-api';
import { EnxameError, type ContainerId } from '#libs/model';
import type { ContainerConfig } from '#libs/runtime';
import { expect } from 'chai';
import { networkWarningsOf, otherRuntimeOf } from './container-config.js';
import type { ContainerCreateDto, HostConfigDto } from './create-body.dto.js';
import { logAttributes } from './log-attributes.js';
import { checkPlatform, platformWarnings } from '../../images/platform.js';
import { joinedModes, namespacesOf } from './namespaces.js';
import { resourcesOf } from './resources.js';
import { shownConfig, shownHostConfig } from './shown-config.js';
import { tmpfsOf } from './tmpfs-options.js';
import { usersAsked } from './users.js';

const id = 'c0ffee000000aaaa'.repeat(4) as ContainerId;
const machine = { cpus: 2 };

describe('a container create request', () => {
  it('warns that published ports are ignored on the host network', () => {
    const PortBindings = { '80/tcp': [{ HostPort: '80' }] };
    expect(networkWarningsOf({ NetworkMode: 'host', PortBindings })).to.deep.equal([
      'Published ports are discarded when using host network mode',
    ]);
    expect(networkWarningsOf({ NetworkMode: 'host', PortBindings: {} })).to.deep.equal([]);
    expect(networkWarningsOf({ NetworkMode: 'bridge', PortBindings })).to.deep.equal([]);
  });

  it("shows Docker's defaults for unset fields", () => {
    expect(shownConfig({ Image: 'box' }, {}, id)).to.deep.equal({
      Hostname: 'c0ffee000000',
      Domainname: '',
      User: '',
      AttachStdin: false,
      AttachStdout: false,
      AttachStderr: false,
      Tty: false,
      OpenStdin: false,
      StdinOnce: false,
      Env: [],
      Cmd: null,
      Image: 'box',
      Volumes: null,
      WorkingDir: '',
      Entrypoint: null,
      OnBuild: null,
      Labels: {},
    });
    const shown = shownHostConfig({ NetworkMode: 'default', Binds: [], MemorySwappiness: -1, PidsLimit: 0 });
    expect(shown).to.deep.include({
      NetworkMode: 'bridge',
      Binds: [],
      CapAdd: null,
      RestartPolicy: { Name: 'no', MaximumRetryCount: 0 },
      LogConfig: { Type: 'json-file', Config: {} },
      MemorySwappiness: null,
      PidsLimit: null,
      ShmSize: 67_108_864,
      IpcMode: 'private',
    });
    expect(shown).to.not.have.any.keys('Mounts', 'Tmpfs', 'Sysctls', 'Init');
    expect(shownHostConfig({ Memory: 64 << 20 })).to.deep.include({ MemorySwap: 128 << 20 });
  });

  it("uses the built-in runtime when it asks for Docker's default runtime", () => {
    const runtimes = ['', 'enxame', 'io.containerd.runc.v2', 'runsc'];
    expect(runtimes.map((Runtime) => otherRuntimeOf({ Runtime }))).to.deep.equal([
      undefined,
      undefined,
      undefined,
      'runsc',
    ]);
  });

  it('cleans the working directory', () => {
    const shown = (WorkingDir: string): unknown =>
      shownConfig({ Image: 'box', WorkingDir }, {}, id)['WorkingDir'];
    expect([shown('/tmp/'), shown('/a/../b/./c//'), shown('/')]).to.deep.equal(['/tmp', '/b/c', '/']);
  });

  const image = { Entrypoint: ['/run'], Cmd: ['all'], Env: ['A=image', 'B=image'], Labels: { a: '1' } };
  const programs: [string, object, (string[] | null)[]][] = [
    ['nothing', {}, [['/run'], ['all']]],
    ['a command', { Cmd: ['one'] }, [['/run'], ['one']]],
    ['an entrypoint takes the command away', { Entrypoint: ['/other'] }, [['/other'], null]],
    ['both', { Entrypoint: ['/other'], Cmd: ['x'] }, [['/other'], ['x']]],
    ['an empty entrypoint', { Entrypoint: [''], Cmd: ['x'] }, [null, ['x']]],
  ];
  for (const [what, body, [entrypoint, command]] of programs) {
    it(`combines the entrypoint and command of the image and the client: ${what}`, () => {
      const shown = shownConfig(body, image, id);
      expect([shown.Entrypoint, shown.Cmd]).to.deep.equal([entrypoint, command]);
    });
  }

  it('lets the client’s variables and labels win', () => {
    const shown = shownConfig({ Env: ['B=own', 'C=own'], Labels: { b: '2' } }, image, id);
    expect(shown.Env).to.deep.equal(['B=own', 'C=own', 'A=image']);
    expect(shown['Labels']).to.deep.equal({ a: '1', b: '2' });
  });

  const refused: [HostConfigDto, string][] = [
    [{ Memory: 1024 }, 'Minimum memory limit allowed is 6MB'],
    [
      { Memory: 64 << 20, MemorySwap: 32 << 20 },
      'Minimum memoryswap limit should be larger than memory limit, see usage',
    ],
    [{ MemorySwappiness: 101 }, 'Invalid value: 101, valid memory swappiness range is 0-100'],
    [{ NanoCpus: 1e9, CpuPeriod: 1000 }, 'Conflicting options: Nano CPUs and CPU Period cannot both be set'],
    [{ NanoCpus: 3e9 }, 'range of CPUs is from 0.01 to 2.00, as there are only 2 CPUs available'],
    [
      { CpuPeriod: 10 },
      'CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)',
    ],
    [{ CpuShares: 1 }, 'the minimum allowed cpu-shares is 2'],
    [{ CpuShares: 262_145 }, 'the maximum allowed cpu-shares is 262144'],
    [{ CpuQuota: 10 }, 'CPU cfs quota can not be less than 1ms (i.e. 1000)'],
    [{ CpusetCpus: 'a' }, 'Invalid value a for cpuset cpus'],
    [{ CpusetCpus: '0-5' }, 'Requested CPUs are not available - requested 0-5, available: 0-1'],
    [{ BlkioWeight: 5 }, 'Range of blkio weight is from 10 to 1000'],
  ];
  for (const [host, words] of refused) {
    it(`refuses: ${words}`, () => expect(() => resourcesOf(host, machine)).to.throw(words));
  }

  it("converts limits to the runtime's resources", () => {
    expect(
      resourcesOf({ Memory: 64 << 20, MemorySwap: -1, CpuQuota: 5000, PidsLimit: -1 }, machine),
    ).to.deep.equal({
      memoryBytes: 64 << 20,
      memorySwapBytes: -1,
      cpuQuotaUs: 5000,
    });
  });

  it('parses log options, and returns the attributes that they select', () => {
    expect(logLimitsOf()).to.deep.equal({ fileBytesMax: 10 << 20, filesMax: 3 });
    expect(logLimitsOf('json-file', { 'max-size': '1k', 'max-file': '2' })).to.deep.equal({
      fileBytesMax: 1024,
      filesMax: 2,
    });
    expect(logLimitsOf('none')).to.deep.include({ driver: 'none' });
    expect(() => logLimitsOf('json-file', { colour: 'red' })).to.throw("unknown log opt 'colour'");
    const config = {
      labels: { tier: 'web', other: 'x' },
      env: ['A=1', 'B=2'],
      inspect: { hostConfig: { LogConfig: { Config: { labels: 'tier', 'env-regex': '^B' } } } },
    };
    expect(logAttributes(config as never)).to.deep.equal({ B: '2', tier: 'web' });
  });

  it('parses the user namespace mode', () => {
    const byOption = (text: string): unknown => usersAsked({ SecurityOpt: ['no-new-privileges', text] });
    expect(usersAsked({ UsernsMode: '' })).to.equal(undefined);
    expect(usersAsked({ UsernsMode: 'host' })).to.equal('host');
    expect(usersAsked({ UsernsMode: 'auto' })).to.deep.equal({});
    expect(byOption('userns=auto')).to.deep.equal({});
    expect(byOption('userns=auto:size=1000,uidmapping=5:1000:1,gidmapping=0:7:2')).to.deep.equal({
      count: 1_000,
      uids: [{ inside: 5, outside: 1_000, count: 1 }],
      gids: [{ inside: 0, outside: 7, count: 2 }],
    });
    const refused: [string, string][] = [
      ['userns=keep-id', 'invalid user namespace mode: keep-id'],
      ['userns=auto:size=0', 'invalid user namespace option: size=0'],
      ['userns=auto:size=x', 'invalid user namespace option: size=x'],
      ['userns=auto:uidmapping=0:1', 'invalid user namespace option: uidmapping=0:1'],
      ['userns=auto:speed=1', 'invalid user namespace option: speed=1'],
    ];
    for (const [option, words] of refused) expect(() => byOption(option)).to.throw(words);
    const both = { UsernsMode: 'host', SecurityOpt: ['userns=auto'] };
    expect(() => usersAsked(both)).to.throw('conflicting options');
  });

  it('shows joined containers by ID, or by name if they do not exist yet', () => {
    const here: Record<string, string> = { web: 'a1', db: 'b2' };
    const joined = (host: HostConfigDto): unknown =>
      joinedModes(
        namespacesOf({ HostConfig: host } as ContainerCreateDto, host, (name) => {
          const id = here[name];
          if (id === undefined) throw new EnxameError('not-found', `No such container: ${name}`);
          return { id } as unknown as ContainerConfig;
        }),
      );
    const host = { PidMode: 'container:web', IpcMode: 'container:db', NetworkMode: 'container:web' };
    const shown = { PidMode: 'container:a1', IpcMode: 'container:b2', NetworkMode: 'container:a1' };
    expect(joined(host)).to.deep.equal(shown);
    expect(joined({ PidMode: 'host', NetworkMode: 'container:later' })).to.deep.equal({
      NetworkMode: 'container:later',
    });
    expect(joined({ IpcMode: 'shareable' })).to.deep.equal({});
  });

  it('reads tmpfs options', () => {
    expect(tmpfsOf('/run', 'ro,size=64k,mode=755,exec,uid=5')).to.deep.equal({
      type: 'tmpfs',
      target: '/run',
      readOnly: true,
      bytesMax: 65_536,
      mode: 0o755,
      options: ['exec', 'uid=5'],
    });
    expect(tmpfsOf('/run', 'private,rshared')).to.have.property('propagation', 'rshared');
    expect(tmpfsOf('/run', 'shared,private')).to.not.have.property('propagation');
    expect(() => tmpfsOf('/run', 'colour=red')).to.throw('invalid tmpfs option ["colour=red"]');
  });

  it('accepts only an image of the requested platform', () => {
    const own = { architecture: 'amd64', os: 'linux' };
    for (const wanted of ['', 'linux', 'linux/amd64', 'amd64', 'linux/x86_64', 'linux/amd64/v1'])
      checkPlatform(wanted, 'box', own);
    expect(() => checkPlatform('linux/arm64', 'box', own)).to.throw(
      'does not provide the specified platform',
    );
    expect(() => checkPlatform('linuxes/amd64', 'box', own)).to.throw('does not provide the specified');
    checkPlatform('LINUX/amd64', 'box', own);
    expect(() => checkPlatform('a b', 'box', own)).to.throw('invalid component');
    const other = { architecture: 's390x', os: 'linux' };
    expect(platformWarnings('linux/s390x', other)).to.deep.equal([]);
    expect(platformWarnings('', other).join()).to.match(
      /^The requested image's platform \(linux\/s390x\) does not match the detected host platform \(linux\/\w+\) and no specific platform was requested$/,
    );
  });
});
