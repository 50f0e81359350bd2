import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import type { NetworkProgram } from '../contract.js';
import { SavedProgram } from './saved-program.js';

describe('the saved network program', () => {
  it('is written again soon after a write that took an hour', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'enxame-saved-program-'));
    const saved = new SavedProgram(directory);
    const programWith = (endpoints: object[]) =>
      ({ balance: [{ id: 'web', endpoints }] }) as unknown as NetworkProgram;
    saved.save(programWith([{ taskId: 't1' }]));
    const clock = mock.method(performance, 'now');
    clock.mock.mockImplementationOnce(() => -3_600_000);
    const written = saved.settled();
    clock.mock.restore();
    await written;
    saved.save(programWith([]));
    await saved.removalsWritten();
    expect(saved.read()).to.deep.equal(programWith([]));
    await saved.settled();
    rmSync(directory, { recursive: true });
  }).timeout(60_000);
});
