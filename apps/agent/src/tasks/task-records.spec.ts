import type { TaskId } from '#libs/model';
import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TaskRecords } from './task-records.js';

describe('the record of a running task', () => {
  const { now } = Date;
  let stateDir: string;
  beforeEach(() => {
    stateDir = mkdtempSync(join(tmpdir(), 'task-records-'));
  });
  afterEach(() => {
    Date.now = now;
    rmSync(stateDir, { recursive: true });
  });

  for (const jumpMs of [-600_000, 0, 600_000])
    it(`keeps its age if the clock jumps by ${jumpMs} ms`, () => {
      const records = new TaskRecords({ stateDir, log: () => undefined });
      records.load();
      records.save({
        taskId: 't1' as TaskId,
        status: { state: 'running', message: '', atMs: now() - 60_000 },
      });
      Date.now = () => now() + jumpMs;
      expect(Date.now() - records.load()[0]!.status.atMs).to.be.closeTo(60_000, 10_000);
    });
});
