import { eventually } from '#libs/concurrency/testing';
import { logTimeOf, stackLabel, type LogBatch, type LogSearch } from '#libs/model';
import type { ContainerState, RuntimeEvent } from '#libs/runtime';
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  truncateSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { filesIn } from './history-folder.js';
import { LogHistory } from './log-history.js';

describe('the log history of a node', function () {
  this.timeout(60_000);
  const containers = new Map<string, ContainerState>();
  let folder: string;
  let history: LogHistory;
  let emit: (event: RuntimeEvent) => void;
  let world: { lines: number; days: number; bytesToFree: number; warnings: unknown[] };

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-history-'));
    containers.clear();
    world = { lines: 0, days: 0, bytesToFree: 0, warnings: [] };
    history = new LogHistory({
      root: join(folder, 'history'),
      runtime: {
        list: () => [...containers.values()],
        get: (id) => containers.get(id),
        watch(listener) {
          emit = listener;
          return () => undefined;
        },
      },
      bytesToFree: async () => world.bytesToFree,
      nowMs: () => Date.now() + world.days * 86_400_000,
      log: (level, _message, fields) => void (level === 'warn' && world.warnings.push(fields)),
    });
    history.start();
  });
  afterEach(() => {
    history.stop();
    rmSync(folder, { recursive: true });
    expect(world.warnings).to.deep.equal([]);
  });

  function task(id: string, service = 'web', stack = 'shop') {
    const log = join(folder, id, 'log');
    mkdirSync(join(folder, id));
    const labels = {
      'com.docker.swarm.service.id': service,
      'com.docker.swarm.service.name': `shop_${service}`,
      'com.docker.swarm.task.id': id,
      [stackLabel]: stack,
    };
    const state = {
      config: { id, labels, log: {} },
      phase: 'running',
      files: { log },
    } as unknown as ContainerState;
    containers.set(id, state);
    const record = (text: string): string =>
      `${JSON.stringify({ log: `${text}\n`, stream: 'stdout', time: logTimeOf(++world.lines) })}\n`;
    return {
      log,
      state,
      print: (...texts: string[]) => appendFileSync(log, texts.map(record).join('')),
      rotate: () => renameSync(log, `${log}.1`),
      die: () => emit({ type: 'die', id } as RuntimeEvent),
      remove() {
        containers.delete(id);
        rmSync(join(folder, id), { recursive: true });
      },
    };
  }

  function ended(id: string, ...texts: string[]): void {
    const one = task(id);
    one.print(...texts);
    one.die();
    one.remove();
  }

  async function found(
    search: Partial<LogSearch> = {},
    into: string[] = [],
    signal = new AbortController().signal,
  ): Promise<string[]> {
    const take = async (line: string): Promise<void> => {
      const { lines = [], fault } = JSON.parse(line) as LogBatch;
      into.push(...lines.map(({ text }) => text), ...(fault ? [fault] : []));
    };
    await history.search({ name: 'shop', orStack: true, serviceIds: [], ...search }, take, signal);
    return into;
  }
  const stored = () => filesIn(join(folder, 'history/web'));

  it('has each line once and in order, at every step from the live log to the compressed file', async () => {
    const [web, db] = [task('a'), task('b', 'db')];
    task('c', 'other', 'blog').print('of another stack');
    web.print('one');
    web.rotate();
    await history.compressAndTrim();
    db.print('two');
    web.print('three');
    web.rotate();
    web.print('four');
    for (const step of [web.die, () => history.compressAndTrim(), web.remove]) {
      await step();
      expect(await found()).to.deep.equal(['one', 'two', 'three', 'four']);
    }
    expect(stored().map(({ path }) => path.slice(-3))).to.deep.equal(['.gz', '.gz', '.gz']);
    expect(await found({ name: 'shop_db' })).to.deep.equal(['two']);
    expect(await found({ after: logTimeOf(3) })).to.deep.equal(['three', 'four']);
    expect(await found({ grep: 'o', tail: 2 })).to.deep.equal(['two', 'four']);
  });

  it('keeps the log of a task that a power cut ended', async () => {
    const web = task('a');
    web.print('last words');
    appendFileSync(web.log, Buffer.alloc(1_000_000));
    web.state.phase = 'exited';
    history.stop();
    history.start();
    web.remove();
    await history.compressAndTrim();
    expect(await found()).to.deep.equal(['last words']);
  });

  it('follows through rotation, a clock that goes back, compression and short tasks', async () => {
    const web = task('a');
    web.print('too old', 'one');
    const [lines, stop] = [[] as string[], new AbortController()];
    const following = found({ follow: true, tail: 1 }, lines, stop.signal);
    await eventually('the past', 30_000, async () => lines.includes('one'));
    world.lines = 0;
    web.print('two', 'three', 'four');
    web.rotate();
    web.die();
    web.remove();
    await history.compressAndTrim();
    ended('b', 'five');
    await eventually('the new lines', 30_000, async () => lines.includes('five'));
    stop.abort();
    await following;
    expect(lines).to.deep.equal(['one', 'two', 'three', 'four', 'five']);
  });

  it('reads large files, and reports a damaged one without losing the rest', async () => {
    const texts = Array.from({ length: 1_200 }, () => randomBytes(500).toString('hex'));
    ended('a', 'lost');
    ended('b', ...texts);
    await history.compressAndTrim();
    truncateSync(stored().find(({ taskId }) => taskId === 'a')!.path, 20);
    const lines = await found();
    expect(lines.pop()).to.include('cannot read a log file of task a');
    expect(lines).to.deep.equal(texts);
  });

  it('frees space on a full disk, and keeps nothing after seven days', async () => {
    ended('a', 'large');
    truncateSync(stored()[0]!.path, 20_000_000);
    ended('b', 'small');
    world.bytesToFree = 1e9;
    await history.compressAndTrim();
    expect(await found()).to.deep.equal(['small']);
    world.days = 7.1;
    await history.compressAndTrim();
    expect(readdirSync(join(folder, 'history'))).to.deep.equal([]);
  });
});
