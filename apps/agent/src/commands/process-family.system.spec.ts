import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { ProcessFamily } from './process-family.js';

/** Each script prints a line once its last process runs. Its output closes only when all of its processes have ended. */
const scripts = {
  'a pipeline': 'sh -c "echo >&2; sleep 60" 2>&1 | cat',
  'a child that ignores the hang-up': 'sh -c "trap \'\' HUP; echo; sleep 60"; sleep 60',
  'a child whose parent has exited': '(sleep 60 &); echo; sleep 60',
  'a child in a session of its own': 'setsid sh -c "trap \'\' HUP; (sleep 60 &); echo; sleep 60" & wait',
};

describe('ending a command', function () {
  this.timeout(30_000);
  const start = (script: string) => spawn('sh', ['-c', script], { detached: true });

  for (const [what, script] of Object.entries(scripts))
    it(`ends ${what}, and no other command`, async () => {
      const [command, neighbour] = [start(script), start('read line; exit 7')];
      const family = new ProcessFamily(command.pid!);
      await once(command.stdout, 'data');
      await Promise.all([family.end(100), once(command, 'close')]);
      neighbour.stdin.end();
      expect(await once(neighbour, 'exit')).to.deep.equal([7, null]);
    });
});
