import type { Task } from '#libs/model';
import { expect } from 'chai';
import { detailsOf, noteLine, withDetails } from './log-lines.js';

const swarm = 'com.docker.swarm.';
const task = { id: 't1', serviceId: 's1', nodeId: 'n1' } as unknown as Task;

describe('details of the log lines of a service', () => {
  const own = `${swarm}node.id=n1,${swarm}service.id=s1,${swarm}task.id=t1`;
  const table: [what: string, line: string, timestamps: boolean, expected: string][] = [
    ['name the task', 'TIME  a b\n', false, `${own} a b\n`],
    ['come after the time', 'TIME  a b\n', true, `TIME ${own} a b\n`],
    ['have what log options add', 'TIME tier=front,A=1 a b\n', false, `${own},tier=front,A=1 a b\n`],
    ['leave empty lines empty', 'TIME tier=front \n', true, `TIME ${own},tier=front \n`],
  ];
  for (const [what, line, timestamps, expected] of table) {
    it(what, () =>
      expect(withDetails(Buffer.from(line), detailsOf(task), timestamps).toString()).to.equal(expected),
    );
  }

  it('are prefixed to notes too', () => {
    const note = withDetails(noteLine(' gone', 0), detailsOf(task), false);
    expect(note.toString()).to.equal(`${own} gone\n`);
  });
});
