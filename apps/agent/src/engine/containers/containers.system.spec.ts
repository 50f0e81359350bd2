import { eventually } from '#libs/concurrency/testing';
import { createApiServer } from '#libs/docker-api';
import type { ContainerId, ImageId } from '#libs/model';
import { createVolumeStore, NodePlugins } from '#libs/runtime';
import { expect } from 'chai';
import { readlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { Agent, request } from 'undici';
import { RuntimeFixture } from '../../../../../libs/runtime/src/testing/runtime-fixture.js';
import { createContainerEngine, type ContainerEngine } from './index.js';
import { frames, hijack } from './testing/hijack.js';

/** The ID of the image that `box:1` was built on. */
const baseId = `sha256:${'b'.repeat(64)}`;

interface Answer {
  status: number;
  // The tests look into documents of many shapes.
  body: Record<string, unknown> & { message?: string; Id?: string };
}

describe('container routes', function () {
  this.timeout(20_000);
  let fixture: RuntimeFixture;
  let engine: ContainerEngine;
  const server = createServer();
  let socketPath: string;
  let dispatcher: Agent;

  before(async () => {
    fixture = await RuntimeFixture.make();
    const volumes = createVolumeStore({
      stateDir: join(fixture.folder, 'state'),
      nowMs: () => Date.now(),
      usedBy: (name) =>
        fixture.runtime
          .list()
          .filter(({ config }) => config.mounts.some((mount) => 'name' in mount && mount.name === name))
          .map(({ config }) => config.id),
    });
    await volumes.start();
    const image = { id: `sha256:${'a'.repeat(64)}`, config: { Cmd: ['/bin/sh'], Env: ['FROM=image'] } };
    engine = createContainerEngine({
      runtime: fixture.runtime,
      volumes,
      plugins: new NodePlugins({ sockets: [], addresses: [] }),
      stateDir: fixture.folder,
      images: {
        find: (reference) =>
          ['box:1', image.id].includes(reference)
            ? (image as never)
            : reference === 'base:1'
              ? ({ id: baseId } as never)
              : undefined,
        rootLayers: async () => [fixture.layer],
        childrenOf: (id) => (id === baseId ? [image.id as ImageId] : []),
        list: () => [image as never],
        work: () => {
          throw new Error('no images are made here');
        },
        tag: async () => undefined,
      },
      notify: () => undefined,
      nowMs: () => Date.now(),
      log: (error, what) => fixture.errors.push(`${what}: ${String(error)}`),
    });
    engine.start();
    createApiServer({
      routes: engine.routes,
      headers: () => ({}),
      log: (error, what) => fixture.errors.push(`${what}: ${String(error)}`),
    }).attach(server);
    socketPath = join(fixture.folder, 'api.sock');
    await new Promise<void>((resolve) => server.listen(socketPath, resolve));
    dispatcher = new Agent({ connect: { socketPath } });
  });
  afterEach(async () => {
    await fixture.removeAll();
    expect(fixture.errors.splice(0)).to.deep.equal([]);
  });
  after(async () => {
    engine.stop();
    await dispatcher.close();
    server.closeAllConnections();
    server.close();
    await fixture.end();
  });

  async function call(method: 'GET' | 'POST' | 'DELETE', path: string, body?: unknown): Promise<Answer> {
    const response = await request(`http://engine/v1.50${path}`, {
      method,
      dispatcher,
      ...(body === undefined
        ? {}
        : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
    });
    const text = await response.body.text();
    return { status: response.statusCode, body: (text === '' ? {} : JSON.parse(text)) as Answer['body'] };
  }

  async function create(name: string, change: object = {}, host: object = {}): Promise<string> {
    const { status, body } = await call('POST', `/containers/create?name=${name}`, {
      Image: 'box:1',
      ...change,
      HostConfig: { NetworkMode: 'none', ...host },
    });
    expect(status, body.message).to.equal(201);
    return body.Id ?? '';
  }

  async function started(
    name: string,
    script: string,
    change: object = {},
    host: object = {},
  ): Promise<string> {
    const id = await create(name, { Cmd: ['/bin/sh', '-c', script], ...change }, host);
    expect((await call('POST', `/containers/${id}/start`)).status).to.equal(204);
    return id;
  }

  it('creates, starts, inspects, waits for and removes a container', async () => {
    const id = await create('web', { Cmd: ['/bin/sh', '-c', 'exit 3'], Env: ['A=b'], Labels: { k: 'v' } });
    const waiting = call('POST', `/containers/web/wait?condition=next-exit`);
    expect((await call('POST', `/containers/${id.slice(0, 6)}/start`)).status).to.equal(204);
    expect((await waiting).body).to.deep.equal({ StatusCode: 3 });
    const { body } = await call('GET', '/containers/web/json');
    expect(body).to.deep.include({ Id: id, Name: '/web', Path: '/bin/sh', Args: ['-c', 'exit 3'] });
    expect(body['State']).to.deep.include({ Status: 'exited', ExitCode: 3, Running: false });
    expect(body['Config']).to.deep.include({
      Env: ['A=b', 'FROM=image'],
      Labels: { k: 'v' },
      Image: 'box:1',
    });
    expect((await call('DELETE', '/containers/web')).status).to.equal(204);
    expect((await call('GET', '/containers/web/json')).body.message).to.equal('No such container: web');
  });

  it('lists by state and filters', async () => {
    await started('runs', 'sleep 60', { Labels: { tier: 'a' } });
    await create('idle');
    const names = async (query: string): Promise<unknown> => {
      const { body } = await call('GET', `/containers/json?${query}`);
      return (body as unknown as { Names: string[] }[]).map(({ Names }) => Names[0]);
    };
    expect(await names('')).to.deep.equal(['/runs']);
    expect(await names('all=1')).to.have.members(['/runs', '/idle']);
    const filtered = (filters: object): Promise<unknown> =>
      names(`all=1&filters=${encodeURIComponent(JSON.stringify(filters))}`);
    expect(await filtered({ status: ['created'] })).to.deep.equal(['/idle']);
    expect(await filtered({ label: { 'tier=a': true } })).to.deep.equal(['/runs']);
    expect(await filtered({ name: { '^/id': true } })).to.deep.equal(['/idle']);
    expect(await filtered({ ancestor: ['box:1'] })).to.have.length(2);
    expect(await filtered({ ancestor: ['box'] }), 'the latest').to.deep.equal([]);
    expect(await filtered({ ancestor: ['base:1'] })).to.have.length(2);
    await create('later', {}, { Binds: ['/tmp:/inside'] });
    expect(await filtered({ volume: ['/tmp'] })).to.deep.equal(['/later']);
    expect(await filtered({ since: ['runs'] })).to.deep.equal(['/later', '/idle']);
    expect(await names('filters={"since":["runs"]}'), 'those that run alone').to.deep.equal([]);
    expect((await call('GET', '/containers/json?filters={"colour":["red"]}')).status).to.equal(400);
  });

  it('attaches before the start, sends stdin and frames both streams', async () => {
    const id = await create('cat', {
      Cmd: ['/bin/sh', '-c', 'echo first; echo e >&2; cat'],
      OpenStdin: true,
      StdinOnce: true,
    });
    const attached = hijack(
      socketPath,
      `/containers/${id}/attach?stream=1&stdin=1&stdout=1&stderr=1`,
      undefined,
      'typed\n',
    );
    // The attach must be in place before the start. By the time this request is answered, the server has sent the
    // attach's response head.
    await call('GET', `/containers/${id}/json`);
    await call('POST', `/containers/${id}/start`);
    const output = frames(await attached);
    expect(output).to.equal('1:first\ntyped\n2:e\n');
  });

  it('sends no terminal output to a client that asks only for stderr, and reports errors as plain text', async () => {
    const id = await create('screen', { Cmd: ['/bin/echo', 'shown'], Tty: true });
    const errors = hijack(socketPath, `/containers/${id}/attach?stream=1&stderr=1`, undefined, '');
    const output = hijack(socketPath, `/containers/${id}/attach?stream=1&stdout=1`, undefined, '');
    await call('GET', `/containers/${id}/json`);
    await call('POST', `/containers/${id}/start`);
    expect([String(await errors), String(await output)]).to.deep.equal(['', 'shown\r\n']);
    const refused = await request('http://engine/containers/nobody/attach', { method: 'POST', dispatcher });
    const { 'content-type': type, 'content-length': length } = refused.headers;
    const answer = [refused.statusCode, type, length, await refused.body.text()];
    // The CLI prints everything after the response head, including any chunk sizes.
    const stream = 'application/vnd.docker.raw-stream';
    expect(answer).to.deep.equal([404, stream, '27', 'No such container: nobody\r\n']);
  });

  it('runs an exec with its output, input and exit code', async () => {
    const id = await started('box', 'sleep 60');
    const exec = async (body: object): Promise<string> =>
      (await call('POST', `/containers/${id}/exec`, { AttachStdout: true, AttachStderr: true, ...body })).body
        .Id ?? '';
    const echo = await exec({
      Cmd: ['/bin/sh', '-c', 'cat; echo $X >&2; exit 9'],
      AttachStdin: true,
      Env: ['X=y'],
    });
    expect(
      frames(await hijack(socketPath, `/exec/${echo}/start`, { Detach: false, Tty: false }, 'in')),
    ).to.equal('1:in2:y\n');
    expect((await call('GET', `/exec/${echo}/json`)).body).to.deep.include({ ExitCode: 9, Running: false });
    const tty = await exec({ Cmd: ['/bin/tty'], Tty: true });
    expect(
      (await hijack(socketPath, `/exec/${tty}/start`, { Tty: true, ConsoleSize: [10, 20] }, '')).toString(),
    ).to.equal('/dev/pts/0\r\n');
    const missing = await exec({ Cmd: ['nope'] });
    expect(frames(await hijack(socketPath, `/exec/${missing}/start`, {}, ''))).to.contain(
      'executable file not found',
    );
    expect((await call('GET', `/exec/${missing}/json`)).body).to.deep.include({ ExitCode: 127 });
    const detached = await exec({ Cmd: ['/bin/touch', '/made'] });
    expect((await call('POST', `/exec/${detached}/start`, { Detach: true })).status).to.equal(200);
    await eventually('the end of the exec', async () => {
      return (await call('GET', `/exec/${detached}/json`)).body['Running'] === false;
    });
    expect((await call('POST', `/exec/${detached}/start`, { Detach: true })).status).to.equal(409);
    expect((await call('POST', `/containers/${id}/exec`, { Cmd: 'ls' })).body.message).to.contain(
      'invalid Cmd',
    );
    expect((await call('POST', `/containers/${id}/exec`, {})).body.message).to.equal(
      'No exec command specified',
    );
    expect((await call('GET', '/exec/nope/json')).status).to.equal(404);
  });

  it('frames an exec as the start request asks, regardless of the create request', async () => {
    const id = await started('box', 'sleep 60');
    const { body } = await call('POST', `/containers/${id}/exec`, {
      Cmd: ['/bin/stty', 'size'],
      AttachStdout: true,
      Tty: true,
      ConsoleSize: [25, 63],
    });
    expect(frames(await hijack(socketPath, `/exec/${body.Id}/start`, { Tty: false }, ''))).to.equal(
      '1:25 63\r\n',
    );
  });

  it('starts an exec that was refused while its container was paused', async () => {
    const id = await started('box', 'sleep 60');
    const { body } = await call('POST', `/containers/${id}/exec`, { Cmd: ['/bin/true'] });
    const start = async (): Promise<number> =>
      (await call('POST', `/exec/${body.Id}/start`, { Detach: true })).status;
    await call('POST', `/containers/${id}/pause`);
    expect(await start()).to.equal(409);
    await call('POST', `/containers/${id}/unpause`);
    expect(await start()).to.equal(200);
  });

  it('forgets execs that were not started when their container ends', async () => {
    const id = await started('box', 'sleep 60');
    const make = async (): Promise<string> =>
      (await call('POST', `/containers/${id}/exec`, { Cmd: ['/bin/true'] })).body.Id ?? '';
    const [run, waiting] = [await make(), await make()];
    expect((await call('POST', `/exec/${run}/start`, { Detach: true })).status).to.equal(200);
    await eventually('the end of the exec', async () => {
      return (await call('GET', `/exec/${run}/json`)).body['Running'] === false;
    });
    await call('POST', `/containers/${id}/restart?t=0`);
    expect((await call('POST', `/exec/${waiting}/start`, {})).status).to.equal(404);
    expect((await call('GET', `/exec/${run}/json`)).status).to.equal(200);
  });

  it('distinguishes an empty config from one without a command', async () => {
    const messageOf = async (body: object): Promise<unknown> =>
      (await call('POST', '/containers/create', body)).body.message;
    expect(await messageOf({ HostConfig: {} })).to.equal(
      'config cannot be empty in order to create a container',
    );
    expect(await messageOf({ Image: '' })).to.equal('no command specified');
  });

  it('reports sizes on request, even for a container that has written nothing', async () => {
    const id = await create('weightless');
    const inspected = (query: string): Promise<Answer> => call('GET', `/containers/${id}/json${query}`);
    expect((await inspected('?size=1')).body).to.have.property('SizeRw', 0);
    expect((await inspected('')).body).to.not.have.any.keys('SizeRw', 'SizeRootFs');
  });

  it('joins the network of a container that is created later', async () => {
    const shares = (name: string): object => ({ NetworkMode: `container:${name}` });
    const id = await create('sharer', { Cmd: ['/bin/sleep', '60'] }, shares('later'));
    const start = (): Promise<Answer> => call('POST', `/containers/${id}/start`);
    const early = await start();
    expect([early.status, early.body.message]).to.deep.equal([404, 'No such container: later']);
    const later = await started('later', 'sleep 60');
    expect((await start()).status).to.equal(204);
    const networks = [id, later].map((container) => {
      const { pid } = fixture.runtime.get(container as ContainerId) ?? {};
      return readlinkSync(`/proc/${pid}/ns/net`);
    });
    expect(networks[0]).to.equal(networks[1]);
    const { config } = fixture.runtime.get(id as ContainerId)!;
    expect(config.hostname, 'the name that the network has for both').to.equal(later.slice(0, 12));
    await create('me', {}, shares('me'));
    expect((await call('POST', '/containers/me/start')).body.message).to.equal('cannot join own network');
    expect(fixture.errors.splice(0), 'as the node’s own failure').to.have.length(1);
  });

  it('validates the body before looking up the container', async () => {
    for (const path of [
      '/containers/nobody/exec',
      '/containers/nobody/update',
      '/exec/nobody/start',
      '/commit',
    ]) {
      const response = await request(`http://engine/v1.50${path}`, {
        method: 'POST',
        dispatcher,
        body: '{} and more',
        headers: { 'content-type': 'application/json' },
      });
      expect(await response.body.json(), path).to.deep.equal({ message: 'unexpected content after JSON' });
      expect(response.statusCode, path).to.equal(400);
    }
    expect((await call('POST', '/exec/nobody/resize?h=tall&w=1')).status).to.equal(400);
  });

  it('joins the IPC namespace only of a shareable container, checked at the start', async () => {
    const makeJoiner = (name: string): Promise<string> =>
      create(`joins-${name}`, { Cmd: ['/bin/true'] }, { IpcMode: `container:${name}` });
    await started('open', 'sleep 60', {}, { IpcMode: 'shareable' });
    await started('shut', 'sleep 60');
    const refused = await call('POST', `/containers/${await makeJoiner('shut')}/start`);
    expect(refused.body.message).to.contain('non-shareable IPC');
    const short = { IpcMode: 'container:shut', AutoRemove: true };
    const gone = await create('joins-for-once', { Cmd: ['/bin/true'] }, short);
    const removed = call('POST', `/containers/${gone}/wait?condition=removed`);
    expect((await call('POST', `/containers/${gone}/start`)).status).to.equal(400);
    expect((await removed).status, 'the CLI waits for it').to.equal(200);
    expect((await call('POST', `/containers/${await makeJoiner('open')}/start`)).status).to.equal(204);
    const idle = await create('idle');
    const joiner = await create('joins-idle', { Cmd: ['/bin/true'] }, { PidMode: 'container:idle' });
    const late = await call('POST', `/containers/${joiner}/start`);
    expect([late.status, late.body.message]).to.satisfy(
      ([status, message]: [number, string]) =>
        status === 500 &&
        message.includes('failed to join PID namespace') &&
        message.includes(`${idle} is not running`),
    );
    expect(fixture.errors.splice(0), 'as the node’s own failure').to.have.length(1);
    const old = await request('http://engine/v1.39/containers/create', {
      method: 'POST',
      dispatcher,
      body: JSON.stringify({ Image: 'box:1', HostConfig: { NetworkMode: 'none' } }),
      headers: { 'content-type': 'application/json' },
    });
    const { Id: id } = (await old.body.json()) as { Id: string };
    const shown = (await call('GET', `/containers/${id}/json`)).body['HostConfig'];
    expect(shown).to.deep.include({ IpcMode: 'shareable' });
  });

  it('removes the PID limit when an update asks for none, except for older clients', async () => {
    const id = await started('few', 'sleep 60', {}, { PidsLimit: 32 });
    const update = async (version: string, PidsLimit: number): Promise<unknown> => {
      await request(`http://engine/${version}/containers/${id}/update`, {
        method: 'POST',
        dispatcher,
        body: JSON.stringify({ PidsLimit, CgroupParent: '/no-part-of-an-update' }),
        headers: { 'content-type': 'application/json' },
      });
      const { body } = await call('GET', `/containers/${id}/json`);
      return ['PidsLimit', 'CgroupParent'].map((name) => (body['HostConfig'] as Answer['body'])[name]);
    };
    expect(await update('v1.39', 16)).to.deep.equal([32, '']);
    expect(await update('v1.44', -1)).to.deep.equal([0, '']);
  });

  it("propagates unmounts into bind mounts of the node's state directory", async () => {
    const bind = (text: string): Promise<Answer> =>
      call('POST', '/containers/create', {
        Image: 'box:1',
        HostConfig: { NetworkMode: 'none', Binds: [text] },
      });
    const own = fixture.folder;
    for (const source of [own, join(own, 'state'), '/']) {
      const made = await bind(`${source}:/inside`);
      const shown = (await call('GET', `/containers/${made.body.Id}/json`)).body['Mounts'] as object[];
      expect(shown[0], source).to.deep.include({ Propagation: 'rslave' });
      expect((await bind(`${source}:/inside:private`)).body.message).to.contain('within the daemon root');
      expect((await bind(`${source}:/inside:rshared`)).status).to.equal(201);
    }
    const beside = await bind(`${own}-beside:/inside`);
    const shown = (await call('GET', `/containers/${beside.body.Id}/json`)).body['Mounts'] as object[];
    expect(shown[0]).to.deep.include({ Propagation: 'rprivate' });
  });

  it('returns logs, statistics and processes', async () => {
    const id = await started('talk', 'echo one; echo two >&2; sleep 60');
    const logs = async (query: string): Promise<string> => {
      const response = await request(`http://engine/containers/${id}/logs?${query}`, { dispatcher });
      return frames(Buffer.from(await response.body.arrayBuffer()));
    };
    await eventually('both lines', async () => (await logs('stdout=1&stderr=1')) === '1:one\n2:two\n');
    expect(await logs('stdout=1&tail=all')).to.equal('1:one\n');
    expect(await logs('stderr=1&timestamps=1')).to.match(/^2:\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z two\n$/);
    expect((await call('GET', `/containers/${id}/logs`)).status).to.equal(400);
    const stats = await call('GET', `/containers/${id}/stats?stream=0&one-shot=1`);
    expect(stats.body['pids_stats']).to.deep.equal({ current: 1 });
    expect(stats.body['cpu_stats']).to.have.nested.property('system_cpu_usage');
    const top = await call('GET', `/containers/${id}/top`);
    expect(top.body['Processes']).to.have.length(1);
  });

  it('follows a log to the end of the container', async () => {
    const id = await started('follow', 'echo a; read x; echo b', { OpenStdin: true });
    const logs = `http://engine/containers/${id}/logs?stdout=1`;
    await eventually('its first line', async () => {
      const { body } = await request(logs, { dispatcher });
      return (await body.arrayBuffer()).byteLength > 0;
    });
    const response = await request(`${logs}&follow=1`, { dispatcher });
    await call('POST', `/containers/${id}/kill?signal=KILL`);
    expect(frames(Buffer.from(await response.body.arrayBuffer()))).to.equal('1:a\n');
  });

  it('removes a --rm container together with its anonymous volumes', async () => {
    const id = await create(
      'gone',
      { Cmd: ['/bin/ls', '/data'], Volumes: { '/data': {} } },
      { AutoRemove: true },
    );
    const waiting = call('POST', `/containers/${id}/wait?condition=removed`);
    await call('POST', `/containers/${id}/start`);
    expect((await waiting).body).to.deep.equal({ StatusCode: 0 });
    await eventually('no volume', async () => {
      return ((await call('GET', '/volumes')).body['Volumes'] as unknown[]).length === 0;
    });
  });

  it('restarts a --rm container without removing it', async () => {
    const id = await started('short', 'sleep 60', {}, { AutoRemove: true });
    expect((await call('POST', `/containers/${id}/restart?t=0`)).status).to.equal(204);
    expect((await call('GET', `/containers/${id}/json`)).body['State']).to.deep.include({
      Status: 'running',
    });
    expect((await call('POST', `/containers/${id}/kill`)).status).to.equal(204);
    await eventually('its removal', async () => (await call('GET', `/containers/${id}/json`)).status === 404);
  });

  it('force-removes a container that is starting', async () => {
    const body = { Image: 'box:1', Cmd: ['sleep', '60'], HostConfig: { NetworkMode: 'none' } };
    const { Id: id = '' } = (await call('POST', '/containers/create', body)).body;
    const calls = [call('POST', `/containers/${id}/start`), call('DELETE', `/containers/${id}?force=1`)];
    expect((await Promise.all(calls))[1]?.status).to.equal(204);
  });

  it('keeps volumes that are in use', async () => {
    expect((await call('POST', '/volumes/create', { Name: 'v1', Labels: { a: 'b' } })).status).to.equal(201);
    const id = await started('user', 'sleep 60', {}, { Binds: ['v1:/data:ro'] });
    expect((await call('DELETE', '/volumes/v1')).status).to.equal(409);
    await call('DELETE', `/containers/${id}?force=1`);
    expect((await call('DELETE', '/volumes/v1')).status).to.equal(204);
    expect((await call('DELETE', '/volumes/v1')).status).to.equal(404);
    expect((await call('POST', '/volumes/create', { Name: '../x' })).status).to.equal(400);
  });

  it('rejects unsupported features by name, and invalid values by field', async () => {
    const refused = async (change: object, host: object = {}): Promise<[number, string]> => {
      const { status, body } = await call('POST', '/containers/create', {
        Image: 'box:1',
        Cmd: ['x'],
        ...change,
        HostConfig: { NetworkMode: 'none', ...host },
      });
      return [status, body.message ?? ''];
    };
    const table: [object, object, number, string][] = [
      [{}, { RestartPolicy: { Name: 'often' } }, 400, "unknown policy 'often'"],
      [{}, { RestartPolicy: { Name: 'always' }, AutoRemove: true }, 400, "can't create 'AutoRemove'"],
      [{}, { CapAdd: ['FLY'] }, 400, 'unknown capability: "CAP_FLY"'],
      [{}, { PidMode: 'container:nobody' }, 400, 'No such container: nobody'],
      [{}, { UTSMode: 'theirs' }, 400, 'invalid UTS mode: theirs'],
      [{}, { Runtime: 'runsc' }, 400, 'unknown or invalid runtime name: runsc'],
      [{}, { LogConfig: { Type: 'paper' } }, 400, "no log driver named 'paper'"],
      [{}, { SecurityOpt: ['speed=high'] }, 400, 'invalid --security-opt'],
      [{}, { SecurityOpt: ['writable-cgroups=yes'] }, 400, 'invalid --security-opt'],
      [{}, { NetworkMode: 'host', Links: ['nobody'] }, 400, "host type networking can't be used with links"],
      [{ MacAddress: '02:00:00:00:00:01' }, { NetworkMode: 'host' }, 400, 'mac-address and the network mode'],
      [{}, { MemorySwap: 64 << 20 }, 400, 'You should always set the Memory limit'],
      [{}, { CpusetCpus: '0-99' }, 400, 'Requested CPUs are not available'],
      [{ Healthcheck: { Interval: 5 } }, {}, 400, 'Interval in Healthcheck cannot be less than 1ms'],
      [{}, { Binds: ['v:/b:copy'] }, 400, 'invalid mode: copy'],
      [
        { NetworkingConfig: { EndpointsConfig: { none: { Aliases: ['a'] } } } },
        {},
        400,
        'network-scoped alias is supported only for containers in user defined networks',
      ],
      [
        { NetworkingConfig: { EndpointsConfig: { a: { IPAMConfig: { LinkLocalIPs: ['fe80::9'] } } } } },
        {},
        501,
        'EndpointsConfig.a.IPAMConfig.LinkLocalIPs: only IPv4 addresses are supported, not fe80::9',
      ],
      [{}, { NetworkMode: 'mine' }, 400, 'network mine not found'],
      [{ Image: 'nope' }, {}, 404, 'No such image: nope:latest'],
      [{ Env: 'A=b' }, {}, 400, 'invalid Env'],
      [{}, { Memory: 1024 }, 400, 'Minimum memory limit'],
      [{}, { Memory: '1g' }, 400, 'invalid HostConfig.Memory'],
      [{}, { Binds: ['/a:/b:sideways'] }, 400, 'invalid mode: sideways'],
      [{}, { Binds: ['/tmp:/../x'] }, 400, 'invalid mount target'],
      [{ Cmd: null, Entrypoint: [''] }, {}, 400, 'no command specified'],
    ];
    for (const [change, host, status, words] of table) {
      const [gotStatus, message] = await refused(change, host);
      expect([gotStatus, message.includes(words)], message).to.deep.equal([status, true]);
    }
    await create('taken');
    expect(
      (
        await call('POST', '/containers/create?name=taken', {
          Image: 'box:1',
          HostConfig: { NetworkMode: 'none' },
        })
      ).status,
    ).to.equal(409);
    expect(
      (
        await call('POST', '/containers/create?name=-', {
          Image: 'box:1',
          HostConfig: { NetworkMode: 'none' },
        })
      ).status,
    ).to.equal(400);
    expect((await call('POST', '/containers/taken/kill')).status).to.equal(409);
    expect((await call('POST', '/containers/taken/stop')).status).to.equal(304);
  });

  it('says why a start failed', async () => {
    const id = await create('bad', { Cmd: ['/no/such'] });
    const { status, body } = await call('POST', `/containers/${id}/start`);
    expect(status).to.equal(400);
    expect(body.message).to.contain('no such file or directory');
    expect((await call('GET', `/containers/${id}/json`)).body['State']).to.deep.include({ ExitCode: 127 });
    const hidden: [target: string, words: string][] = [
      ['/proc//sys', '"/proc/sys" cannot be mounted because it is inside /proc'],
      ['/proc', '"/proc" cannot be mounted because it is not of type proc'],
    ];
    for (const [target, words] of hidden) {
      const hiding = await create('', {}, { Binds: [`/tmp:${target}`] });
      expect((await call('POST', `/containers/${hiding}/start`)).body.message).to.contain(words);
    }
  });

  it('inherits --volumes-from mounts unchanged, and the last source wins', async () => {
    const volume = (Source: string): object => ({
      Mounts: [{ Type: 'volume', Source, Target: '/etc', VolumeOptions: { NoCopy: true } }],
    });
    await create('first', {}, volume('one'));
    await create('last', {}, volume('two'));
    const id = await create(
      'heir',
      { Cmd: ['/bin/ls', '/etc'], Tty: true },
      { VolumesFrom: ['first', 'last'] },
    );
    const shown = (await call('GET', `/containers/${id}/json`)).body['Mounts'] as { Name: string }[];
    expect(shown.map(({ Name }) => Name)).to.deep.equal(['two']);
    const output = hijack(socketPath, `/containers/${id}/attach?stream=1&stdout=1`, undefined, '');
    await call('GET', `/containers/${id}/json`);
    await call('POST', `/containers/${id}/start`);
    expect(
      String(await output)
        .trim()
        .split(/\s+/),
    ).to.deep.equal(['hostname', 'hosts', 'resolv.conf']);
  });
});
