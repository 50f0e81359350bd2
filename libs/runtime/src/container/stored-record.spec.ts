import { expect } from 'chai';
import { noHealth } from '../health/health-state.js';
import type { ContainerRecord } from './container-record.js';
import { StoredRecord } from './stored-record.js';

type Phase = ContainerRecord['phase'];

/** A disk whose writes finish only when the test ends them. */
class SlowDisk {
  readonly written: Phase[] = [];
  /** The number of finished writes at each `markLaunch`. */
  readonly marks: number[] = [];
  readonly #waiting: { phase: Phase; end: (error?: Error) => void }[] = [];

  save({ phase }: ContainerRecord): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (error?: Error): void => {
        if (error) return reject(error);
        this.written.push(phase);
        resolve();
      };
      this.#waiting.push({ phase, end });
    });
  }

  markLaunch(): void {
    this.marks.push(this.written.length);
  }

  get underWay(): Phase[] {
    return this.#waiting.map(({ phase }) => phase);
  }

  async end(error?: Error): Promise<void> {
    this.#waiting.shift()?.end(error);
    await turn();
  }
}

function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

describe('a stored container record', () => {
  let disk: SlowDisk;
  let kept: StoredRecord;

  beforeEach(() => {
    disk = new SlowDisk();
    const config = {} as ContainerRecord['config'];
    kept = new StoredRecord(disk, {
      format: 1,
      config,
      phase: 'created',
      launching: false,
      health: noHealth,
    });
  });

  it('does one write at a time, and a queued write saves the newest state', async () => {
    const first = kept.save({ launching: true });
    await turn();
    const second = kept.save({ phase: 'running' });
    const third = kept.save({ phase: 'exited' });
    expect(kept.now.phase).to.equal('exited');
    await turn();
    expect(disk.underWay).to.deep.equal(['created']);
    await disk.end();
    await first;
    expect(disk.underWay).to.deep.equal(['exited']);
    await disk.end();
    await Promise.all([second, third, kept.settled()]);
    expect(disk.written).to.deep.equal(['created', 'exited']);
  });

  it('reports a failed write to its caller, and can be written again afterwards', async () => {
    const failed = kept.save({ phase: 'running' }).catch((error: Error) => error.message);
    await turn();
    const next = kept.save();
    await disk.end(new Error('disk full'));
    expect(await failed).to.equal('disk full');
    await disk.end();
    await next;
    expect(disk.written).to.deep.equal(['running']);
  });

  it('marks a launch after earlier writes have finished, without writing the record', async () => {
    const before = kept.save({ phase: 'exited' });
    await turn();
    const launched = kept.launch({ phase: 'created' });
    await turn();
    expect(disk.marks).to.deep.equal([]);
    await disk.end();
    await Promise.all([before, launched]);
    expect(disk.marks).to.deep.equal([1]);
    expect(disk.underWay).to.deep.equal([]);
    expect(kept.now.launching).to.equal(true);
  });

  it('is not written during its removal, but is again if the removal fails', async () => {
    await kept.leave(async () => {
      await kept.save({ phase: 'exited' });
      expect(disk.underWay).to.deep.equal([]);
    });
    expect(kept.isLeaving).to.equal(true);
    const busy = kept.leave(() => Promise.reject(new Error('busy'))).catch((error: Error) => error.message);
    expect(await busy).to.equal('busy');
    const saved = kept.save();
    await turn();
    await disk.end();
    await saved;
    expect(disk.written).to.deep.equal(['exited']);
  });
});
